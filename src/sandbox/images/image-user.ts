/**
 * The user that an image runs as: `user`, `uid`, `user:group` … Names are those of the image's own /etc/passwd and /etc/group
 * (https://github.com/opencontainers/image-spec/blob/main/config.md, "User").
 */
import { BatonError } from '../../lib/errors.ts';
import { JAIL_USERS } from '../jail/jail-users.ts';
import { readImageFile } from './image-files.ts';

export interface ImageUser {
  readonly uid: number;
  readonly gid: number;
  /** Supplementary groups. */
  readonly groups: readonly number[];
  readonly home: string;
}

/** @throws BatonError `not-found` for a name that the image does not know */
export function imageUser(rootfs: string, written: string): ImageUser {
  const [user = '', group = ''] = written.split(':');
  const users = linesOf(rootfs, '/etc/passwd');
  const wanted = user === '' ? '0' : user;
  const known = users.find(([name]) => name === wanted) ?? users.find(([, , uid]) => uid === wanted);
  const [name = '', , uid = wanted, ownGid = '0', , home = '/'] = known ?? [];
  const groups = linesOf(rootfs, '/etc/group');
  const gid = group === '' ? ownGid : (groups.find(([one]) => one === group)?.[2] ?? group);
  // With a group of its own choice it is in no other.
  const others =
    group === '' && name !== '' ? groups.filter(([, , , members]) => hasMember(members, name)) : [];
  return {
    uid: idOf(uid, 'user', written),
    gid: idOf(gid, 'group', written),
    groups: others.map(([, , other = '']) => idOf(other, 'group', written)),
    home,
  };
}

function linesOf(rootfs: string, path: string): readonly (readonly string[])[] {
  const lines = readImageFile(rootfs, path).split('\n');
  return lines.filter((line) => line !== '').map((line) => line.split(':'));
}

const hasMember = (members: string | undefined, name: string): boolean =>
  (members ?? '').split(',').includes(name);

function idOf(text: string, what: string, written: string): number {
  const isNumber = /^\d+$/.test(text);
  if (isNumber && Number(text) < JAIL_USERS.count) return Number(text);
  const why = isNumber ? `jails support no ${what} ID above ${JAIL_USERS.count - 1}` : `has no such ${what}`;
  throw new BatonError('not-found', `the image runs as ${written}, and ${why}`, {
    hint: 'set USER in its Dockerfile to a number below 65536, or to a name in its /etc/passwd',
  });
}
