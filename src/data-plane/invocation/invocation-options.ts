/** A request that has been routed to a revision, and the headers that follow from it. */
import type { CallerIdentity } from '../../core/model/access.ts';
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
  /** `request` is this one, or wraps it. */
  readonly observed: ObservedRequest;
  readonly callId: string;
  readonly target: string;
  /** The part of the path that a host route removed. Undefined: no host route matched. */
  readonly prefix?: string | undefined;
  /** Undefined: the response keeps its paths. */
  readonly mount?: Mount | undefined;
  /** The function's name. */
  readonly name: FunctionName;
  readonly revision: RoutedRevision;
  /** How long its caller waits; infinite unless it said so. */
  readonly deadlineMs: number;
  readonly viaPeer: boolean;
  /** Its address names no revision, so an owner may pass it to the one that has the traffic. */
  readonly followsRoutes?: boolean;
  /** Whether it follows the routes, and a rollback has since left its revision without traffic and endpoints. */
  readonly isRolledBack?: (() => boolean) | undefined;
  /** The peer chose another revision, so the request may be forwarded once more. */
  readonly isRerouted?: boolean;
  /** Undefined: anonymous, or already in the headers from a peer. */
  readonly caller?: CallerIdentity | undefined;
  readonly affinity: Affinity | undefined;
  /** Called instead of an answer if the revision was deleted or lost its traffic while the request was queued, or lacks a page's file. The request must be routed again. */
  readonly onRerouted: () => void;
  /** For a stored call, whose headers are already converted. Called before each send; true: it waits for `resume`, and keeps its slot. */
  readonly holds?: (resume: () => void) => boolean;
}

/** @param sender `converted`: a peer or the queue has already set the forwarding headers */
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
  // An asynchronous call has no affinity, but may have the header.
  const sessionHeader = affinity?.header ?? revision.routing.affinityHeader;
  if (sessionHeader !== undefined && !viaPeer) removeAffinityPrefix(headers, sessionHeader);
  if (caller !== undefined) headers.push([CALLER_HEADER, caller]);
  return deadlineMs === Number.POSITIVE_INFINITY ? headers : withTimeLeft(headers, deadlineMs - nowMs);
}

/**
 * Adds the headers that keep a caller with its sandbox or its revision.
 * @param token of the endpoint that responded; undefined: a peer did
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
