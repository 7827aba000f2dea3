/** Makes other processes wait in open(2) for a file (fcntl(2), "Leases"). */
import { closeSync, openSync } from 'node:fs';
import { constants } from 'node:os';
import { libc } from './libc.ts';

const [F_SETSIG, F_SETLEASE, F_WRLCK] = [10, 1_024, 1];

/**
 * Creates an empty file. Others wait until the descriptor is closed, or for `fs.lease-break-time`, by default
 * 45 s.
 * @returns a descriptor for writing; undefined: the kernel grants no lease, as with `fs.leases-enable=0`
 */
export function createLeased(file: string): number | undefined {
  const fd = openSync(file, 'w');
  // The kernel reports a waiting process with a signal. SIGURG is ignored; the default, SIGIO, would end the
  // worker.
  const isLeased =
    libc().fcntl(fd, F_SETSIG, constants.signals.SIGURG) === 0 && libc().fcntl(fd, F_SETLEASE, F_WRLCK) === 0;
  if (isLeased) return fd;
  closeSync(fd);
  return undefined;
}
