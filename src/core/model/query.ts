/** Queries that any replica may send to a worker. The worker answers from memory. */
import type { FunctionUid, SandboxId } from '../../lib/ids.ts';

export interface LogQuery {
  /** 0: any function. */
  readonly uid: FunctionUid;
  /** Empty: any sandbox. */
  readonly sandbox: SandboxId | '';
  /** Return lines after this cursor; 0 starts with the oldest line kept. */
  readonly after: number;
  readonly limit: number;
  readonly filter?: LogFilter | undefined;
}

/** Empty texts and 0 do not filter. */
export interface LogFilter {
  readonly callId: string;
  /** With a call id: lines that have none match within these. */
  readonly windows: readonly LogWindow[];
  readonly sinceMs: number;
  readonly contains: string;
}

export interface LogWindow {
  readonly sandbox: string;
  readonly fromMs: number;
  readonly toMs: number;
}

export interface LogRecord {
  readonly cursor: number;
  readonly sandbox: SandboxId;
  readonly uid: FunctionUid;
  readonly wallMs: number;
  readonly stream: 'stdout' | 'stderr';
  readonly text: string;
  /** The request during which a JavaScript function wrote it. */
  readonly callId?: string | undefined;
}

export interface LogReply {
  readonly lines: readonly LogRecord[];
  /** Pass as `after` to continue. */
  readonly cursor: number;
  /** Lines between `after` and the first line here that the bounded buffer has already dropped. */
  readonly dropped: number;
  /** More lines are available now. */
  readonly more: boolean;
}
