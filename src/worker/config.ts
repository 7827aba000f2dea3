/** The settings and ports of a worker. */
import type { ClusterTime } from '../core/clock/cluster-time.ts';
import type { ClusterId, WorkerId } from '../lib/ids.ts';
import type { Label } from '../core/model/resources.ts';
import type { WorkerCapacity } from '../core/model/worker-report.ts';
import type { Bus } from '../ports/bus.ts';
import type { LogExporter } from '../ports/log-exporter.ts';
import type { OutputFile } from '../ports/output-file.ts';
import type { GrantedVolume, SandboxDriver } from '../ports/sandbox-driver.ts';
import type { SecretOpener } from '../ports/secret-crypto.ts';
import type { Clock, Logger } from '../ports/system.ts';
import type { UnpackedArtifacts } from '../ports/unpacked-artifacts.ts';
import type { WorkerStateFile } from '../ports/worker-state.ts';
import type { ProcessFacts } from '../core/model/process-info.ts';

export interface WorkerConfig {
  readonly cluster: ClusterId;
  readonly id: WorkerId;
  readonly capacity: WorkerCapacity;
  /** Workers with the same one fail together. */
  readonly hostId?: string | undefined;
  readonly labels: readonly Label[];
  readonly heartbeatMs: number;
  readonly trialLifetimeMs: number;
  /** How long sandboxes may finish their requests when the worker ends; 0: they are killed at once. */
  readonly drainGraceMs: number;
  /** How long it first waits for the asynchronous calls in its sandboxes. */
  readonly callGraceMs: number;
  /** When it stops, it drains itself and leaves the cluster. */
  readonly isEphemeral?: boolean;
}

export const workerDefaults: Omit<WorkerConfig, 'cluster' | 'id' | 'capacity'> = {
  labels: [],
  heartbeatMs: 1_000,
  trialLifetimeMs: 60_000,
  drainGraceMs: 10_000,
  callGraceMs: 3_600_000,
};

export interface WorkerPorts {
  readonly clock: Clock;
  /** The source of `clock.wall`, which this role keeps current. Undefined: that is the machine's own time. */
  readonly clusterTime?: ClusterTime;
  readonly bus: Bus;
  readonly driver: SandboxDriver;
  readonly artifacts: UnpackedArtifacts;
  readonly state: WorkerStateFile;
  /** Undefined: the output of sandboxes goes with this process. */
  readonly output?: OutputFile;
  readonly logExporter?: LogExporter | undefined;
  /** Undefined: a sandbox with secrets fails to start. */
  readonly opener?: SecretOpener;
  /** Undefined: no version and no certificate is reported. */
  readonly facts?: ProcessFacts;
  /** By function. `baton dev` has these instead of offers. */
  readonly projectVolumes?: ReadonlyMap<string, readonly GrantedVolume[]>;
  readonly logger: Logger;
  /** Distinguishes two processes that claim the same incarnation. */
  readonly nonce: number;
  /** The worker cannot go on: its disk failed, or another process runs under its id. */
  readonly onFatal: (error: Error) => void;
}
