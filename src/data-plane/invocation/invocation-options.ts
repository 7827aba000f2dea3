/**
 * Describes a request that has been routed to a revision, as the input of an `Invocation`, which takes the
 * request from its queue to its response. reception.ts, peer-reception.ts and the runs of asynchronous calls
 * fill it in. The two functions here derive headers from it: those for the sandbox, and those that keep the
 * caller with that sandbox or revision.
 *
 * A peer is another data plane. A revision with a concurrency limit has an owner, the data plane to which its
 * peers forward that revision's requests.
 */
import type { CallerIdentity } from '../../core/model/functions/access.ts';
import type { RoutedRevision } from '../../core/model/function.ts';
import type { FunctionName } from '../../lib/ids.ts';
import type { InboundRequest } from '../../ports/http-front.ts';
import { addAffinity, removeAffinityPrefix, type Affinity } from '../http/affinity.ts';
import { callerToTell } from '../http/caller.ts';
import { withTimeLeft } from '../http/grpc-deadline.ts';
import { CALLER_HEADER, requestHeaders, requestHeadersFromPeer } from '../http/headers.ts';
import type { Mount } from '../http/restore-prefix.ts';
import type { ObservedRequest } from '../requests/observed-request.ts';

type ProxyCheck = (address: string) => boolean;

export interface InvocationOptions {
  readonly request: InboundRequest;
  /** The object that records the request for logs and metrics. `request` is this object, or wraps it. */
  readonly observed: ObservedRequest;
  readonly callId: string;
  readonly target: string;
  /**
   * The path prefix that was removed by a host route, a rule that maps a host and path to a function. It is
   * undefined if no such route matched.
   */
  readonly prefix?: string | undefined;
  /**
   * The prefix to put back into the response's redirects and cookie paths (restore-prefix.ts). Without it,
   * they stay as they are.
   */
  readonly mount?: Mount | undefined;
  /** The function's name. */
  readonly name: FunctionName;
  readonly revision: RoutedRevision;
  /** The time until which the caller waits. It is infinite unless the caller has sent a deadline. */
  readonly deadlineMs: number;
  /** Whether another data plane has forwarded the request to this one, as the owner of its revision. */
  readonly viaPeer: boolean;
  /**
   * Whether the caller has named no revision, so that an owner may pass the request to whichever revision now
   * has the function's traffic.
   */
  readonly followsRoutes?: boolean;
  /**
   * Whether the caller has named no revision, and a rollback has since left the chosen one without traffic
   * and endpoints.
   */
  readonly isRolledBack?: (() => boolean) | undefined;
  /**
   * Whether this data plane has chosen another revision than the peer did, so that the request may be
   * forwarded once more.
   */
  readonly isRerouted?: boolean;
  /** UPGRADE(0.12): whether the request must not be taken back from its sandbox, because of its sender. */
  readonly staysHere?: boolean;
  /**
   * The caller's identity. It is undefined for an anonymous caller, and if a peer has already put it into the
   * headers.
   */
  readonly caller?: CallerIdentity | undefined;
  readonly affinity: Affinity | undefined;
  /**
   * Is called instead of a response if the request must be routed again. That happens if its revision was
   * deleted or lost its traffic while the request was queued, or lacks a file that a browser has asked for.
   * It also happens if the request was taken back from a stopping sandbox.
   */
  readonly onRerouted: () => void;
  /**
   * Is set for a stored asynchronous call, and is called before each send. If it returns true, the request
   * keeps its place at the sandbox, and is not sent until `resume` is called. The headers of such a call are
   * already converted.
   */
  readonly holds?: (resume: () => void) => boolean;
}

/**
 * Returns the request headers for the sandbox or the owner.
 * @param sender is `converted` if a peer or the queue has already set the forwarding headers
 */
export function headersToSend(
  {
    request,
    callId,
    target,
    name,
    prefix,
    deadlineMs,
    caller,
    affinity,
    revision,
    viaPeer,
  }: InvocationOptions,
  sender: ProxyCheck | 'converted',
  nowMs: number,
): [string, string][] {
  const headers =
    sender === 'converted'
      ? requestHeadersFromPeer(request.headers)
      : requestHeaders(request, callerToTell(request, target, name, sender, prefix), callId);
  // An asynchronous call has no affinity, but may have the affinity header with baton's prefix, which the
  // function must not see.
  const sessionHeader = affinity?.header ?? revision.routing.affinityHeader;
  if (sessionHeader !== undefined && !viaPeer) removeAffinityPrefix(headers, sessionHeader);
  if (caller !== undefined) headers.push([CALLER_HEADER, caller]);
  return deadlineMs === Number.POSITIVE_INFINITY ? headers : withTimeLeft(headers, deadlineMs - nowMs);
}

/**
 * Adds the response headers that keep a caller with its sandbox or its revision.
 * @param token the affinity token of the endpoint that responded, or undefined if a peer did
 */
export function addAffinityOf(
  { request, target, name, revision, affinity, observed }: InvocationOptions,
  status: number,
  response: [string, string][],
  token: string | undefined,
  isTrustedProxy: ProxyCheck,
): void {
  if (affinity === undefined && observed.visit === undefined) return;
  const isHttps = callerToTell(request, target, name, isTrustedProxy).proto === 'https';
  if (affinity !== undefined) addAffinity(response, affinity, { revision: revision.number, token, isHttps });
  observed.visit?.onResponse(revision, status, response, isHttps);
}
