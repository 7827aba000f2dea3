/**
 * Between a worker and a template, JavaScript or Python: JSON lines over the channel of protocol.ts. The
 * template runs the function's code, so its lines are not trusted: none, however malformed, may harm the
 * worker.
 */
export type ToTemplate =
  | { readonly kind: 'fork' }
  /** The worker has read the exit status of this clone, which is a zombie until then. */
  | { readonly kind: 'reap'; readonly pid: number };

/** The function is loaded, and its hook has run. From now on the template only forks. */
export interface Loaded {
  readonly kind: 'loaded';
  /** As the jail sees it, like every pid in these messages. */
  readonly pid: number;
  /** The descriptors that belong to the runtime, and that a clone replaces. */
  readonly ownFiles: readonly number[];
  readonly ownThreads: number;
  /**
   * The packages, and the function's own files, that have drawn random values and do not draw them again in a
   * clone.
   */
  readonly drawers: readonly string[];
}

/** The clone waits for {@link BeginClone}. The worker opens its pipes through /proc. */
export interface Forked {
  readonly kind: 'forked';
  readonly pid: number;
  /**
   * The clone's descriptors of four pipes: its stdout, its stderr, the worker's commands, and its replies.
   */
  readonly pipes: readonly number[];
}

export type FromTemplate =
  | { readonly kind: 'booted' }
  | Loaded
  | Forked
  /** @property message continues "it is not cloned, because" */
  | { readonly kind: 'failed'; readonly message: string }
  /** From the shell around the template, which keeps the jail alive for the clones. */
  | { readonly kind: 'exited' };

/**
 * A descriptor of the template that each clone opens again, so that they share no file, no position and no
 * log.
 */
export interface Reopened {
  readonly fd: number;
  /**
   * The clone's descriptor of the file: its stdout or stderr, or `fd` itself for a deleted file. Undefined:
   * the file's path in its root.
   */
  readonly from?: number;
  /** Of open(2). */
  readonly flags: number;
  readonly position: number;
}

/** The first command to a clone, sent once it is in its cgroup. It responds like a shim to a start. */
export interface BeginClone {
  readonly kind: 'begin';
  readonly sandbox: string;
  readonly listen: { readonly path: string } | { readonly host: string; readonly port: number };
  /** The directory that becomes its root. */
  readonly root: string;
  readonly reopened: readonly Reopened[];
}

/** V8's flags for a JavaScript template. */
export const NODE_FLAGS: readonly string[] = [
  // A fork loses all other threads.
  '--single-threaded',
  // Node 20 still signals its pool at each major collection. With more than one lost waiter, glibc's
  // condition variable blocks after a few.
  '--v8-pool-size=1',
  // Its collections would be overdue in each clone, and copy the whole heap.
  '--no-memory-reducer',
  // The bytecode of the warm-up stays.
  '--no-flush-bytecode',
];

const PIPES = 4;

/** Undefined for anything that is not a message. */
export function decodeFromTemplate(line: string): FromTemplate | undefined {
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch {
    return undefined;
  }
  if (typeof value !== 'object' || value === null) return undefined;
  const { kind, pid, ownFiles, ownThreads, drawers, pipes, message } = value as Record<string, unknown>;
  if (kind === 'booted' || kind === 'exited') return { kind };
  if (kind === 'failed' && typeof message === 'string') return { kind, message };
  if (!isCount(pid)) return undefined;
  if (kind === 'loaded' && areCounts(ownFiles) && isCount(ownThreads) && areTexts(drawers))
    return { kind, pid, ownFiles, ownThreads, drawers };
  return kind === 'forked' && areCounts(pipes) && pipes.length === PIPES ? { kind, pid, pipes } : undefined;
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;

const areCounts = (value: unknown): value is number[] => Array.isArray(value) && value.every(isCount);

const areTexts = (value: unknown): value is string[] =>
  Array.isArray(value) && value.every((one) => typeof one === 'string');
