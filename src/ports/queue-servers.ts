/** The NATS servers that hold the queue (docs/operate/repairs.md#the-queue). */
import type { HealthRound } from '../core/calls/queue-handover.ts';
import type { StorageFault } from '../lib/nats/jetstream-health.ts';

export type QueueProgress =
  | { readonly isDone: true }
  | {
      readonly isDone: false;
      /** A line for the user, such as "n4 has not joined JetStream yet". */
      readonly waitsFor: string;
      /** All unwanted servers have left JetStream, and may stop. */
      readonly isEvacuated?: boolean;
    };

/** For a cluster whose hosts change. */
export interface QueueServers {
  /**
   * Moves JetStream's membership and the stream's copies one step towards these servers. It keeps no state
   * between calls, settles within a few seconds, and never rejects. A server that leaves must keep its routes
   * until this is done, unless it is dead.
   * @param wanted `server_name` of each
   * @param givenUp those that are removed if they are down and hold up the others, also with writes that no
   *   other server has
   */
  step(wanted: readonly string[], givenUp: readonly string[]): Promise<QueueProgress>;
  /**
   * Those of the servers that are down, or behind in JetStream's group or in the stream; all of them if that
   * is unknown. Never rejects.
   */
  lagging(wanted: readonly string[]): Promise<readonly string[]>;
}

export interface ServerHealth {
  /** The servers that report a failure of their storage. Settles within a few seconds, and never rejects. */
  faults(): Promise<readonly StorageFault[]>;
  /** Times the same reports. Rounds may overlap. */
  round(): Promise<HealthRound>;
}
