/**
 * Finds a disk that is mounted inside a volume. A jail does not see such a mount, and would write beneath it.
 */
import { readFileSync } from 'node:fs';

/** File servers mount their snapshots in these hidden directories, which no function writes to. */
const SNAPSHOTS = /^\.(?:zfs|snapshots?)\b/;

/** @returns why jails cannot mount the directory, with the repair; empty if they can */
export function innerDiskFault(directory: string): string {
  const within = `${directory}/`;
  // The fifth field is the mount point, with octal escapes (proc_pid_mountinfo(5)).
  const inner = readFileSync('/proc/self/mountinfo', 'utf8')
    .split('\n')
    .map((line) => line.split(' ')[4] ?? '')
    .map((point) =>
      point.replaceAll(/\\(\d{3})/g, (_escape, code: string) => String.fromCodePoint(parseInt(code, 8))),
    )
    .find((point) => point.startsWith(within) && !SNAPSHOTS.test(point.slice(within.length)));
  return inner === undefined
    ? ''
    : `jails cannot see the disk at ${inner}; unmount it, or mount it elsewhere as a volume of its own`;
}
