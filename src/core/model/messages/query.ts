/**
 * The queries for the logs of sandboxes, and their replies. Workers store these logs (adapters/output-file),
 * and any replica may query them for the API. A cursor is the position of a line in one worker's logs.
 */
import type { FunctionUid, SandboxId } from '../../../lib/ids.ts';

export interface LogQuery {
  /** The function whose lines are wanted, or 0 for any. */
  readonly uid: FunctionUid;
  /** The sandbox whose lines are wanted, or empty for any. */
  readonly sandbox: SandboxId | '';
  /** The reply has lines after this cursor. With 0 it starts at the oldest stored line. */
  readonly after: number;
  /**
   * If this is set, the reply has lines before this cursor instead, newest first. With 0 it starts at the
   * newest line.
   */
  readonly before?: number | undefined;
  readonly limit: number;
  /** Only functions whose names begin with this are searched. Other functions affect no part of the reply. */
  readonly prefix?: string | undefined;
  readonly filter?: LogFilter | undefined;
  /** Whether to delete the function's lines first. */
  readonly purge?: boolean | undefined;
}

/** Empty texts, empty lists and 0 do not filter. */
export interface LogFilter {
  readonly callId: string;
  /**
   * With `callId`, a line without a call id also matches if its sandbox wrote it within one of these periods.
   */
  readonly windows: readonly LogWindow[];
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly revision: number;
  readonly contains: string;
  readonly containsAny: readonly string[];
  /**
   * A text in lower case, which must occur in the line's call id, or in its text without escape sequences.
   */
  readonly search?: string | undefined;
}

export const NO_FILTER: LogFilter = {
  callId: '',
  windows: [],
  sinceMs: 0,
  untilMs: 0,
  revision: 0,
  contains: '',
  containsAny: [],
};

export interface LogWindow {
  readonly sandbox: string;
  readonly fromMs: number;
  readonly toMs: number;
}

export interface LogRecord {
  readonly cursor: number;
  readonly sandbox: SandboxId;
  readonly uid: FunctionUid;
  /** The revision's number. It is absent if an earlier release has stored the line. */
  readonly revision?: number | undefined;
  readonly wallMs: number;
  readonly stream: 'stdout' | 'stderr';
  readonly text: string;
  /** The request during which a JavaScript function wrote the line. */
  readonly callId?: string | undefined;
}

/**
 * The function whose sandbox wrote a line. The uid is 0 for a sandbox that tests a new function before it
 * exists.
 */
export interface LogOwner {
  readonly uid: FunctionUid;
  readonly name: string;
}

/**
 * The reasons why lines are gone. `size` and `age` are the worker's limits. With `disk`, the lines could not
 * be written in time, or cannot be read. With `crash`, the worker ended before it had saved them.
 */
export const DISCARD_REASONS = ['size', 'age', 'disk', 'purged', 'crash'] as const;
export type DiscardReason = (typeof DISCARD_REASONS)[number];

/** Lines of one function that a worker no longer has. Other lines of that period may remain. */
export interface DiscardedLines {
  /** The function, or 0 if the lines are of several. */
  readonly uid: FunctionUid;
  readonly reason: DiscardReason;
  /** The number of lines. After a crash it may be unknown, and is then 0. */
  readonly lines: number;
  readonly fromMs: number;
  readonly toMs: number;
  /** The cursor of the last of these lines. */
  readonly cursor: number;
}

export interface LogReply {
  readonly lines: readonly LogRecord[];
  /** To continue, pass this as `after`, or as `before`. */
  readonly cursor: number;
  /** The number of lines that `discarded` describes. */
  readonly dropped: number;
  readonly discarded: readonly DiscardedLines[];
  /** Whether the search is incomplete. A page may then have no lines. */
  readonly more: boolean;
  /** With `more`, the time at which the search continues. */
  readonly reachedMs?: number | undefined;
  /** The cursor of the newest line. */
  readonly end?: number | undefined;
}
