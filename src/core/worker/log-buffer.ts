/**
 * A worker's buffer for the output of sandboxes that is not on disk yet. output-keeper.ts saves it from here.
 * Each line gets a cursor, a number that rises across the whole worker, so that a reader can follow any
 * selection of functions with one cursor. A new function has no uid during its trial (its first sandbox) and
 * its release command. Their lines stay here, under the uid 0, until they are adopted.
 */
import { functionUid, type FunctionUid, type SandboxId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { shortened } from '../../lib/text.ts';
import type { DiscardedLines, LogOwner, LogRecord } from '../model/messages/query.ts';
import { discardedOf, withDiscarded } from './discarded.ts';
import { LineQueues, type LineBatch } from './line-queues.ts';
import type { LogSearch } from './log-search.ts';

/**
 * This many ended sandboxes are remembered, because the last lines of a sandbox may follow the report of its
 * end.
 */
const REMEMBERED_ENDS = 256;
/** The uid under which the lines of functions without a uid are stored. */
const TRIALS = functionUid(0);

export interface LogSource extends LogOwner {
  readonly revision: number | undefined;
}

export interface OpenSandbox extends LogSource {
  readonly sandbox: SandboxId;
}

const UNKNOWN: LogSource = { uid: TRIALS, name: '', revision: undefined };

export type NewLine = Pick<LogRecord, 'sandbox' | 'stream' | 'text' | 'wallMs' | 'callId'>;

/** Lines of one function that did not fit the buffer. */
export interface DroppedLines extends LogOwner {
  readonly discarded: readonly DiscardedLines[];
}

export class LogBuffer {
  readonly #sources = new Map<SandboxId, LogSource>();
  /** The sandboxes that have ended, in that order. */
  readonly #ended = new Set<SandboxId>();
  /** The sandboxes with lines in the queue of the uid 0. */
  readonly #unowned = new Set<SandboxId>();
  readonly #dropped = new Map<FunctionUid, DroppedLines>();
  readonly #queues: LineQueues<LogRecord>;
  #saving: LineBatch | undefined;
  #cursor: number;

  /**
   * @param cursor a number above every cursor of the worker's earlier runs, so that readers who follow the
   * log continue with this run
   */
  constructor(cursor = 0, maxSize: number = limits.logBufferBytes) {
    this.#cursor = cursor;
    this.#queues = new LineQueues(maxSize, (batch) => {
      const { uid, name } = batch;
      const discarded = withDiscarded(this.#dropped.get(uid)?.discarded ?? [], discardedOf(batch, 'disk'));
      this.#dropped.set(uid, { uid, name, discarded });
    });
  }

  get size(): number {
    return this.#queues.size;
  }

  /** The cursor of the newest line. No line has a higher one. */
  get cursor(): number {
    return this.#cursor;
  }

  sourceOf(sandbox: SandboxId): LogSource {
    return this.#sources.get(sandbox) ?? UNKNOWN;
  }

  /** Whether the sandbox belongs to a function, and has not ended. */
  isOpen(sandbox: SandboxId): boolean {
    return this.#sources.has(sandbox) && !this.#ended.has(sandbox);
  }

  /** Returns the sandboxes that have not ended, and whose lines are saved. */
  openSandboxes(): OpenSandbox[] {
    return [...this.#sources]
      .filter(([sandbox, { uid }]) => uid !== TRIALS && !this.#ended.has(sandbox))
      .map(([sandbox, source]) => ({ sandbox, ...source }));
  }

  /**
   * Assigns a sandbox to its function. Lines that it wrote before get new cursors, because readers may have
   * passed the old ones.
   */
  belongsTo(sandbox: SandboxId, source: LogSource): void {
    this.#sources.set(sandbox, source);
    if (source.uid === TRIALS || !this.#unowned.delete(sandbox)) return;
    const lines = this.#queues.take(TRIALS, Number.POSITIVE_INFINITY);
    const others = lines.filter((line) => line.sandbox !== sandbox);
    if (others.length > 0) this.#queues.putBack({ ...UNKNOWN, lines: others });
    for (const line of lines) if (line.sandbox === sandbox) this.add(line);
  }

  add({ sandbox, stream, text, wallMs, callId }: NewLine): LogRecord {
    const source = this.sourceOf(sandbox);
    const { uid, revision } = source;
    const line = {
      cursor: ++this.#cursor,
      sandbox,
      uid,
      revision,
      wallMs,
      stream,
      text: shortened(text, limits.logLineBytes),
      callId,
    };
    if (uid === TRIALS) this.#unowned.add(sandbox);
    this.#queues.add(uid === TRIALS ? UNKNOWN : source, line);
    return line;
  }

  /** Call this when a sandbox has ended. */
  end(sandbox: SandboxId): void {
    this.#ended.add(sandbox);
    if (this.#ended.size <= REMEMBERED_ENDS) return;
    const [oldest = sandbox] = this.#ended;
    this.#ended.delete(oldest);
    this.#sources.delete(oldest);
    this.#unowned.delete(oldest);
  }

  /** Returns the functions with lines to save. */
  unsaved(): LogOwner[] {
    return this.#queues.all().filter(({ uid }) => uid !== TRIALS);
  }

  /** Takes a function's oldest lines for a write. Searches still find them until {@link endSaving}. */
  beginSaving({ uid, name }: LogOwner, size: number): LineBatch {
    return (this.#saving = { uid, name, lines: this.#queues.take(uid, size) });
  }

  endSaving(isSaved: boolean): void {
    if (!isSaved && this.#saving !== undefined) this.#queues.putBack(this.#saving);
    this.#saving = undefined;
  }

  /** Takes the records of the lines that did not fit the buffer, except those of the uid 0. */
  takeDropped(): DroppedLines[] {
    const dropped = [...this.#dropped.values()].filter(({ uid }) => uid !== TRIALS);
    for (const { uid } of dropped) this.#dropped.delete(uid);
    return dropped;
  }

  /** Removes and returns the function's lines, if it has any. */
  purge(uid: FunctionUid): LineBatch | undefined {
    const owner = this.unsaved().find((one) => one.uid === uid);
    return owner && { uid, name: owner.name, lines: this.#queues.take(uid, Number.POSITIVE_INFINITY) };
  }

  /** Adds the buffer's lines, and the records of its dropped ones, to a search. */
  search(search: LogSearch): void {
    for (const dropped of this.#dropped.values())
      if (search.selects(dropped)) for (const entry of dropped.discarded) search.addDiscarded(entry);
    for (const batch of [...(this.#saving === undefined ? [] : [this.#saving]), ...this.#queues.all()])
      if (search.selects(batch)) search.addLines(batch.lines);
  }
}
