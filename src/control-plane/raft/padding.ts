/**
 * Adds padding to one of Raft's messages to each peer every few seconds, for the Raft driver. A link with a
 * wrong MTU passes small heartbeats, but loses the large packets of API calls and artifacts. A padded message
 * blocks such a link, and Raft then handles it as any broken link.
 */
import type { RaftMessage } from '../../core/raft/types.ts';
import type { ReplicaId } from '../../lib/ids.ts';

/** The padding is larger than a jumbo frame, and fits TCP's initial window of ten packets. */
const PADDING: Uint8Array = new Uint8Array(9_216);
const EVERY_MS = 3_000;

export class Padding {
  readonly #padded = new Set<ReplicaId>();
  #sinceMs = Number.NEGATIVE_INFINITY;

  /**
   * Returns the padding for a message, if it is due. Only appends and their replies get it. The messages of
   * elections, and the pings that measure the links, must stay small because their timing matters.
   */
  of({ to, body }: RaftMessage, nowMs: number): Uint8Array | undefined {
    if (nowMs - this.#sinceMs >= EVERY_MS) {
      this.#padded.clear();
      this.#sinceMs = nowMs;
    }
    if (this.#padded.has(to) || (body.kind !== 'append' && body.kind !== 'append-reply')) return undefined;
    this.#padded.add(to);
    return PADDING;
  }
}
