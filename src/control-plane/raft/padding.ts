/**
 * A link with a wrong MTU passes heartbeats, and loses the large packets of API calls and artifacts. So each peer gets a large message now
 * and then. It blocks such a link, and Raft handles a broken link.
 */
import type { RaftMessage } from '../../core/raft/types.ts';
import type { ReplicaId } from '../../lib/ids.ts';

/** Over a jumbo frame, and within TCP's initial window of ten packets. */
const PADDING: Uint8Array = new Uint8Array(9_216);
const EVERY_MS = 3_000;

export class Padding {
  readonly #padded = new Set<ReplicaId>();
  #sinceMs = Number.NEGATIVE_INFINITY;

  /** Elections and the pings of surveys are timed, and stay small. */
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
