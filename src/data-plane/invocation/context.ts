/**
 * The types through which the parts of this folder see each other. An invocation (invocation.ts) is one
 * request from its queue to its response. `InvocationContext` has the parts of the data plane that all
 * invocations share, and parts.ts creates it. `OpenRequest` is an invocation as its attempts and the
 * dispatcher's effects use it.
 */
import type { AttemptEvent } from '../../core/dispatch/attempts.ts';
import type { Dispatcher } from '../../core/dispatch/dispatcher.ts';
import type { RejectReason } from '../../core/dispatch/effects.ts';
import type { EndpointState } from '../../core/dispatch/endpoint.ts';
import type { MethodKind } from '../../core/dispatch/retry-table.ts';
import type { StartDelays } from '../../core/dispatch/start-delays.ts';
import type { Ticket } from '../../core/dispatch/ticket.ts';
import type { RequestMeter } from '../../core/metrics/request-meter.ts';
import type { RevisionOwner } from '../../core/model/sandbox.ts';
import type { RevisionId } from '../../lib/ids.ts';
import type { Gone } from '../../ports/http-front.ts';
import type { TablePosition } from '../http/peer-hop.ts';
import type { PeerWatch } from '../peers/peer-watch.ts';
import type { RequestObserver } from '../requests/observed-request.ts';
import type { AbandonedRequests } from './abandoned-requests.ts';
import type { ForwardedCalls } from './forwarded-calls.ts';
import type { InvocationOptions } from './invocation-options.ts';
import type { OnceBody } from './once-body.ts';
import type { Reply, ReplyContext } from './reply.ts';
import type { SandboxChecks } from './sandbox-check.ts';
import type { Warning } from './warnings.ts';

export interface InvocationContext extends RequestObserver, ReplyContext {
  readonly dispatcher: Dispatcher<OpenRequest>;
  readonly peers: PeerWatch;
  readonly meter: RequestMeter;
  readonly onColdStart: (revision: RevisionId, nowMs: number) => void;
  readonly startDelays: StartDelays;
  /**
   * Explains why a request that arrived at this time has waited, if a quota or a volume of its function was
   * the cause. Returns undefined otherwise.
   */
  readonly causeOfWait: (name: string, arrivedMs: number) => string | undefined;
  /** Whether this data plane has lost contact with the leader. */
  readonly isCutOff: () => boolean;
  readonly forwardedCalls: ForwardedCalls;
  readonly peerToken: string;
  readonly peerScheme: string;
  /** Returns the position up to which this data plane has applied the leader's changes of endpoints. */
  readonly position: () => TablePosition;
  /** Carries out the effects of the dispatcher, which queues requests and chooses their sandboxes. */
  readonly run: () => void;
  readonly onRefused: (endpoint: EndpointState) => void;
  readonly onQuarantined: () => void;
  readonly checks: SandboxChecks;
  readonly abandoned: AbandonedRequests;
  readonly logBadAnswer: Warning;
}

/**
 * An invocation, as the dispatcher's effects and its own attempts see it. A ticket is its place in the
 * dispatcher.
 */
export interface OpenRequest {
  readonly context: InvocationContext;
  readonly options: InvocationOptions;
  readonly body: OnceBody | undefined;
  readonly reply: Reply;
  /**
   * Whether the request belongs to an asynchronous call. The queue of calls retries those itself, so `method`
   * is then `other`, like that of a request that is not safe to send again.
   */
  readonly isBackground: boolean;
  readonly method: MethodKind;
  /** How the caller has gone, or undefined if it is still there. */
  readonly howGone: Gone | undefined;
  /**
   * The ticket has left the queue. It has room at a sandbox, or with `owner`, it is to be forwarded to the
   * data plane that owns the revision and alone sends requests to its sandboxes.
   */
  grant(ticket: Ticket<OpenRequest>, owner?: RevisionOwner): void;
  reject(ticket: Ticket<OpenRequest>, reason: RejectReason): void;
  /**
   * Ends the ticket's exchange with an error, because other callers wait for the room that its sandbox takes
   * up.
   */
  breakOff(ticket: Ticket<OpenRequest>): void;
  /** Ends the attempts of a safe request without a response, and has it routed again with a new wait. */
  takeBack(ticket: Ticket<OpenRequest>): void;
  /** Passes an event of an attempt to the request's state machine. */
  step(event: AttemptEvent): void;
}
