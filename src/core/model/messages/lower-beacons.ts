/**
 * Counts the consecutive beacons whose fence is below the one that a worker or a data plane has seen. A
 * deposed leader sends a few, between those of its successor. If no others arrive, the replicas' log was
 * replaced, and the process would ignore the only leader for ever. So it reports its own fence to that
 * leader, and later logs the problem (docs/internals/adr/0030-replaced-history.md).
 */
import type { Fence } from '../fence.ts';

const REPORT_EVERY = 5;
/**
 * By default, this many beacons take three seconds during a leader's reconstruction, and six later. That is
 * long enough for the replicas to elect a leader in a higher term.
 */
const LASTING = 30;

export interface LowerBeacon {
  /**
   * Whether to report this process' fence to the leader, which can then move to a higher term. A leader
   * cannot raise its epoch, so a higher epoch is not reported.
   */
  readonly report: boolean;
  /** Whether to log {@link LOWER_FENCE_MESSAGE}. */
  readonly log: boolean;
}

export const LOWER_FENCE_MESSAGE =
  'ignoring the leader: its epoch or term is below one that this process has seen; if the replicas were replaced on purpose, see docs/operate/repairs.md#the-leader-is-ignored';

export class LowerBeacons {
  #count = 0;

  /** Whether the process keeps rejecting the only leader that it receives beacons from. */
  get isLasting(): boolean {
    return this.#count >= LASTING;
  }

  add(lower: Fence, own: Fence): LowerBeacon {
    const count = ++this.#count;
    return { report: lower.epoch === own.epoch && count % REPORT_EVERY === 0, log: count === LASTING };
  }

  /** Call this for a beacon whose fence is accepted. */
  reset(): void {
    this.#count = 0;
  }
}
