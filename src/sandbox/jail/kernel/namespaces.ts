/** Moves the calling thread between namespaces (setns(2)). Only the keeper's thread may call these. */
import { closeSync, openSync } from 'node:fs';
import { checked, libc } from './libc.ts';

const CLONE_FS = 0x200;
const TYPES = { mnt: 0x2_00_00, net: 0x40_00_00_00 } as const;

type Kind = keyof typeof TYPES;

/** Descriptors of the keeper's namespaces. The thread is there between two calls. */
const home = { mnt: -1, net: -1 };

function enter(kind: Kind, namespace: number): void {
  checked(`enter a ${kind} namespace`, libc().setns(namespace, TYPES[kind]));
}

/**
 * Gives the thread a root, a directory and a umask of its own, and moves it to the namespaces of a process.
 */
export function settleWith(pid: number): void {
  for (const kind of ['mnt', 'net'] as const) home[kind] = openSync(`/proc/${pid}/ns/${kind}`, 'r');
  checked('detach a thread', libc().unshare(CLONE_FS));
  libc().umask(0o022);
  enter('mnt', home.mnt);
  enter('net', home.net);
}

/** Descriptors belong to the process, and would keep the namespaces after the thread's end. */
export function forgetHome(): void {
  for (const fd of Object.values(home)) if (fd !== -1) closeSync(fd);
}

/** @param work must be synchronous */
export function inside<T>(kind: Kind, namespace: number, work: () => T): T {
  enter(kind, namespace);
  try {
    return work();
  } finally {
    enter(kind, home[kind]);
  }
}

/**
 * Runs `work` in a new namespace. It lasts until the descriptor is closed, which happens here only if `work`
 * throws.
 */
export function insideNew<T>(kind: Kind, work: (namespace: number) => T): T {
  checked(`create a ${kind} namespace`, libc().unshare(TYPES[kind]));
  let namespace: number | undefined;
  try {
    namespace = openSync(`/proc/thread-self/ns/${kind}`, 'r');
    return work(namespace);
  } catch (error) {
    if (namespace !== undefined) closeSync(namespace);
    throw error;
  } finally {
    enter(kind, home[kind]);
  }
}
