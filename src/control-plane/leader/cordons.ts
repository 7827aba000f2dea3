/**
 * Sets a worker's cordon, for the API and for the changes of hosts. A cordoned worker gets no new sandboxes,
 * and a drain also moves its present ones away. The worker itself stores its cordon, so a call succeeds only
 * once the worker has reported the change.
 */
import type { Leader } from '../../core/leader/leader.ts';
import type { DrainRow } from '../../core/leader/types.ts';
import type { Cordon } from '../../core/model/messages/command.ts';
import { BatonError } from '../../lib/errors.ts';
import type { WorkerId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';

/** The timeout of the wait for the worker's confirmation. */
const TIMEOUT_MS = 2_000;

export interface CordonsHost {
  /** @throws BatonError `not-leader` */
  leader(): Leader;
  now(): number;
  /**
   * Schedules a turn of the replica's work loop. The leader's state only queues its commands to workers, and
   * a turn sends them.
   */
  flush(): void;
  /** Waits for the condition, and returns false when the time runs out. */
  until(timeoutMs: number, condition: () => boolean): Promise<boolean>;
}

export class Cordons {
  readonly #host: CordonsHost;

  constructor(host: CordonsHost) {
    this.#host = host;
  }

  /**
   * Sets the cordon, and waits for the worker's confirmation.
   * @throws BatonError `not-found`; `not-synced` from a leader during reconstruction; `timeout` when it is
   * not confirmed
   */
  async set(worker: WorkerId, wanted: Cordon): Promise<void> {
    const leader = await this.#tell(worker, wanted);
    this.#host.flush();
    const isConfirmed = (): boolean => {
      const now = leader.cordonOf(worker);
      return now?.on === wanted.on && now.drain === wanted.drain;
    };
    if (await this.#host.until(TIMEOUT_MS, isConfirmed)) return;
    throw new BatonError('timeout', `worker ${worker} has not confirmed the change`, {
      // A command is for one run of the worker's process, so a restart of the worker drops it.
      hint:
        leader.cordonOf(worker) === undefined
          ? 'the worker is dead; start it, then repeat the command'
          : "the current leader keeps retrying; run baton get workers to see the worker's state",
    });
  }

  /**
   * Returns the progress of a worker's drain.
   * @throws BatonError `not-found` for an unknown worker, once reconstruction has ended
   */
  drainOf(worker: WorkerId): DrainRow {
    const row = this.#host.leader().drainOf(worker);
    if (row === undefined) throw noWorker(worker);
    return row;
  }

  /**
   * Passes the cordon to the leader. It retries until reconstruction has ended or the time is up, because
   * until then an unknown worker may exist and not have reported yet.
   */
  async #tell(worker: WorkerId, wanted: Cordon): Promise<Leader> {
    let leader = this.#host.leader();
    let isTold = false;
    await this.#host.until(limits.firstReportsMs, () => {
      leader = this.#host.leader();
      isTold = leader.cordon(worker, wanted, this.#host.now());
      return isTold || leader.isReconstructed;
    });
    if (isTold) return leader;
    if (leader.isReconstructed) throw noWorker(worker);
    throw new BatonError('not-synced', `the leader has no report from worker ${worker} yet`, {
      hint: 'the leader was just elected and is still collecting worker reports; try again',
    });
  }
}

function noWorker(worker: WorkerId): BatonError {
  return new BatonError('not-found', `no worker ${worker}`, {
    hint: 'run baton get workers to list the workers',
  });
}
