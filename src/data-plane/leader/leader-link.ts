/**
 * A data plane's link to the current leader, through which its parts send messages and requests over NATS. It
 * tracks the highest fence that tables.ts has seen, and addresses messages to that term. It also knows how
 * long the leader has been silent.
 *
 * The lease is the time for which the leader counts a data plane as live after a report, and waits for it to
 * apply changes.
 */
import { BatonError } from '../../lib/errors.ts';
import type { DataPlaneId } from '../../lib/ids.ts';
import { compareFence, type Fence, NO_FENCE } from '../../core/model/fence.ts';
import { LowerBeacons, type LowerBeacon } from '../../core/model/messages/lower-beacons.ts';
import type { Bus } from '../../ports/bus.ts';
import type { Clock } from '../../ports/system.ts';
import type { LeadKind, Subjects } from '../../wire/subjects.ts';

/** A leader counts as silent after this time, which is five beacon intervals by default. */
const SILENCE_MS = 1_000;
/**
 * How long a request for a snapshot waits for an overdue reply. With the usual timeout alone, no such request
 * would finish on a slow machine.
 */
export const LATE_REPLY_MS = 10_000;

export class LeaderLink {
  /** The lease that the leader's last beacon announced, or undefined if it announced none. */
  leaseMs: number | undefined = undefined;
  /** After this long, a reply is overdue. */
  readonly timeoutMs: number;
  readonly #bus: Bus;
  readonly #clock: Clock;
  readonly #subjects: Subjects;
  readonly #self: DataPlaneId;
  #fence: Fence = NO_FENCE;
  /** Whether a leader's message has been accepted since this process started. */
  #announced = false;
  #heardMs = Number.NEGATIVE_INFINITY;
  readonly #lowerBeacons = new LowerBeacons();
  #lowerBeaconMs = Number.NEGATIVE_INFINITY;

  constructor(bus: Bus, clock: Clock, subjects: Subjects, self: DataPlaneId, timeoutMs: number) {
    this.#bus = bus;
    this.#clock = clock;
    this.#subjects = subjects;
    this.#self = self;
    this.timeoutMs = timeoutMs;
  }

  get fence(): Fence {
    return this.#fence;
  }

  get hasLeader(): boolean {
    return this.#announced && this.#bus.status().up;
  }

  /** Whether a leader's message has arrived within `SILENCE_MS`. */
  get heardLately(): boolean {
    return this.#clock.now() - this.#heardMs < SILENCE_MS;
  }

  /**
   * Whether no leader's message has come for a whole lease. The leader may then have completed changes
   * without waiting for this data plane.
   */
  get isLeaseOver(): boolean {
    return this.#clock.now() - this.#heardMs >= (this.leaseMs ?? SILENCE_MS);
  }

  /**
   * Whether a leader is sending beacons, but this data plane rejects them because it has seen a higher fence.
   */
  get rejectsLeader(): boolean {
    return this.#lowerBeacons.isLasting && this.#clock.now() - this.#lowerBeaconMs < SILENCE_MS;
  }

  /** Call this for each beacon that {@link see} refused. */
  onLowerBeacon(fence: Fence): LowerBeacon {
    this.#lowerBeaconMs = this.#clock.now();
    return this.#lowerBeacons.add(fence, this.#fence);
  }

  /** Raises the fence to one from the table file. Messages with a lower one are refused. */
  restore(fence: Fence): void {
    if (compareFence(fence, this.#fence) > 0) this.#fence = fence;
  }

  /**
   * Checks a message's fence, and raises the link's own. Returns `refused` if a higher one was seen, and
   * `new` for the first message of a leader.
   */
  see(fence: Fence): 'refused' | 'known' | 'new' {
    const order = compareFence(fence, this.#fence);
    if (order < 0) return 'refused';
    const isNew = order > 0 || !this.#announced;
    this.#fence = fence;
    this.#announced = true;
    this.#lowerBeacons.reset();
    this.#heardMs = this.#clock.now();
    return isNew ? 'new' : 'known';
  }

  /** Sends a message to the current leader, with at-most-once delivery. */
  tell(kind: LeadKind, payload: Uint8Array): void {
    if (this.hasLeader) this.#bus.publish(this.#subjects.lead(this.#fence.term, kind, this.#self), payload);
  }

  /** Sends a report to a leader with a lower fence. */
  reportTo({ term }: Fence, payload: Uint8Array): void {
    this.#bus.publish(this.#subjects.lead(term, 'report', this.#self), payload);
  }

  /**
   * Sends a request to the current leader, and decodes the reply. It rejects with the BatonError `no-leader`,
   * `no-responders`, `timeout` or `disconnected`, or with the error of `decode`.
   */
  async ask<T>(
    kind: LeadKind,
    payload: Uint8Array,
    decode: (bytes: Uint8Array) => T,
    timeoutMs: number = this.timeoutMs,
  ): Promise<T> {
    if (!this.hasLeader) throw new BatonError('no-leader', 'the cluster has no leader');
    const subject = this.#subjects.lead(this.#fence.term, kind, this.#self);
    const reply = await this.#bus.request(subject, payload, timeoutMs);
    return decode(reply.payload);
  }
}
