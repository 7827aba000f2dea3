/**
 * Sends the output of a worker's sandboxes to an external log collector, one batch at a time.
 * output-keeper.ts passes it each line. Lines wait in a bounded queue, and functions share the room in each
 * batch. If the collector is slow, the function with the most waiting output usually loses lines first. A
 * batch that fails is dropped, and its lines are counted.
 */
import type { LogOwner } from '../core/model/messages/query.ts';
import { LineQueues, sizeOfLine } from '../core/worker/line-queues.ts';
import { explain } from '../lib/errors.ts';
import { limits } from '../lib/limits.ts';
import { within } from '../lib/waiting.ts';
import type { ExportedLine, LogExporter } from '../ports/log-exporter.ts';
import type { Clock, Logger, Timer } from '../ports/system.ts';

/** Lines wait for this time before they are sent, unless they fill a batch sooner. */
const EVERY_MS = 1_000;
const CLOSE_MS = 2_000;
const WARN_EVERY_MS = 60_000;
/**
 * The approximate limit on the size of the lines that are sent in one request, a batch. Even with the lines'
 * attributes and in any encoding, the request stays below the 4 MiB that collectors accept by default.
 */
const BATCH_SIZE = 524_288;

export class OutputExport {
  /** The number of lines that did not reach the collector. */
  droppedLines = 0;
  readonly #exporter: LogExporter;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #queues: LineQueues<ExportedLine>;
  #timer: Timer | undefined;
  #sending: Promise<void> | undefined;
  /** The time before which no further warning about dropped lines is logged. */
  #quietUntilMs = 0;

  constructor(exporter: LogExporter, { clock, logger }: { clock: Clock; logger: Logger }) {
    this.#exporter = exporter;
    this.#clock = clock;
    this.#logger = logger;
    this.#queues = new LineQueues(limits.logExportBytes, ({ lines }) =>
      this.#drop(lines.length, 'the collector is too slow'),
    );
  }

  add(owner: LogOwner, line: ExportedLine): void {
    this.#queues.add(owner, line);
    if (this.#queues.size >= BATCH_SIZE) void this.#send();
    else this.#soon();
  }

  /** Sends the queued lines, within a bounded time. */
  async close(): Promise<void> {
    const sendAll = async (): Promise<void> => {
      while (this.#sending !== undefined || this.#queues.size > 0) await this.#send();
    };
    await within(this.#clock, CLOSE_MS, sendAll());
    this.#timer?.cancel();
  }

  #soon(): void {
    this.#timer ??= this.#clock.after(EVERY_MS, () => {
      this.#timer = undefined;
      void this.#send();
    });
  }

  #send(): Promise<void> {
    return (this.#sending ??= this.#sendBatch().finally(() => {
      this.#sending = undefined;
      if (this.#queues.size >= BATCH_SIZE) void this.#send();
      else if (this.#queues.size > 0) this.#soon();
    }));
  }

  /** Sends one batch. Each function in turn may fill an equal share of the room that is left. */
  async #sendBatch(): Promise<void> {
    const waiting = this.#queues.all();
    const batch: ExportedLine[] = [];
    let room = BATCH_SIZE;
    for (const [at, { uid }] of waiting.entries())
      for (const line of this.#queues.take(uid, room / (waiting.length - at))) {
        batch.push(line);
        room -= sizeOfLine(line);
      }
    if (batch.length === 0) return;
    const rejection = await this.#exporter
      .export(batch)
      .catch((error: unknown) => ({ lines: batch.length, reason: explain(error) }));
    if (rejection !== undefined) this.#drop(Math.min(rejection.lines, batch.length), rejection.reason);
  }

  #drop(lines: number, error: string): void {
    this.droppedLines += lines;
    const nowMs = this.#clock.now();
    if (nowMs < this.#quietUntilMs) return;
    this.#quietUntilMs = nowMs + WARN_EVERY_MS;
    this.#logger.warn({ error, dropped: this.droppedLines }, 'cannot export log lines; dropping them');
  }
}
