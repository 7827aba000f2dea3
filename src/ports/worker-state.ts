/** What a worker must remember across restarts. */
import type { Fence } from '../core/model/fence.ts';

export interface WorkerState {
  /** The cluster that the fence is from. Undefined: written by a release that did not store it. */
  readonly cluster?: string | undefined;
  readonly fence: Fence;
  readonly incarnationMs: number;
  readonly cordoned: boolean;
  readonly draining: boolean;
}

export interface WorkerStateFile {
  /** Undefined at the first start. @throws BatonError `io` or `damaged` */
  load(): Promise<WorkerState | undefined>;
  /** Resolves when it is durable. @throws BatonError `io` */
  save(state: WorkerState): Promise<void>;
}
