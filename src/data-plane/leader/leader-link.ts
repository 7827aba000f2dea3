/** The connection to the current leader: the highest fence seen, messages under its term, and whether it was heard recently. */
import { BatonError } from '../../lib/errors.ts';
import type { DataPlaneId } from '../../lib/ids.ts';
import { compareFence, type Fence, NO_FENCE } from '../../core/model/fence.ts';
import { LowerBeacons, type LowerBeacon } from '../../core/model/lower-beacons.ts';
import type { Bus } from '../../ports/bus.ts';
import type { Clock } from '../../ports/system.ts';
import type { LeadKind, Subjects } from '../../wire/subjects.ts';

/** Five beacon intervals. */
const SILENCE_MS = 1_000;
/** How long a pull waits for an overdue reply. With the usual timeout alone, none would finish on a slow machine. */
export const LATE_REPLY_MS = 10_000;

export class LeaderLink {
  /** As the leader's last beacon announced it. Undefined: it announces none. */
  leaseMs: number | undefined = undefined;
  /** After this long, a reply is overdue. */
  readonly timeoutMs: number;
  readonly #bus: Bus;
  readonly #clock: Clock;
  readonly #subjects: Subjects;
  readonly #self: DataPlaneId;
  #fence: Fence = NO_FENCE;
  /** A leader of this term was heard since this process started. */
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

  get heardLately(): boolean {
    return this.#clock.now() - this.#heardMs < SILENCE_MS;
  }

  /** No leader has been heard for a whole lease, so changes may have been acknowledged without this data plane. */
  get isLeaseOver(): boolean {
    return this.#clock.now() - this.#heardMs >= (this.leaseMs ?? SILENCE_MS);
  }

  /** A leader is running, but only one with a lower fence. */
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

  /** Checks a message's fence. `refused`: a higher one was seen. `new`: the first message of a new leader. */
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

  /** Rejects with BatonError `no-leader`, `no-responders`, `timeout` or `disconnected`, or what `decode` throws. */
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
