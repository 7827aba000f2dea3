/**
 * Stores, exports and searches the output of a worker's sandboxes (ADR 49). worker.ts passes it each line,
 * and each of the leader's queries for logs.
 *
 * A line first goes into a buffer in memory (log-buffer.ts). The lines of about a second are then written to
 * the output file together, and no request waits for that. A search covers both the buffer and the file. If a
 * collector is configured, output-export.ts gets each line too.
 */
import type { LogOwner, LogQuery, LogReply } from '../core/model/messages/query.ts';
import { discardedOf } from '../core/worker/discarded.ts';
import { ENDED_WITH_WORKER } from '../core/worker/end-lines.ts';
import type { LogBuffer, OpenSandbox } from '../core/worker/log-buffer.ts';
import { LogSearch } from '../core/worker/log-search.ts';
import { explain } from '../lib/errors.ts';
import type { FunctionUid, SandboxId } from '../lib/ids.ts';
import { within } from '../lib/waiting.ts';
import type { OutputFile } from '../ports/output-file.ts';
import type { LogLine } from '../ports/sandbox-driver.ts';
import type { Timer } from '../ports/system.ts';
import type { WorkerPorts } from './config.ts';
import { OutputExport } from './output-export.ts';

const EVERY_MS = 1_000;
/** A write also runs after this long without one, so that old lines expire even if no new ones come. */
const IDLE_MS = 60_000;
/**
 * When the buffer has grown by this size, it is written without waiting for the timer, unless a write is
 * running or the last one has failed.
 */
const URGENT_SIZE = 1_048_576;
/**
 * The longest time for one search. The leader waits only briefly for a reply, so a longer search returns the
 * lines found so far, and continues with the next query.
 */
const SEARCH_MS = 300;

type Ports = Pick<WorkerPorts, 'clock' | 'clusterTime' | 'logger' | 'output' | 'logExporter'>;

export interface OutputFigures {
  readonly logBytes: number;
  readonly unexportedLines: number;
}

export class OutputKeeper {
  readonly #logs: LogBuffer;
  readonly #ports: Ports;
  readonly #export: OutputExport | undefined;
  /** The load of the file, which is undefined once it has ended. */
  #loading: Promise<void> | undefined;
  /** The latest change of the file. Each change waits for the one before it. */
  #changes: Promise<void> = Promise.resolve();
  #timer: Timer | undefined;
  #idleTimer: Timer | undefined;
  /** The number of writes that are queued or running. */
  #writes = 0;
  /** The size of the buffer at which the next write does not wait for the timer. */
  #urgentSize = URGENT_SIZE;
  #isFailing = false;
  #isClosed = false;

  /** The file loads in the background, so that a large one does not delay the worker's start. */
  constructor(logs: LogBuffer, ports: Ports) {
    this.#logs = logs;
    this.#ports = ports;
    this.#export = ports.logExporter && new OutputExport(ports.logExporter, ports);
    if (ports.output === undefined) return;
    const { cursor } = logs;
    // The file lists the sandboxes that were running if the previous process crashed. Each gets a last line.
    void this.#change(async (file) => {
      for (const lost of await file.crashes.begin(ports.clock.wall(), cursor)) this.#logLoss(lost);
    });
    const load = async (file: OutputFile): Promise<void> => {
      await file.load();
      await this.#tidy(file);
    };
    this.#loading = this.#change(load).then(() => {
      this.#loading = undefined;
      return this.#afterWrite();
    });
  }

  figures(): OutputFigures {
    return { logBytes: this.#ports.output?.bytes ?? 0, unexportedLines: this.#export?.droppedLines ?? 0 };
  }

  add(line: LogLine): void {
    const record = this.#logs.add(line);
    if (this.#export !== undefined) {
      const source = this.#logs.sourceOf(line.sandbox);
      this.#export.add(source, { function: source.name, traceparent: line.traceparent, ...record });
    }
    if (this.#writes === 0 && this.#logs.size >= this.#urgentSize && !this.#isClosed) void this.#write();
    else this.#soon();
  }

  /**
   * Assigns the lines of a sandbox to the function that a deployment has now created or updated. The sandbox
   * ran before that: as the trial that tests the new code, or for the deployment's release command.
   */
  adopt(sandbox: SandboxId, uid: FunctionUid): void {
    this.#logs.belongsTo(sandbox, { ...this.#logs.sourceOf(sandbox), uid });
    this.#soon();
  }

  /**
   * Schedules a write, which also updates the file's list of running sandboxes, from which the next start
   * learns what a crash has ended. Call this when a sandbox may have started or ended.
   */
  onSandboxes(): void {
    this.#soon();
  }

  /** Adds a last line to the log of a sandbox that ended when this worker's previous process crashed. */
  #logLoss({ sandbox, ...source }: OpenSandbox): void {
    this.#logs.belongsTo(sandbox, source);
    this.add({ sandbox, text: ENDED_WITH_WORKER, stream: 'stderr', wallMs: this.#ports.clock.wall() });
    this.#logs.end(sandbox);
  }

  #soon(): void {
    if (this.#ports.output === undefined || this.#isClosed) return;
    this.#timer ??= this.#ports.clock.after(EVERY_MS, () => {
      this.#timer = undefined;
      if (this.#writes === 0) void this.#write();
    });
  }

  /**
   * Returns one page of matching lines. If the query asks for it, the function's lines are purged first.
   * @throws an error of the system if a purge fails
   */
  async query(query: LogQuery): Promise<LogReply> {
    const { clock, output } = this.#ports;
    const endMs = clock.now() + SEARCH_MS;
    if (query.purge === true) await this.#purge(query.uid);
    if (this.#loading !== undefined) await within(clock, SEARCH_MS, this.#loading);
    const search = new LogSearch(query);
    if (this.#loading !== undefined) {
      // The file is still loading, so the reply has no lines and shows that the search has not advanced. The
      // leader, which merges the replies of all workers, then withholds the lines of the others.
      const reachedMs = query.before === undefined ? 0 : clock.wall();
      const cursor = query.before ?? query.after;
      return { ...search.reply(), cursor, more: true, reachedMs, end: this.#logs.cursor };
    }
    // There must be no `await` between these two calls, or a line could pass from the buffer to the file
    // unseen.
    this.#logs.search(search);
    await output?.search(search, () => clock.now() >= endMs);
    return search.reply();
  }

  /** Resolves when the lines so far are written and exported, or cannot be. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#idleTimer?.cancel();
    void this.#write();
    const close = async (file: OutputFile): Promise<void> => {
      await file.close();
      if (this.#logs.unsaved().length === 0) await file.crashes.end();
    };
    await Promise.all([this.#change(close), this.#export?.close()]);
  }

  /**
   * Deletes old lines. A host may start with a wrong clock, so none expires before the cluster's time is
   * known.
   */
  #tidy(file: OutputFile): Promise<void> {
    const { clock, clusterTime } = this.#ports;
    return file.tidy(clusterTime?.isPending === true ? 0 : clock.wall());
  }

  async #write(): Promise<void> {
    this.#urgentSize = Number.POSITIVE_INFINITY;
    if (this.#ports.output === undefined) return;
    this.#writes++;
    await this.#change(async (file) => {
      for (const dropped of this.#logs.takeDropped())
        for (const entry of dropped.discarded) file.addDiscarded(dropped, entry);
      await file.crashes.list(this.#logs.openSandboxes());
      try {
        const wallMs = this.#ports.clock.wall();
        await this.#saveAll(file);
        await file.crashes.savedUntil(wallMs);
      } finally {
        await this.#tidy(file);
      }
      if (this.#isFailing) this.#ports.logger.info({}, 'sandbox output is stored again');
      this.#isFailing = false;
    });
    this.#writes--;
    this.#afterWrite();
  }

  /**
   * Saves the unsaved lines in batches of up to about `file.batchBytes`, one for each function in turn. The
   * number of rounds is set by the buffer's size at the start, so that new lines cannot prolong the write for
   * ever.
   */
  async #saveAll(file: OutputFile): Promise<void> {
    for (let turns = Math.ceil(this.#logs.size / file.batchBytes); turns > 0; turns--) {
      const failures: unknown[] = [];
      for (const owner of this.#logs.unsaved())
        await this.#save(file, owner).catch((error: unknown) => failures.push(error));
      if (failures.length > 0) throw failures[0];
    }
  }

  async #save(file: OutputFile, owner: LogOwner): Promise<void> {
    const batch = this.#logs.beginSaving(owner, file.batchBytes);
    let isSaved = false;
    try {
      if (batch.lines.length > 0) await file.append(batch);
      isSaved = true;
    } finally {
      this.#logs.endSaving(isSaved);
    }
  }

  /** Plans the next write: by the buffer's size, soon if lines are unsaved, and otherwise after `IDLE_MS`. */
  #afterWrite(): void {
    if (this.#isClosed) return;
    const hasLines = this.#logs.unsaved().length > 0;
    if (!this.#isFailing) this.#urgentSize = URGENT_SIZE + (hasLines ? 0 : this.#logs.size);
    if (hasLines) this.#soon();
    this.#idleTimer?.cancel();
    this.#idleTimer = this.#ports.clock.after(IDLE_MS, () => void this.#write());
  }

  /** Deletes a function's lines from the buffer and the file. Unlike `#change`, it rejects if that fails. */
  #purge(uid: FunctionUid): Promise<void> {
    const { output } = this.#ports;
    const purged = this.#changes.then(async () => {
      const batch = this.#logs.purge(uid);
      if (batch !== undefined) output?.addDiscarded(batch, discardedOf(batch, 'purged'));
      await output?.purge(uid);
      return undefined;
    });
    this.#changes = purged.catch(() => undefined);
    return purged;
  }

  /**
   * Runs `work` after the earlier changes of the file. It never rejects, and logs only the first failure of a
   * series.
   */
  #change(work: (file: OutputFile) => Promise<void>): Promise<void> {
    const { output, logger } = this.#ports;
    return (this.#changes = this.#changes
      .then(() => output && work(output))
      .catch((error: unknown) => {
        if (!this.#isFailing) logger.warn({ error: explain(error) }, 'cannot store sandbox output');
        this.#isFailing = true;
      }));
  }
}
