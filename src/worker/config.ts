/**
 * The settings of the worker role (worker.ts), their defaults, and the ports through which it reaches the
 * outside world. The entry points in bin/processes supply them: worker.ts there for a cluster, and
 * dev-cluster.ts for `baton dev`.
 */
import type { ClusterTime } from '../core/clock/cluster-time.ts';
import type { ClusterId, WorkerId } from '../lib/ids.ts';
import type { Label } from '../core/model/functions/resources.ts';
import type { WorkerCapacity } from '../core/model/messages/worker-report.ts';
import type { Bus } from '../ports/bus.ts';
import type { LogExporter } from '../ports/log-exporter.ts';
import type { OutputFile } from '../ports/output-file.ts';
import type { GrantedVolume, SandboxDriver } from '../ports/sandbox-driver.ts';
import type { SecretOpener } from '../ports/secret-crypto.ts';
import type { Clock, Logger } from '../ports/system.ts';
import type { UnpackedArtifacts } from '../ports/unpacked-artifacts.ts';
import type { WorkerStateFile } from '../ports/worker-state.ts';
import type { ProcessFacts } from '../core/model/messages/process-info.ts';

export interface WorkerConfig {
  readonly cluster: ClusterId;
  readonly id: WorkerId;
  readonly capacity: WorkerCapacity;
  /** The id of the worker's machine. Workers with the same one fail together. */
  readonly hostId?: string | undefined;
  readonly labels: readonly Label[];
  readonly heartbeatMs: number;
  readonly trialLifetimeMs: number;
  /** How long sandboxes may finish their requests when the worker stops. With 0, they are killed at once. */
  readonly drainGraceMs: number;
  /** How long a stopping worker first waits for the asynchronous calls in its sandboxes. */
  readonly callGraceMs: number;
  /** Whether the worker drains itself and leaves the cluster when it stops. */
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
  /**
   * The source of `clock.wall`, which this role keeps current. Without it, that is the machine's own time.
   */
  readonly clusterTime?: ClusterTime;
  readonly bus: Bus;
  readonly driver: SandboxDriver;
  readonly artifacts: UnpackedArtifacts;
  readonly state: WorkerStateFile;
  /** Stores the output of sandboxes on disk. Without it, the output is lost when this process ends. */
  readonly output?: OutputFile;
  readonly logExporter?: LogExporter | undefined;
  /**
   * Decrypts the data that the leader seals for this worker. Without it, a sandbox with secrets fails to
   * start.
   */
  readonly opener?: SecretOpener;
  /**
   * The facts about this process for its reports. Without them, no version and no certificate is reported.
   */
  readonly facts?: ProcessFacts;
  /**
   * The volumes of each function, by its name. `baton dev` sets these instead of volumes that the host
   * offers.
   */
  readonly projectVolumes?: ReadonlyMap<string, readonly GrantedVolume[]>;
  readonly logger: Logger;
  /** Distinguishes two processes that use the same incarnation, the number of one run under this id. */
  readonly nonce: number;
  /**
   * Is called when the worker cannot continue, for example because its disk failed or another process runs
   * under its id.
   */
  readonly onFatal: (error: Error) => void;
}
