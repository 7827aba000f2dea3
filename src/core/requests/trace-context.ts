/**
 * Parses and writes the header `traceparent` of W3C Trace Context
 * (https://www.w3.org/TR/trace-context/#traceparent-header), by which a request continues its caller's trace.
 */

export interface TraceParent {
  readonly traceId: string;
  readonly spanId: string;
  readonly isSampled: boolean;
}

/** The span of a request in this data plane. */
export interface RequestTrace extends TraceParent {
  /** The caller's span, or undefined if the trace begins here. */
  readonly parentId: string | undefined;
  /** The caller's `tracestate`. */
  readonly state?: string | undefined;
}

const TRACEPARENT = /^(?!ff)([\da-f]{2})-(?!0{32})([\da-f]{32})-(?!0{16})([\da-f]{16})-([\da-f]{2})(-.*)?$/;

/** Returns undefined for an invalid header. A later version of the format may append fields. */
export function parseTraceparent(text: string): TraceParent | undefined {
  const [, version, traceId, spanId, flags = '', rest] = TRACEPARENT.exec(text) ?? [];
  if (traceId === undefined || spanId === undefined || (version === '00' && rest !== undefined))
    return undefined;
  return { traceId, spanId, isSampled: (Number.parseInt(flags, 16) & 1) === 1 };
}

export function traceparentOf({ traceId, spanId, isSampled }: TraceParent): string {
  return `00-${traceId}-${spanId}-${isSampled ? '01' : '00'}`;
}

export function traceHeadersOf<Field extends readonly [string, string]>(headers: readonly Field[]): Field[] {
  return headers.filter(([name]) => name === 'traceparent' || name === 'tracestate');
}
