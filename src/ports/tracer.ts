/** Samples and exports traces. */
import type { Span } from '../core/requests/spans.ts';
import type { TraceParent } from '../core/requests/trace-context.ts';

export interface Tracer {
  newTraceId(): string;
  newSpanId(): string;
  /** @param parent undefined: the trace begins here */
  isSampled(traceId: string, parent: TraceParent | undefined): boolean;
  /** Returns at once. Spans are dropped while the export queue is full. */
  export(spans: readonly Span[]): void;
  /** Sends the queued spans, within a bounded time. */
  close(): Promise<void>;
}
