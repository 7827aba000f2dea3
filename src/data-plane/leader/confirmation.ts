/**
 * Decides when a restarted data plane's tables, its copies of the functions (`specs`) and the endpoints, are
 * current. After a start, they may be as old as their file. They are confirmed once a leader that knows this
 * incarnation (this run of the process, see incarnation.ts) has sent them. From then on, the leader waits for
 * this data plane to apply a change before it treats the change as done.
 *
 * parts.ts passes it the events of the tables, and releases the waiting requests (startup-gate.ts) on
 * confirmation.
 */
import type { Incarnation } from '../../core/model/fence.ts';
import type { Clock, Logger, Timer } from '../../ports/system.ts';
import type { Tables } from '../tables/tables.ts';
import type { OwnIncarnation } from './incarnation.ts';

/**
 * The delay of the request for the functions. It lets the report that introduces this incarnation go out
 * first, on the same connection.
 */
const ASK_AFTER_REPORT_MS = 1;

interface ConfirmationOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly self: OwnIncarnation;
  readonly tables: Pick<Tables, 'askForSpecs' | 'afterEndpoints'>;
  readonly reportIntervalMs: number;
  /** Sends a full report. */
  readonly report: () => void;
  readonly onConfirmed: () => void;
}

export class Confirmation {
  isConfirmed = false;
  readonly #options: ConfirmationOptions;
  #askedAnew = false;
  #asking: Timer | undefined;
  #knowsRival = false;

  constructor(options: ConfirmationOptions) {
    this.#options = options;
  }

  stop(): void {
    this.#asking?.cancel();
  }

  /**
   * Pulls all functions again, after the report that introduces this incarnation. Later changes then wait for
   * this data plane, and earlier ones are in the snapshot.
   */
  askAnew(afterMs: number = ASK_AFTER_REPORT_MS): void {
    this.#asking?.cancel();
    this.#asking = this.#options.clock.after(afterMs, () => {
      this.#asking = undefined;
      this.#askedAnew = true;
      this.#options.tables.askForSpecs();
    });
  }

  /** Handles a reply in which the leader names the latest incarnation that it knows of this data plane. */
  onHeard(heard: Incarnation): void {
    const { logger } = this.#options;
    switch (this.#options.self.told(heard)) {
      case 'raised':
        logger.warn({}, 'the clock was set back since the last start of this id; using a later incarnation');
        this.#options.report();
        return this.askAnew();
      case 'rival':
        return this.#onRival();
      case 'heard':
      case 'unheard':
    }
  }

  /** Logs the conflict only once, because it lasts for as long as both processes run. */
  #onRival(): void {
    if (this.#knowsRival) return;
    this.#knowsRival = true;
    this.#options.logger.error(
      { id: this.#options.self.dataPlane },
      'another process uses the id of this data plane',
    );
  }

  /**
   * Handles a snapshot of the functions. It counts only if the leader knows this incarnation, because only
   * then do later changes wait for it.
   */
  onAllSpecs(): void {
    if (!this.#askedAnew || this.#asking !== undefined) return;
    if (!this.#options.self.isHeard) return this.askAnew(this.#options.reportIntervalMs);
    this.#options.tables.afterEndpoints(() => {
      this.isConfirmed = true;
      this.#options.onConfirmed();
    });
  }
}
