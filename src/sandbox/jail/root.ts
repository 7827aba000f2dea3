/**
 * The root file system of jails that run the host's own programs: what programs need of the host, read-only,
 * and nothing else of it.
 */
import { existsSync, lstatSync, readdirSync, readlinkSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { textOf } from '../../os/kernel-files.ts';
import { isOfSystem, programPlaces } from '../../os/program-places.ts';
import { quoted } from './keeper.ts';
import { JAIL_USERS } from './jail-users.ts';
import { CLONE_ROOTS } from './kernel/clone-mounts.ts';
import { MOUNTED } from './public-etc.ts';

/** Packages generate these, and links in /usr lead to them. */
const GENERATED = [
  '/var/cache/fontconfig',
  ...['aspell', 'gems', 'ghostscript', 'libreoffice', 'texmf'].map((name) => `/var/lib/${name}`),
];
/** The ids of the accounts that packages create, such as www-data (login.defs(5)). */
const LAST_SYSTEM_ID = 999;

export interface RootOptions {
  /** Of the worker's programs. */
  readonly path: string;
  readonly resolvConf: string;
  /** Lines for /etc/hosts. */
  readonly callerHosts: string;
}

/** Shell commands that make the tree in `root`, an empty directory. */
export function makeRoot(root: string, { path, resolvConf, callerHosts }: RootOptions): string {
  const places = [...programPlaces(path), ...GENERATED];
  const etc = readdirSync('/etc').filter((name) => MOUNTED.test(name));
  const { first } = JAIL_USERS;
  const texts = {
    hosts: `127.0.0.1 localhost sandbox\n${callerHosts}`,
    hostname: 'sandbox\n',
    'resolv.conf': resolvConf,
    passwd: `root:x:0:0:root:/app:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\nsandbox:x:${first}:${first}::/app:/bin/sh\n${systemAccounts('passwd', ([name, , uid, gid]) => `${name}:x:${uid}:${gid}::/:/bin/false`)}`,
    group: `root:x:0:\nnogroup:x:65534:\n${systemAccounts('group', ([name, , gid]) => `${name}:x:${gid}:`)}`,
  };
  return [
    `cd ${quoted(root)}`,
    `mkdir -p app baton .${CLONE_ROOTS} dev/shm etc proc run sys tmp var`,
    // Relative, so that a place below /var/tmp is mounted in this tree, and not in the host's /tmp.
    'ln -s ../tmp var/tmp',
    ...Object.entries(texts).map(([name, text]) => `printf %s ${quoted(text)} > etc/${name}`),
    ...withoutNested([...places, ...etc.map((name) => join('/etc', name))]).map((place) =>
      share(root, place),
    ),
    readOnlyBelow(root),
    'cd /',
  ].join(' && ');
}

/** Shell commands that replace the file at once, also for the running jails that share this root. */
export function replaceResolvConf(root: string, text: string): string {
  const file = quoted(join(root, 'etc/resolv.conf'));
  return `printf %s ${quoted(text)} > ${file}.new && mv ${file}.new ${file}`;
}

/** The host's programs switch to these accounts by name. Only names and ids are kept. */
function systemAccounts(file: string, lineOf: (fields: readonly string[]) => string): string {
  return textOf(join('/etc', file))
    .split('\n')
    .map((line) => line.split(':'))
    .filter(([, , id]) => Number(id) > 0 && Number(id) <= LAST_SYSTEM_ID)
    .map((fields) => `${lineOf(fields)}\n`)
    .join('');
}

/**
 * `rbind,ro` leaves the mounts below a directory writable. mountinfo has a space in a path as `\040`, for
 * which printf wants `\0040`. The remount fails for a mount that another one covers.
 */
function readOnlyBelow(root: string): string {
  return String.raw`below=$(cd ${quoted(root)} && pwd -P) && sed 's/\\/\\0/g' /proc/self/mountinfo | while read -r _ _ _ _ point options _; do
  case $options in ro*) continue ;; esac
  point=$(printf %b "$point")
  case $point in "$below"/*) mount -o remount,bind,ro "$point" || true ;; esac
done`;
}

function withoutNested(places: readonly string[]): readonly string[] {
  const there = [...new Set(places)].filter((place) => existsSync(place));
  return there.filter((place) => !there.some((other) => place.startsWith(`${other}/`)));
}

function share(root: string, place: string): string {
  const inside = quoted(join(root, place));
  const make = `mkdir -p ${quoted(join(root, dirname(place)))}`;
  // Links of the system lead to other shared places. One on the PATH may lead anywhere, so its target is
  // mounted in its place.
  const isSystemPath = isOfSystem(place) || dirname(place) === '/etc';
  if (isSystemPath && lstatSync(place).isSymbolicLink())
    return `${make} && ln -sfn ${quoted(readlinkSync(place))} ${inside}`;
  const target = statSync(place).isDirectory() ? `mkdir -p ${inside}` : `touch ${inside}`;
  return `${make} && ${target} && mount -o rbind,ro ${quoted(place)} ${inside}`;
}
