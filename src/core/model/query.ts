/** Queries for the output of sandboxes, which any replica may send to a worker. */
import type { FunctionUid, SandboxId } from '../../lib/ids.ts';

export interface LogQuery {
  /** 0: any function. */
  readonly uid: FunctionUid;
  /** Empty: any sandbox. */
  readonly sandbox: SandboxId | '';
  /** Return lines after this cursor; 0 starts with the oldest line kept. */
  readonly after: number;
  /** Set: return lines before this cursor instead, newest first; 0 starts with the newest line. */
  readonly before?: number | undefined;
  readonly limit: number;
  /** Only functions whose names begin with this. Other functions affect no part of the reply. */
  readonly prefix?: string | undefined;
  readonly filter?: LogFilter | undefined;
  /** Delete the function's lines first. */
  readonly purge?: boolean | undefined;
}

/** Empty texts, empty lists and 0 do not filter. */
export interface LogFilter {
  readonly callId: string;
  /** With a call id: lines that have none match within these. */
  readonly windows: readonly LogWindow[];
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly revision: number;
  readonly contains: string;
  readonly containsAny: readonly string[];
  /** In lower case. It occurs in the line's call id, or in its text without escape sequences. */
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
  /** Its number. Undefined: an earlier release has stored the line. */
  readonly revision?: number | undefined;
  readonly wallMs: number;
  readonly stream: 'stdout' | 'stderr';
  readonly text: string;
  /** The request during which a JavaScript function wrote it. */
  readonly callId?: string | undefined;
}

/** The function whose sandbox wrote a line. The trial of a new function has the uid 0. */
export interface LogOwner {
  readonly uid: FunctionUid;
  readonly name: string;
}

/** `size` and `age` are the worker's limits. `disk`: the lines could not be written in time, or cannot be read. `crash`: the worker ended before it had saved them. */
export const DISCARD_REASONS = ['size', 'age', 'disk', 'purged', 'crash'] as const;
export type DiscardReason = (typeof DISCARD_REASONS)[number];

/** Lines of one function that a worker no longer has. Other lines of that period may remain. */
export interface DiscardedLines {
  /** 0: of several functions. */
  readonly uid: FunctionUid;
  readonly reason: DiscardReason;
  /** 0: unknown, after a crash. */
  readonly lines: number;
  readonly fromMs: number;
  readonly toMs: number;
  /** Of the last one. */
  readonly cursor: number;
}

export interface LogReply {
  readonly lines: readonly LogRecord[];
  /** Pass as `after`, or as `before`, to continue. */
  readonly cursor: number;
  /** The sum of the lines in `discarded`. */
  readonly dropped: number;
  readonly discarded: readonly DiscardedLines[];
  /** The search is not complete. A page may then have no lines. */
  readonly more: boolean;
  /** With `more`: the time at which the search continues. */
  readonly reachedMs?: number | undefined;
  /** The cursor of the newest line. */
  readonly end?: number | undefined;
}
