/**
 * Builds the tracing spans of an ended request, for request-log.ts in the data plane. There is one span for
 * the request, and below it one for each of the stages that its record has too (stages.ts). Attributes follow
 * OpenTelemetry's conventions for HTTP.
 */
import { isServerError, type EndedRequest, type Stage } from './ended-request.ts';
import type { RequestRecord } from './record.ts';
import { requestStages } from './stages.ts';
import type { RequestTrace } from './trace-context.ts';

export interface Span {
  readonly traceId: string;
  readonly spanId: string;
  readonly parentId: string | undefined;
  readonly traceState?: string | undefined;
  readonly name: string;
  readonly kind: 'server' | 'client' | 'consumer' | 'internal';
  /** The start and the end are wall-clock times. */
  readonly startMs: number;
  readonly endMs: number;
  readonly attributes: Readonly<Record<string, string | number | boolean | undefined>>;
  /** The error, or undefined if the span has succeeded. */
  readonly error: string | undefined;
}

/** The address that the caller used, and that the function receives. */
export interface Origin {
  readonly proto: string;
  readonly host: string;
  readonly port: string;
}

interface Ids {
  newSpanId(): string;
}

/**
 * The methods that may appear in a span's name. Callers choose the method, and the names of spans must be
 * few.
 */
const METHODS: ReadonlySet<string> = new Set([
  'GET',
  'HEAD',
  'POST',
  'PUT',
  'PATCH',
  'DELETE',
  'OPTIONS',
  'TRACE',
]);

/** Returns the request's span, followed by those of its stages. */
export function spansOf(
  ended: EndedRequest,
  trace: RequestTrace,
  record: RequestRecord,
  origin: Origin,
  ids: Ids,
): Span[] {
  const root = requestSpan(ended, trace, record, origin);
  const spans = [root];
  const add = (name: string, startMs: number, endMs: number, more: Partial<Span>): Span => {
    const { traceId, traceState, spanId: parentId } = root;
    const plain = { kind: 'internal', attributes: {}, error: undefined } as const;
    const span = {
      traceId,
      traceState,
      parentId,
      name,
      startMs,
      endMs,
      ...plain,
      ...more,
      spanId: more.spanId ?? ids.newSpanId(),
    };
    spans.push(span);
    return span;
  };
  // An attempt of an asynchronous call also gets a span for its wait in the queue of calls.
  if (ended.dueMs !== undefined && ended.dueMs < root.startMs)
    add('backlog', ended.dueMs, root.startMs, { parentId: trace.parentId ?? root.spanId });
  const stages = requestStages(ended);
  const last = stages.findLast(({ name }) => name === 'function');
  const attemptAttributes = ({ sandbox, failure }: Stage, isLast: boolean): Span['attributes'] => ({
    ...httpAttributes(record, origin),
    'url.full': `${origin.proto}://${origin.host}${record.path}`,
    'http.response.status_code':
      isLast && failure === undefined && ended.reason === undefined ? record.status : undefined,
    'error.type': failure === undefined ? (isLast ? root.attributes['error.type'] : undefined) : '_OTHER',
    'faas.instance': sandbox,
  });
  let atMs = root.startMs;
  let coldStart: Span | undefined;
  for (const [at, stage] of stages.entries()) {
    const { name, durationMs, failure, spanId } = stage;
    // The stages from `placement` to `dispatch` get a common parent span.
    if (name === 'placement') coldStart = add('cold start', atMs, atMs + coldStartMs(stages.slice(at)), {});
    add(name === 'function' ? 'attempt' : name, atMs, atMs + durationMs, {
      ...(coldStart && { parentId: coldStart.spanId }),
      ...(spanId !== undefined && { spanId }),
      ...(name === 'function' && { kind: 'client', attributes: attemptAttributes(stage, stage === last) }),
      error: failure ?? (stage === last ? root.error : undefined),
    });
    if (name === 'dispatch') coldStart = undefined;
    atMs += durationMs;
  }
  return spans;
}

function coldStartMs(stages: readonly Stage[]): number {
  const end = stages.findIndex(({ name }) => name === 'dispatch');
  return stages.slice(0, end + 1).reduce((sum, { durationMs }) => sum + durationMs, 0);
}

function httpAttributes({ method }: RequestRecord, { host, port }: Origin): Span['attributes'] {
  return {
    'http.request.method': METHODS.has(method) ? method : '_OTHER',
    'server.address': host.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1'),
    'server.port': Number(port),
  };
}

function requestSpan(ended: EndedRequest, trace: RequestTrace, record: RequestRecord, origin: Origin): Span {
  const method = METHODS.has(record.method) ? record.method : undefined;
  const error = isServerError(ended) ? record.reason || `${record.grpcStatus ?? record.status}` : undefined;
  return {
    traceId: record.traceId,
    spanId: trace.spanId,
    parentId: trace.parentId,
    traceState: trace.state,
    name: `${ended.kind === 'attempt' ? 'process' : (method ?? 'HTTP')} ${record.function}`.trimEnd(),
    kind: ended.kind === 'attempt' ? 'consumer' : 'server',
    startMs: record.wallMs,
    endMs: record.wallMs + record.durationMs,
    attributes: {
      ...httpAttributes(record, origin),
      'url.scheme': origin.proto,
      'http.response.status_code': record.status,
      'rpc.grpc.status_code': record.grpcStatus,
      'url.path': record.path,
      'error.type': error,
      'faas.name': record.function || undefined,
      'faas.version': record.revision === 0 ? undefined : `${record.revision}`,
      'faas.coldstart': record.cold,
      'baton.call_id': record.callId,
      'baton.kind': record.kind,
      'baton.reason': record.reason || undefined,
      'baton.retries': record.retries,
    },
    error: error && (record.message || error),
  };
}
