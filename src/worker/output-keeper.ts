/** Writes the output of sandboxes to the worker's file, a second's lines at once: no invocation waits for that. */
import type { LogBuffer } from '../core/worker/log-buffer.ts';
import { explain } from '../lib/errors.ts';
import type { OutputFile } from '../ports/output-file.ts';
import type { Clock, Logger, Timer } from '../ports/system.ts';

const EVERY_MS = 1_000;

export class OutputKeeper {
  readonly #logs: LogBuffer;
  readonly #file: OutputFile;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #timer: Timer | undefined;
  #written: Promise<void> = Promise.resolve();
  #hasFailed = false;

  constructor(logs: LogBuffer, file: OutputFile, { clock, logger }: { clock: Clock; logger: Logger }) {
    this.#logs = logs;
    this.#file = file;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** There are new lines. */
  soon(): void {
    this.#timer ??= this.#clock.after(EVERY_MS, () => void this.write());
  }

  /** Resolves when the lines so far are written, or cannot be. */
  write(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#written = this.#written.then(async () => {
      const lines = this.#logs.takeUnsaved();
      if (lines.length > 0) await this.#file.append(lines);
    });
    this.#written = this.#written.catch((error: unknown) => {
      if (!this.#hasFailed) this.#logger.warn({ error: explain(error) }, 'cannot store sandbox output');
      this.#hasFailed = true;
    });
    return this.#written;
  }
}
