/**
 * Pulls one kind of snapshot, the functions or the endpoints, from the leader in chunks (ADR 3). tables.ts
 * starts a pull when it has missed a change. Failed requests are repeated with growing pauses.
 *
 * Only one pull runs at a time. If another one is needed meanwhile, the next beacon triggers it. A new leader
 * restarts the pull.
 */
import { decodePullReply, encodePull } from '../../wire/data-plane-codec.ts';
import { Assembler } from '../../wire/chunks.ts';
import { CURRENT_VERSION } from '../../core/model/capabilities.ts';
import type { PullReply, PullStream } from '../../core/model/messages/data-plane-report.ts';
import { compareFence, NO_FENCE, type Fence, type Incarnation } from '../../core/model/fence.ts';
import type { Clock, Timer } from '../../ports/system.ts';
import { LATE_REPLY_MS, type LeaderLink } from '../leader/leader-link.ts';

const FIRST_RETRY_MS = 25;
const MAX_RETRY_MS = 800;

export interface PullerOptions {
  readonly stream: PullStream;
  readonly clock: Clock;
  readonly link: LeaderLink;
  /** Is called with the latest incarnation (run of the process) of this data plane that the leader knows. */
  readonly onHeard: (heard: Incarnation) => void;
  /** Is called before `onSnapshot` if the whole pull took longer than the timeout of one reply. */
  readonly onLate?: () => void;
  /** Is called with the complete encoded snapshot. */
  readonly onSnapshot: (bytes: Uint8Array) => void;
}

export class Puller {
  readonly #options: PullerOptions;
  readonly #assembler = new Assembler();
  /** This rises with each pull and each reply, so that replies to earlier requests are ignored. */
  #round = 0;
  #running = false;
  #runningSinceMs = 0;
  #fence: Fence | undefined = undefined;
  /** The fence of the leader whose chunks are being collected. */
  #answering: Fence = NO_FENCE;
  #retryMs = FIRST_RETRY_MS;
  #timer: Timer | undefined = undefined;

  constructor(options: PullerOptions) {
    this.#options = options;
  }

  get running(): boolean {
    return this.#running;
  }

  /**
   * Starts a pull, unless one is running under the same leader.
   * @param anew restarts a running pull too, because its snapshot may be too old
   */
  pull(anew = false): void {
    const { fence } = this.#options.link;
    if (!anew && this.#running && this.#fence !== undefined && compareFence(this.#fence, fence) === 0) return;
    this.#fence = fence;
    if (!this.#running) this.#runningSinceMs = this.#options.clock.now();
    this.#running = true;
    this.#endRound();
    this.#retryMs = FIRST_RETRY_MS;
    this.#assembler.reset();
    this.#next();
  }

  stop(): void {
    this.#endRound();
    this.#running = false;
  }

  #endRound(): void {
    this.#round++;
    this.#timer?.cancel();
  }

  /** Requests the next chunk. An overdue request is repeated, but its reply still counts. */
  #next(): void {
    const { clock, link, stream } = this.#options;
    // `bound` identifies the snapshot whose chunks are being collected, and `next` is the first missing
    // chunk.
    const { bound, next } = this.#assembler;
    const round = this.#round;
    const overdue = clock.after(link.timeoutMs, () => this.#retry());
    this.#timer = overdue;
    const pull = encodePull({ stream, bound, chunk: next, settingsVersion: CURRENT_VERSION });
    link.ask('pull', pull, decodePullReply, LATE_REPLY_MS).then(
      (reply) => {
        if (round === this.#round) this.#onReply(reply);
      },
      () => {
        if (round === this.#round && this.#timer === overdue) this.#retry();
      },
    );
  }

  #onReply(reply: PullReply): void {
    this.#endRound();
    if (compareFence(reply.fence, this.#options.link.fence) < 0) return this.#retry();
    if (reply.chunks === 0) {
      // The leader no longer has this snapshot, so the pull starts over with a later one.
      this.#assembler.reset();
      return this.#retry();
    }
    this.#retryMs = FIRST_RETRY_MS;
    // The numbers of another leader's snapshots are unrelated, even if they are equal.
    if (compareFence(reply.fence, this.#answering) !== 0 && this.#assembler.next > 0) {
      this.#assembler.reset();
      return this.#next();
    }
    this.#answering = reply.fence;
    this.#options.onHeard(reply.heard);
    const before = this.#assembler.next;
    const whole = this.#assembler.add(reply.bound, reply.chunk, reply.chunks, reply.bytes);
    if (whole !== undefined) {
      this.#running = false;
      const { clock, link, onLate, onSnapshot } = this.#options;
      if (clock.now() - this.#runningSinceMs >= link.timeoutMs) onLate?.();
      onSnapshot(whole);
    } else if (this.#assembler.next === before) this.#retry();
    else this.#next();
  }

  #retry(): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.after(this.#retryMs, () => this.#next());
    this.#retryMs = Math.min(MAX_RETRY_MS, this.#retryMs * 2);
  }
}
