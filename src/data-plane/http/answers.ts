/**
 * The error responses that a data plane sends itself: their codes, statuses and messages. The stages of a
 * request send them with `respondError`. `X-Baton-Error` and a JSON body distinguish them from a function's
 * response. Callers of gRPC get a status and a message instead of the body.
 */
import type { Gone, HeaderList, InboundRequest } from '../../ports/http-front.ts';

/**
 * The codes that callers of functions get. `npm run docs` generates docs/reference/errors.md from their
 * comments, which are Markdown, and a test fails for a code without its meaning, `@retry` and `@remedy`.
 * Begin `@retry` with "Safe" only if the request cannot have run: the chaos runs check that.
 */
export type ErrorReason =
  /**
   * No function, revision or tag has this name, or the function is
   * [internal](../functions/access.md#calls-between-functions).
   * @retry No.
   * @remedy Check the name with `baton get functions` or `baton revisions NAME`.
   */
  | 'unknown-function'
  /**
   * No route matches, and neither the path nor the `Host` header names a function.
   * @retry No.
   * @remedy Check `baton get routes`, call `/function/NAME`, or send `Host: NAME.DOMAIN` with the data
   * plane's `domain`. If a link or a redirect led here, the application's links start at `/`, so call it by
   * its host name.
   */
  | 'no-route'
  /**
   * The request needs an unsupported feature: an asynchronous call in a cluster without a queue, `CONNECT` or
   * an unknown method, gRPC to a function without HTTP/2, an `Expect` other than `100-continue` (417), or an
   * HTTP/2 request line (505).
   * @retry No.
   * @remedy Follow the advice in the message, or remove the feature from the request. For gRPC, deploy a
   * program that is a gRPC server without TLS.
   */
  | 'unsupported'
  /**
   * A request to the data plane's `peer` port had a missing or wrong internal token.
   * @retry No.
   * @remedy Send calls to the `caller` port. Give all data planes the same `tokens.dataPlane`.
   */
  | 'unauthorized'
  /**
   * The function has `access: key` or `access: jwt`, and the request has no credential.
   * @retry No.
   * @remedy Send `Authorization: Bearer …`, or a key in `X-Api-Key`. A deployment that omits `access` keeps
   * it; to open the function, deploy with `--access public`.
   */
  | 'missing-credential'
  /**
   * The key is wrong, revoked or for another function, or the JWT is not accepted. The message names the
   * cause.
   * @retry No.
   * @remedy Check `baton key list NAME`, or get a new token for the issuer and audience in the function’s
   * `jwt`. An API token opens no function. If a new JWT counts as expired, correct the replicas' clocks.
   */
  | 'invalid-credential'
  /**
   * The JWT is valid, but lacks the scope that the function’s `jwt.claims` demands.
   * @retry No.
   * @remedy Ask the issuer for a token with a scope that `WWW-Authenticate` names. A refreshed token keeps
   *   its old scopes.
   */
  | 'insufficient-scope'
  /**
   * The data plane has never been able to fetch the key set of the function’s JWT issuer.
   * @retry Safe.
   * @remedy The message has the cause. Check `jwt.issuer` and `jwt.jwksUrl`, and that data planes can reach
   *   them.
   */
  | 'issuer-unavailable'
  /**
   * A CORS preflight or a WebSocket request came from an origin that the function does not allow.
   * @retry No.
   * @remedy Add the origin to the function’s `cors`.
   */
  | 'origin-not-allowed'
  /**
   * The function’s `rateLimit` is exceeded.
   * @retry Safe.
   * @remedy Wait for the seconds in `Retry-After`, or raise `rateLimit`. If a limit `per client` hits all
   * clients together, add their load balancer to `trustedProxies`.
   */
  | 'rate-limited'
  /**
   * The request body exceeds the function’s `maxBody`, that of an asynchronous call exceeds 1 MiB, or a chunk
   * size line with its extensions exceeds its [limit](limits.md#requests).
   * @retry No.
   * @remedy Send less, raise `maxBody`, or remove the chunk extensions.
   */
  | 'too-large'
  /**
   * The request is not valid HTTP, or its framing or its path on a routed host is ambiguous. The message
   * names the problem.
   * @retry No.
   * @remedy Fix the client, or the proxy in front of the data plane.
   */
  | 'bad-request'
  /**
   * The caller sent its headers too slowly, or paused too long in the body.
   * @retry Only if the request is idempotent. The function may have read part of the body.
   * @remedy Send the request without long pauses, or raise `callerIdleMs` on the data plane for slow bodies.
   */
  | 'request-timeout'
  /**
   * The revision's queue is full, or too many requests are waiting for the leader.
   * @retry Safe.
   * @remedy Retry with backoff. Raise the function's `max` or `concurrency`, or add workers.
   */
  | 'queue-full'
  /**
   * No sandbox became available within the function's `queueTimeoutMs`.
   * @retry Safe.
   * @remedy Run `baton describe function NAME` for the reason: failing starts, the `max` setting, a
   * [quota](../operate/users.md#quotas), full workers, or no leader.
   */
  | 'no-capacity'
  /**
   * The function has no sandbox, and cold starts across the cluster are backed up. Or the data plane has no
   * memory left to buffer a request body. Or an asynchronous call has waited for 40 s behind other large
   * calls, and was not stored.
   * @retry Safe.
   * @remedy Retry with backoff. Add workers, or set `min: 1` on functions that must not wait for a cold
   * start. Send uploads with a `Content-Length`, so that they need no buffer.
   */
  | 'overloaded'
  /**
   * The data plane does not know the name, and no leader replied to its lookup within `lookupTimeoutMs`.
   * @retry Safe.
   * @remedy Run `baton status`, and start the missing replicas or NATS servers.
   */
  | 'no-leader'
  /**
   * The data plane has no function table yet and cannot reach a leader.
   * @retry Safe.
   * @remedy Retry on another data plane. If the error persists, check this one's connection to NATS.
   */
  | 'not-synced'
  /**
   * A request was forwarded to a data plane that does not own the revision. Only data planes see this code.
   * @retry Safe.
   * @remedy None. The forwarding data plane retries automatically.
   */
  | 'not-owner'
  /**
   * The function did not send its response headers within its `timeoutMs`, not counting the wait for the
   * request body. For gRPC, the deadline of the call applies instead.
   * @retry Only if the request is idempotent.
   * @remedy Check `baton logs NAME`. Raise `timeoutMs`, or send the headers early and stream the body.
   */
  | 'function-timeout'
  /**
   * The deadline of a gRPC call expired while the call was waiting for a sandbox.
   * @retry Safe.
   * @remedy Use a longer deadline, or set `min: 1` to avoid cold starts.
   */
  | 'deadline-exceeded'
  /**
   * The sandbox exited or closed the connection before it responded. The message includes the reason if it is
   * known.
   * @retry Only if the request is idempotent.
   * @remedy Check `baton logs NAME` and `baton events --function NAME`. If it ran out of
   * [memory](../functions/scaling.md#memory), the reason names its own limit or its host.
   */
  | 'sandbox-crashed'
  /**
   * The host of the sandbox, or of the data plane that the request was forwarded to, stopped responding or
   * restarted. If it was only paused or cut off, the request may still take effect later. The message names
   * the worker or data plane.
   * If it says that the request was cut off, its sandbox had to stop for the next one, as in a rollback.
   * @retry Only if the request is idempotent.
   * @remedy Run `baton status`, and check that host and its network. New requests go to other hosts.
   */
  | 'worker-lost'
  /**
   * The function's response is not valid HTTP, or its headers exceed the [limit](limits.md#requests).
   * @retry Only if the request is idempotent.
   * @remedy Fix the problem that the message names. A program must serve HTTP without TLS on `$PORT`. Call a
   * gRPC server with a gRPC client.
   */
  | 'bad-response'
  /**
   * A caller from outside asked for an asynchronous or delayed call, and the function has `async: false`.
   * @retry No.
   * @remedy Call the function synchronously, or remove `async: false` from it.
   */
  | 'async-disabled'
  /**
   * The open asynchronous calls of the function are at their limit or share of the queue, or the queue has no
   * space. The call was not stored.
   * @retry Yes, after `Retry-After`.
   * @remedy The message names the limit. `baton calls NAME` shows why the backlog does not drain, and `baton
   * calls cancel --all NAME` empties it. Raise `async.concurrency` and `max`, or `async.maxBacklog`. For a
   * paused function, run `baton calls resume NAME`.
   */
  | 'backlog-full'
  /**
   * The queue did not respond for 12 s. A submitted call may have been stored, unless the message says that
   * it was not.
   * @retry Yes. Send an `Idempotency-Key` to avoid a second call.
   * @remedy Start a majority of the queue's NATS servers.
   */
  | 'store-unavailable'
  /**
   * An earlier call with this `Idempotency-Key` had another method, path, body or custom header.
   * @retry No.
   * @remedy Use one key per request.
   */
  | 'idempotency-key-reused'
  /**
   * No asynchronous call has this id, its result has expired, or its function was deleted.
   * @retry No.
   * @remedy Raise `async.keepResults` to read results later.
   */
  | 'unknown-call'
  /**
   * The asynchronous call has not ended, or ended without a response.
   * @retry Yes, while the call is waiting or running.
   * @remedy Add `?wait=30s`, or read the call's status.
   */
  | 'no-result'
  /**
   * The asynchronous call has ended, but the body of its response exceeded 1 MiB, or the queue was 90 % full.
   * The call keeps its state.
   * @retry No. A new call would run the function again.
   * @remedy Let the function store a large result elsewhere, and return its address. For a full queue, run
   *   `baton calls usage`.
   */
  | 'result-not-kept'
  /**
   * The asynchronous call cannot be cancelled, because it has succeeded or failed.
   * @retry No.
   * @remedy Read its result.
   */
  | 'call-ended';

/** The status codes of gRPC (its statuscodes.md). */
const DEADLINE_EXCEEDED = 4;
const PERMISSION_DENIED = 7;
const RESOURCE_EXHAUSTED = 8;
/**
 * The status that gRPC clients derive from a 404 (http-grpc-status-mapping.md). NOT_FOUND is left to
 * functions.
 */
const UNIMPLEMENTED = 12;
const INTERNAL = 13;
/** The status that marks a call as worth another try. */
const UNAVAILABLE = 14;
const UNAUTHENTICATED = 16;

interface Answer {
  readonly status: number;
  readonly grpcStatus: number;
  readonly retryAfterSeconds: number | undefined;
  readonly message: string;
}

const answer = (status: number, grpcStatus: number, message: string, retryAfterSeconds?: number): Answer => ({
  status,
  grpcStatus,
  message,
  retryAfterSeconds,
});

/** The HTTP status, the gRPC status, the default message and the `Retry-After` of each error. */
export const ANSWERS: Readonly<Record<ErrorReason, Answer>> = {
  'unknown-function': answer(404, UNIMPLEMENTED, 'function not found'),
  'no-route': answer(
    404,
    UNIMPLEMENTED,
    'call /function/<name>, or put the function name in the Host header',
  ),
  unsupported: answer(501, UNIMPLEMENTED, 'not supported yet'),
  unauthorized: answer(401, UNAUTHENTICATED, 'the internal token is missing or wrong'),
  'missing-credential': answer(401, UNAUTHENTICATED, 'this function requires a credential'),
  'invalid-credential': answer(401, UNAUTHENTICATED, 'the credential is not valid for this function'),
  'insufficient-scope': answer(403, PERMISSION_DENIED, 'the token lacks a scope that this function requires'),
  'issuer-unavailable': answer(503, UNAVAILABLE, "cannot fetch the keys of the token's issuer", 5),
  'origin-not-allowed': answer(403, PERMISSION_DENIED, "the origin is not in the function's cors.origins"),
  'rate-limited': answer(429, RESOURCE_EXHAUSTED, "the function's rateLimit is exceeded"),
  'too-large': answer(413, RESOURCE_EXHAUSTED, "the request body exceeds the function's maxBody"),
  'bad-request': answer(400, INTERNAL, 'malformed request'),
  'request-timeout': answer(408, DEADLINE_EXCEEDED, 'timed out reading the request body'),
  'queue-full': answer(503, UNAVAILABLE, 'too many requests are queued for this function', 1),
  'no-capacity': answer(503, UNAVAILABLE, 'timed out waiting for a sandbox', 1),
  overloaded: answer(503, UNAVAILABLE, 'the cluster cannot start more sandboxes at the moment', 1),
  'no-leader': answer(503, UNAVAILABLE, 'timed out asking the leader whether this function exists', 1),
  'not-synced': answer(
    503,
    UNAVAILABLE,
    'this data plane has not yet synchronized with the control plane',
    1,
  ),
  'not-owner': answer(421, UNAVAILABLE, 'another data plane owns this revision'),
  'function-timeout': answer(504, DEADLINE_EXCEEDED, 'the function did not respond within its timeout'),
  'deadline-exceeded': answer(
    504,
    DEADLINE_EXCEEDED,
    "the call's deadline expired before a sandbox was available",
  ),
  'sandbox-crashed': answer(502, UNAVAILABLE, 'the connection to the sandbox was lost before it responded'),
  'worker-lost': answer(502, UNAVAILABLE, 'the host of the sandbox was lost before it responded'),
  'bad-response': answer(502, INTERNAL, 'the sandbox sent an invalid HTTP response'),
  'async-disabled': answer(
    403,
    PERMISSION_DENIED,
    'this function has async: false; call it without /async-function, X-Baton-Async and X-Baton-Delay',
  ),
  'backlog-full': answer(503, UNAVAILABLE, 'too many asynchronous calls are waiting', 5),
  'store-unavailable': answer(503, UNAVAILABLE, 'the queue does not respond', 1),
  'idempotency-key-reused': answer(
    422,
    INTERNAL,
    'this Idempotency-Key was used with another method, path, body or custom header; use a new key',
  ),
  'unknown-call': answer(404, UNIMPLEMENTED, 'call not found; its result may have expired'),
  'no-result': answer(409, INTERNAL, 'the call has no result'),
  'result-not-kept': answer(410, INTERNAL, 'the result was too large to keep'),
  'call-ended': answer(409, INTERNAL, 'the call has already ended'),
};

/** The error for each reason why a request's body cannot be passed on. */
export const BODY_FAILURES: Readonly<Record<Exclude<Gone, 'left'>, ErrorReason>> = {
  stalled: 'request-timeout',
  'too-large': 'too-large',
};

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function respondError(
  request: InboundRequest,
  callId: string,
  reason: ErrorReason,
  message: string = ANSWERS[reason].message,
  extra: HeaderList = [],
): void {
  const { status, grpcStatus, retryAfterSeconds } = ANSWERS[reason];
  // Only a data plane that has forwarded the request receives `not-owner`, so that error keeps its HTTP form
  // even for a gRPC call.
  const isGrpc = request.isGrpc === true && reason !== 'not-owner';
  const headers: HeaderList[number][] = [
    ['content-type', isGrpc ? 'application/grpc' : 'application/json'],
    ['x-baton-error', reason],
    ['x-call-id', callId],
    ...extra,
  ];
  if (retryAfterSeconds !== undefined) headers.push(['retry-after', String(retryAfterSeconds)]);
  if (isGrpc) {
    headers.push(['grpc-status', String(grpcStatus)], ['grpc-message', percentEncoded(message)]);
    return request.respond(200, headers, undefined);
  }
  const body = encoder.encode(`${JSON.stringify({ component: 'data-plane', reason, message, callId })}\n`);
  request.respond(status, headers, body);
}

/** Returns the message of a response that {@link respondError} has made. */
export function errorMessageOf(headers: HeaderList, body: Uint8Array | undefined): string | undefined {
  try {
    if (body !== undefined) return String((JSON.parse(decoder.decode(body)) as { message: unknown }).message);
    const message = headers.find(([name]) => name === 'grpc-message')?.[1];
    return message === undefined ? undefined : decodeURIComponent(message);
  } catch {
    return undefined;
  }
}

/**
 * Encodes a text for `grpc-message`. Printable ASCII other than `%` stays as it is (gRPC's
 * PROTOCOL-HTTP2.md).
 */
function percentEncoded(message: string): string {
  return message.replace(/[^\x20-\x24\x26-\x7e]+/g, encodeURIComponent);
}

export function respondText(
  request: InboundRequest,
  callId: string,
  status: number,
  contentType: string,
  text: string,
): void {
  request.respond(
    status,
    [
      ['content-type', contentType],
      ['x-call-id', callId],
    ],
    encoder.encode(text),
  );
}
