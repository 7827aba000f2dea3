/**
 * Continues a caller's trace from its headers `traceparent` and `tracestate`, or begins a new one, and writes
 * the header for the next hop. observed-request.ts calls it if tracing is on. Otherwise the trace headers
 * pass unchanged.
 */
import { parseTraceparent, traceparentOf, type RequestTrace } from '../../core/requests/trace-context.ts';
import type { HeaderList } from '../../ports/http-front.ts';
import type { Tracer } from '../../ports/tracer.ts';
import { headerOf } from '../http/headers.ts';

export function beginTrace(headers: HeaderList, tracer: Tracer): RequestTrace {
  const text = headerOf(headers, 'traceparent');
  const parent = text === undefined ? undefined : parseTraceparent(text);
  const traceId = parent?.traceId ?? tracer.newTraceId();
  const isSampled = tracer.isSampled(traceId, parent);
  // An unsampled span is not exported, so it must not become a parent. The caller's span id is passed on
  // instead, if there is one.
  const spanId = isSampled || parent === undefined ? tracer.newSpanId() : parent.spanId;
  const states = parent === undefined ? [] : headers.filter(([name]) => name === 'tracestate');
  const state = states.map(([, value]) => value).join() || undefined;
  return { traceId, spanId, isSampled, state, parentId: parent?.spanId };
}

/**
 * Returns the headers with this trace's `traceparent`. A `tracestate` that came without a valid `traceparent`
 * is removed.
 */
export function withTraceparent(headers: HeaderList, trace: RequestTrace): [string, string][] {
  const out: [string, string][] = [];
  for (const field of headers)
    if (field[0] !== 'traceparent' && (field[0] !== 'tracestate' || trace.parentId !== undefined))
      out.push(field as [string, string]);
  out.push(['traceparent', traceparentOf(trace)]);
  return out;
}
