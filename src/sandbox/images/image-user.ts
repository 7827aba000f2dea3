/**
 * The user that an image runs as: `user`, `uid`, `user:group` … Names are those of the image's own
 * /etc/passwd and /etc/group (https://github.com/opencontainers/image-spec/blob/main/config.md, "User").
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

/**
 * @param source who names the user: the image's configuration, or the function's key `user`
 * @throws BatonError for a name that the image does not know
 */
export function imageUser(rootfs: string, written: string, source: 'image' | 'function'): ImageUser {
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
  const idOf = (text: string, kind: 'user' | 'group'): number => {
    if (/^\d+$/.test(text) && Number(text) < JAIL_USERS.count) return Number(text);
    throw unusable(text, kind, written, source);
  };
  return {
    uid: idOf(uid, 'user'),
    gid: idOf(gid, 'group'),
    groups: others.map(([, , other = '']) => idOf(other, 'group')),
    home,
  };
}

function linesOf(rootfs: string, path: string): readonly (readonly string[])[] {
  const lines = readImageFile(rootfs, path).split('\n');
  return lines.filter((line) => line !== '').map((line) => line.split(':'));
}

const hasMember = (members: string | undefined, name: string): boolean =>
  (members ?? '').split(',').includes(name);

function unusable(text: string, kind: string, written: string, source: 'image' | 'function'): BatonError {
  const tooHigh = /^\d+$/.test(text) && `jails support no ${kind} ID above ${JAIL_USERS.count - 1}`;
  const choice = `a number, or to a name in the image’s /etc/${kind === 'user' ? 'passwd' : 'group'}`;
  // The reason of a failed start has no separate hint.
  if (source === 'function')
    return new BatonError(
      'trial-failed',
      `user: ${tooHigh || `the image has no ${kind} ${text}`}; set it to ${choice}`,
    );
  return new BatonError(
    'not-found',
    `the image runs as ${written}, and ${tooHigh || `has no such ${kind}`}`,
    {
      hint: `set USER in its Dockerfile to ${choice}`,
    },
  );
}
