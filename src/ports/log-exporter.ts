/** Sends the output of sandboxes to a collector. */
import type { LogRecord } from '../core/model/messages/query.ts';

export interface ExportedLine extends LogRecord {
  readonly function: string;
  /** The header of the request during which it was written. */
  readonly traceparent: string | undefined;
}

/** The part of a batch that the collector has refused, and that must not be sent again. */
export interface Rejection {
  readonly lines: number;
  readonly reason: string;
}

export interface LogExporter {
  /** Retries for a bounded time. @throws an error if the collector has not accepted the lines */
  export(lines: readonly ExportedLine[]): Promise<Rejection | undefined>;
}
