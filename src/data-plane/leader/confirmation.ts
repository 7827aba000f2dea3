/** After a start, the tables may be as old as their file. They are confirmed once a leader that knows this incarnation has sent them. */
import type { Incarnation } from '../../core/model/fence.ts';
import type { Clock, Logger, Timer } from '../../ports/system.ts';
import type { Tables } from '../tables/tables.ts';
import type { OwnIncarnation } from './incarnation.ts';

/** Lets the report go out before the request on the same connection. */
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

  /** Asks after the report: later changes wait for this incarnation to follow, and earlier ones are in the answer. */
  askAnew(afterMs: number = ASK_AFTER_REPORT_MS): void {
    this.#asking?.cancel();
    this.#asking = this.#options.clock.after(afterMs, () => {
      this.#asking = undefined;
      this.#askedAnew = true;
      this.#options.tables.askForSpecs();
    });
  }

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

  /** Logs once: the conflict lasts for as long as both processes run. */
  #onRival(): void {
    if (this.#knowsRival) return;
    this.#knowsRival = true;
    this.#options.logger.error(
      { id: this.#options.self.dataPlane },
      'another process uses the id of this data plane',
    );
  }

  /** The answer counts only if the leader knows this incarnation: then later changes wait for it. */
  onAllSpecs(): void {
    if (!this.#askedAnew || this.#asking !== undefined) return;
    if (!this.#options.self.isHeard) return this.askAnew(this.#options.reportIntervalMs);
    this.#options.tables.afterEndpoints(() => {
      this.isConfirmed = true;
      this.#options.onConfirmed();
    });
  }
}
