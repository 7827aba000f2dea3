/**
 * Sends demand: the message that requests have begun to queue for a revision, or that the queue has grown. It
 * lets the leader start a sandbox at once, without waiting for the next report. parts.ts calls `add` for the
 * dispatcher's effect.
 *
 * NATS may lose the message. So it is sent again after 20, 40, 80 ms … by default, until the current leader
 * has acknowledged it or the queue is empty. Only repeats ask for an acknowledgement, because most sandboxes
 * start before the first one is due.
 */
import { decodeDemandAck, encodeDataPlaneMessage } from '../../wire/data-plane-codec.ts';
import { compareFence, type Fence } from '../../core/model/fence.ts';
import type { RevisionLoad } from '../../core/model/messages/data-plane-report.ts';
import type { RevisionId } from '../../lib/ids.ts';
import type { Clock, Timer } from '../../ports/system.ts';
import { reportBounds } from '../config.ts';
import type { LeaderLink } from './leader-link.ts';
import type { OwnIncarnation } from './incarnation.ts';

export interface DemandOptions {
  readonly clock: Clock;
  readonly link: LeaderLink;
  readonly self: Pick<OwnIncarnation, 'incarnation'>;
  readonly firstResendMs: number;
  readonly maxResendMs: number;
  readonly load: (revision: RevisionId) => RevisionLoad;
  /** Is called for each message that is sent. */
  readonly onSent: (loads: readonly RevisionLoad[]) => void;
}

interface Demanded {
  /** The time at which the demand is sent again. */
  readonly dueMs: number;
  /** The wait before that time, which doubles with each repeat. */
  readonly waitMs: number;
}

export class DemandSender {
  readonly #options: DemandOptions;
  /** The revisions that go into the next message, at the end of this turn of the event loop. */
  #fresh = new Set<RevisionId>();
  /** The revisions whose demand was sent and is not acknowledged. */
  readonly #sent = new Map<RevisionId, Demanded>();
  #seq = 0;
  #timer: Timer | undefined = undefined;

  constructor(options: DemandOptions) {
    this.#options = options;
  }

  add(revision: RevisionId): void {
    this.#sent.delete(revision);
    this.#fresh.add(revision);
    if (this.#fresh.size > 1) return;
    this.#options.clock.soon(() => {
      const fresh = this.#fresh;
      this.#fresh = new Set();
      this.#send(fresh, false);
    });
  }

  /**
   * Sends the demand of all waiting revisions again, because a new leader does not know the demands that its
   * predecessor acknowledged.
   */
  onLeader(waiting: Iterable<RevisionId>): void {
    for (const revision of [...this.#sent.keys(), ...waiting]) this.add(revision);
  }

  /**
   * Sends a demand without loads, only to get an acknowledgement, which proves that the leader knows this
   * data plane. Until it has that proof, the data plane ignores new endpoints with TCP addresses in the
   * leader's broadcasts. A leader reuses a sandbox's port without waiting for data planes that it does not
   * know, so such an address could come to belong to another function.
   */
  introduce(onAcknowledged: (fence: Fence) => void): void {
    this.#options.link.ask('demand', this.#encode([]), decodeDemandAck).then(
      ({ fence }) => onAcknowledged(fence),
      // A failure is ignored. If the proof is needed, the data plane pulls a snapshot of the endpoints
      // instead.
      () => undefined,
    );
  }

  stop(): void {
    this.#fresh.clear();
    this.#sent.clear();
    this.#timer?.cancel();
  }

  #send(revisions: Iterable<RevisionId>, isRepeat: boolean): void {
    const { clock, link, load, firstResendMs, maxResendMs } = this.#options;
    const nowMs = clock.now();
    const loads: RevisionLoad[] = [];
    for (const revision of revisions) {
      const current = load(revision);
      const waitedMs = this.#sent.get(revision)?.waitMs;
      this.#sent.delete(revision);
      if (current.queued === 0) continue;
      loads.push(current);
      const waitMs = waitedMs === undefined ? firstResendMs : Math.min(maxResendMs, 2 * waitedMs);
      this.#sent.set(revision, { waitMs, dueMs: nowMs + waitMs });
    }
    for (let first = 0; first < loads.length && link.hasLeader; first += reportBounds.loads)
      this.#tell(loads.slice(first, first + reportBounds.loads), isRepeat);
    this.#arm();
  }

  #tell(loads: readonly RevisionLoad[], isRepeat: boolean): void {
    const { link, onSent } = this.#options;
    const message = this.#encode(loads);
    onSent(loads);
    if (!isRepeat) return link.tell('demand', message);
    const sent = loads.map(({ revision }) => [revision, this.#sent.get(revision)] as const);
    link.ask('demand', message, decodeDemandAck).then(
      ({ fence }) => {
        if (compareFence(fence, link.fence) !== 0) return;
        for (const [revision, demand] of sent)
          if (this.#sent.get(revision) === demand) this.#sent.delete(revision);
      },
      // A failure is ignored, because the next repeat is already scheduled.
      () => undefined,
    );
  }

  #encode(loads: readonly RevisionLoad[]): Uint8Array {
    const { incarnation } = this.#options.self;
    return encodeDataPlaneMessage({ kind: 'demand', incarnation, seq: ++this.#seq, loads });
  }

  /**
   * Sets the timer for the next repeats. They may come up to `firstResendMs` late, so that there are few
   * messages under load.
   */
  #arm(): void {
    if (this.#timer !== undefined || this.#sent.size === 0) return;
    const { clock, firstResendMs } = this.#options;
    let dueMs = Number.POSITIVE_INFINITY;
    for (const demand of this.#sent.values()) dueMs = Math.min(dueMs, demand.dueMs);
    this.#timer = clock.after(Math.max(firstResendMs, dueMs - clock.now()), () => {
      this.#timer = undefined;
      const nowMs = clock.now();
      const due = [...this.#sent].filter(([, demand]) => demand.dueMs <= nowMs);
      this.#send(
        due.map(([revision]) => revision),
        true,
      );
    });
  }
}
