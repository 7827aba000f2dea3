/** The leader's record of the connection checks of one worker or data plane (reachability.ts). */
import type { DataPlaneId } from '../../../lib/ids.ts';

export class Reachability {
  /** The data planes whose last connection to it failed. */
  readonly failedFrom: readonly DataPlaneId[] = [];
  /** They are at least half of all. */
  readonly isUnreachable: boolean = false;
  /** They are more than half, so the data plane beside the leader cannot outvote one other (WL3). */
  readonly isLostToMost: boolean = false;
  /** RE1 */
  readonly isExcluded: boolean = false;
  /** When a data plane last reported it as suspect (suspicions.ts). */
  readonly suspectedMs: number = Number.NEGATIVE_INFINITY;
  /** The address in that report. */
  readonly suspectedAddress: string = '';
  readonly checkedAddress: string = '';
  readonly checkedMs: number = Number.NEGATIVE_INFINITY;
}
