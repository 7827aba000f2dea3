/** The members of a simulated cluster: what outlives their processes, and the process that runs now. */
import type { SimulatedDriver } from '../../src/sandbox/simulated/simulated.ts';
import type { ApiService } from '../../src/api/server/service.ts';
import type { ControlPlane } from '../../src/control-plane/control-plane.ts';
import type { DataPlane } from '../../src/data-plane/data-plane.ts';
import type { Bus } from '../../src/ports/bus.ts';
import type { WorkerState } from '../../src/ports/worker-state.ts';
import type { Worker } from '../../src/worker/worker.ts';
import type { SimProcess } from './process.ts';
import type { SimCodeCache } from './sim-code-cache.ts';
import { SimDisk } from './sim-disk.ts';
import { SimFront } from './sim-http.ts';

export interface SimReplica {
  readonly id: string;
  readonly disk: SimDisk;
  /** The ids under `members` in its configuration. */
  listed: readonly string[];
  process: SimProcess | undefined;
  controlPlane: ControlPlane | undefined;
  service: Pick<ApiService, 'call'> | undefined;
  /** Its connection for everything but Raft. */
  bus: Bus | undefined;
  /** Highest term that it ever put into a message. Its term must never be lower again. */
  shownTerm: number;
}

export interface SimWorker {
  readonly id: string;
  state: WorkerState | undefined;
  process: SimProcess | undefined;
  worker: Worker | undefined;
  driver: SimulatedDriver | undefined;
  code: SimCodeCache | undefined;
  /** How many of its next starts fail. */
  failingStarts: number;
}

export interface SimDataPlane {
  readonly id: string;
  tables: { readonly bytes: Uint8Array; readonly asOfMs: number } | undefined;
  /** While it is set, writes of the table file fail. */
  isDiskFull?: boolean;
  process: SimProcess | undefined;
  plane: DataPlane | undefined;
  front: SimFront;
  peerFront: SimFront;
}

export const newReplica = (id: string, listed: readonly string[], lyingDisks: boolean): SimReplica => ({
  id,
  listed,
  disk: new SimDisk(lyingDisks),
  process: undefined,
  controlPlane: undefined,
  service: undefined,
  bus: undefined,
  shownTerm: 0,
});

export const newWorker = (id: string): SimWorker => ({
  id,
  state: undefined,
  process: undefined,
  worker: undefined,
  driver: undefined,
  code: undefined,
  failingStarts: 0,
});

export const newDataPlane = (id: string): SimDataPlane => ({
  id,
  tables: undefined,
  process: undefined,
  plane: undefined,
  front: new SimFront(),
  peerFront: new SimFront(),
});
