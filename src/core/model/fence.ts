/**
 * Fences and incarnations, by which processes reject the messages of replaced senders.
 *
 * A fence orders leaders. Its epoch rises only by a bootstrap, a restore or `recover --force`, and its term
 * rises with each election. A process that has seen a fence refuses messages with a lower one, so it never
 * obeys a replaced leader. An incarnation orders the runs of one process.
 */
export interface Fence {
  readonly epoch: number;
  readonly term: number;
}

export const NO_FENCE: Fence = { epoch: 0, term: 0 };

/**
 * Returns a negative number if `a` is lower than `b`, a positive one if it is higher, and 0 if they are
 * equal.
 */
export function compareFence(a: Fence, b: Fence): number {
  return a.epoch - b.epoch || a.term - b.term;
}

/**
 * One run of a process under its id. `ms` is the wall clock at its start, but at least one more than the
 * value that the previous run has stored. So a later incarnation is higher. The nonce distinguishes two
 * processes that take the same `ms`.
 */
export interface Incarnation {
  readonly ms: number;
  readonly nonce: number;
}

export const NO_INCARNATION: Incarnation = { ms: 0, nonce: 0 };

export type IncarnationOrder = 'same' | 'older' | 'newer' | 'duplicate';

/**
 * Returns how `seen` relates to `known`. `duplicate` is the same millisecond with another nonce, which means
 * that two processes use one id.
 */
export function orderIncarnation(seen: Incarnation, known: Incarnation): IncarnationOrder {
  if (seen.ms !== known.ms) return seen.ms < known.ms ? 'older' : 'newer';
  return seen.nonce === known.nonce ? 'same' : 'duplicate';
}
