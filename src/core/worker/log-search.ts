/**
 * Collects one page of a log query on a worker. A cursor is the number of a line among all of the worker's
 * lines. Each function's lines are stored apart, in runs in memory (log-buffer.ts) and on disk
 * (adapters/output-file), so the cursors of different runs overlap. Those stores add their runs to a
 * `LogSearch`, which merges them.
 *
 *   LP1  A page has every matching line from the query's cursor to the reply's, each once, in the order of
 *        the cursors.
 *   LP2  A function that the query does not select affects no part of the reply.
 */
import { functionUid } from '../../lib/ids.ts';
import { NO_FILTER } from '../model/messages/query.ts';
import type {
  DiscardedLines,
  LogFilter,
  LogOwner,
  LogQuery,
  LogRecord,
  LogReply,
} from '../model/messages/query.ts';
import { reaches } from '../model/cluster/token.ts';
import { matchesFilter, overlapsFilter } from '../requests/call-logs.ts';
import { withDiscarded } from './discarded.ts';
import { sizeOfLine } from './line-queues.ts';

/** The most characters in one reply, so that it fits a message in any encoding. */
const REPLY_CHARACTERS = 120_000;
/** A reply lists this many entries about discarded lines. Further ones are summed up by reason. */
const LISTED_DISCARDS = 8;

/** Lines of one function, by their first and last cursor and their earliest and latest time. */
export interface LineRange {
  readonly first: number;
  readonly last: number;
  readonly fromMs: number;
  readonly toMs: number;
}

/** Lines in the order of their cursors. A line is decoded only if the search needs it. */
export interface LineRun {
  readonly length: number;
  cursorAt(index: number): number;
  /** Returns the line, or undefined if it is damaged. */
  lineAt(index: number): LogRecord | undefined;
}

export class LogSearch {
  readonly query: LogQuery;
  readonly filter: LogFilter;
  /** A position is a cursor times this, so positions rise in the direction of the search. */
  readonly #sign: 1 | -1;
  /** The page covers the positions above `#start`, up to `#stop`. */
  readonly #start: number;
  #stop = Number.POSITIVE_INFINITY;
  #reachedMs: number | undefined;
  #end = 0;
  #found: LogRecord[] = [];
  #discarded: DiscardedLines[] = [];

  constructor(query: LogQuery) {
    const { after, before, filter = NO_FILTER } = query;
    this.query = query;
    this.filter = filter;
    this.#sign = before === undefined ? 1 : -1;
    this.#start = before === undefined ? after : -(before || Number.MAX_SAFE_INTEGER);
  }

  /** Whether the query covers this function. Other functions affect no part of the reply (LP2). */
  selects({ uid, name }: LogOwner): boolean {
    const { uid: wanted, prefix = '' } = this.query;
    return (wanted === 0 || uid === wanted) && reaches({ prefix }, name);
  }

  /**
   * Notes the cursor of a function's newest line. Call this for every selected function before the search
   * first waits for the disk. Lines that are written later belong to the next page.
   */
  endsAt(cursor: number): void {
    this.#end = Math.max(this.#end, cursor);
  }

  addDiscarded(discarded: DiscardedLines): void {
    const { cursor, lines } = discarded;
    const { after } = this.query;
    this.endsAt(cursor);
    if (cursor > after && overlapsFilter(discarded, this.filter))
      this.#discarded = withDiscarded(this.#discarded, {
        ...discarded,
        lines: Math.min(lines, cursor - after),
      });
  }

  /** Returns the ranges that may have lines of this page, in the order in which to search them. */
  ordered<Range extends LineRange>(ranges: readonly Range[]): Range[] {
    return ranges
      .filter((range) => this.#exitOf(range) > this.#start && overlapsFilter(range, this.filter))
      .sort((a, b) => this.#entryOf(a) - this.#entryOf(b));
  }

  /**
   * Whether the range must still be searched for this page.
   * @param isLate whether the search has used up its time. The page then ends before this range, unless the
   * next page would then begin where this one did
   */
  continuesWith(range: LineRange, isLate: boolean): boolean {
    const entry = this.#entryOf(range);
    if (isLate && entry - 1 > this.#start)
      this.#stopBefore(entry, this.#sign === 1 ? range.fromMs : range.toMs);
    return entry <= this.#stop;
  }

  addLines(lines: readonly LogRecord[]): void {
    this.endsAt(lines.at(-1)?.cursor ?? 0);
    this.addRun({
      length: lines.length,
      cursorAt: (at) => lines[at]?.cursor ?? 0,
      lineAt: (at) => lines[at],
    });
  }

  addRun(run: LineRun): void {
    const { sandbox, limit } = this.query;
    const indexOf = (step: number): number => (this.#sign === 1 ? step : run.length - 1 - step);
    const positionOf = (step: number): number => this.#sign * run.cursorAt(indexOf(step));
    let step = 0;
    for (let high = run.length; step < high;) {
      const middle = (step + high) >>> 1;
      if (positionOf(middle) > this.#start) high = middle;
      else step = middle + 1;
    }
    let [count, size] = [0, 0];
    // One line more than fits shows that there are more.
    for (let isFull = false; step < run.length && !isFull; step++) {
      const line = run.lineAt(indexOf(step));
      if (line === undefined || line.cursor > this.#end) continue;
      if (this.#sign * line.cursor > this.#stop) break;
      if ((sandbox !== '' && line.sandbox !== sandbox) || !matchesFilter(line.sandbox, line, this.filter))
        continue;
      this.#found.push(line);
      size += sizeOfLine(line);
      isFull = ++count > limit || size > REPLY_CHARACTERS;
    }
    if (count > 0) this.#trim();
  }

  reply(): LogReply {
    const more = this.#stop < Number.POSITIVE_INFINITY;
    const end = Math.max(this.#end, this.query.after);
    const largest = this.#discarded.toSorted((a, b) => b.lines - a.lines);
    let others: DiscardedLines[] = [];
    for (const entry of largest.splice(LISTED_DISCARDS))
      others = withDiscarded(others, { ...entry, uid: functionUid(0) });
    return {
      lines: this.#found.filter(({ cursor }) => this.#sign * cursor <= this.#stop),
      // The cursor also passes the lines that the filter has rejected. No line is before 1.
      cursor: more ? this.#sign * this.#stop : this.#sign === 1 ? end : 1,
      dropped: this.#discarded.reduce((sum, { lines }) => sum + lines, 0),
      discarded: [...largest, ...others],
      more,
      reachedMs: this.#reachedMs,
      end,
    };
  }

  /**
   * Sorts the found lines, and cuts them to one page. It drops duplicates, because a line that is being
   * written may be both in memory and on disk.
   */
  #trim(): void {
    const found = this.#found
      .sort((a, b) => this.#sign * (a.cursor - b.cursor))
      .filter((line, at, all) => line.cursor !== all[at - 1]?.cursor);
    let size = 0;
    const excess = found.findIndex(
      (line, at) => (size += sizeOfLine(line)) > REPLY_CHARACTERS || at >= this.query.limit,
    );
    const [next] = excess === -1 ? [] : found.splice(excess);
    if (next !== undefined) this.#stopBefore(this.#sign * next.cursor, next.wallMs);
    this.#found = found;
  }

  #stopBefore(position: number, wallMs: number): void {
    if (position > this.#stop) return;
    this.#stop = position - 1;
    this.#reachedMs = wallMs;
  }

  /**
   * Returns the position at which the search enters the range. `#exitOf` returns that at which it leaves it.
   */
  #entryOf({ first, last }: LineRange): number {
    return this.#sign === 1 ? first : -last;
  }

  #exitOf({ first, last }: LineRange): number {
    return this.#sign === 1 ? last : -first;
  }
}
