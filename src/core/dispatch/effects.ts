/**
 * The effects that the dispatcher (dispatcher.ts) returns, and that effect-runner.ts in the data plane
 * carries out in order. A ticket is the dispatcher's state of one request, and a slot is room for one request
 * in a sandbox.
 */
import type { RevisionId, SandboxId } from '../../lib/ids.ts';
import type { RevisionOwner, SandboxAddress } from '../model/sandbox.ts';
import type { EndpointState } from './endpoint.ts';
import type { Ticket } from './ticket.ts';

/**
 * - `queue-full`: the queue is at its limit.
 * - `no-capacity`: the deadline passed before the request got a slot, or the data plane shuts down.
 * - `rerouted`: the revision was deleted or has no traffic any more, and the request must be routed again.
 * - `not-owner`: another data plane forwarded the request here, but this one does not dispatch for the
 *   revision, or shuts down.
 */
export type RejectReason = 'queue-full' | 'no-capacity' | 'rerouted' | 'not-owner';

export type DispatchEffect<T> =
  /** Send the request to the endpoint. It has the slot until `done`, `requeue` or `refused` is called. */
  | { readonly kind: 'dispatch'; readonly ticket: Ticket<T>; readonly endpoint: EndpointState }
  /** Forward the request to the data plane that owns the revision. Call `done` or `requeue` afterwards. */
  | { readonly kind: 'forward'; readonly ticket: Ticket<T>; readonly owner: RevisionOwner }
  | { readonly kind: 'reject'; readonly ticket: Ticket<T>; readonly reason: RejectReason }
  /**
   * Close this subscription, a WebSocket or an event stream, after `afterMs`. Its client's other requests now
   * go to another sandbox (streams.ts).
   */
  | { readonly kind: 'close'; readonly ticket: Ticket<T>; readonly afterMs: number }
  /**
   * End this response with an error, because its sandbox is about to stop. The effect may occur more than
   * once for a ticket.
   */
  | { readonly kind: 'cut'; readonly ticket: Ticket<T> }
  /**
   * End this exchange at once with an error, whatever its response, because other callers wait for the
   * resources that its sandbox occupies. The effect may occur more than once for a ticket.
   */
  | { readonly kind: 'break-off'; readonly ticket: Ticket<T> }
  /**
   * End this exchange at once, and route its request again. It is safe and has no response yet, and its
   * sandbox must exit before the next one starts. The effect may occur more than once for a ticket.
   */
  | { readonly kind: 'take-back'; readonly ticket: Ticket<T> }
  /** The queue has begun or grown. Report it to the leader, which may start a sandbox. */
  | { readonly kind: 'demand'; readonly revision: RevisionId }
  /** An endpoint that the leader has taken out of service has no more requests in flight. */
  | { readonly kind: 'drained'; readonly sandbox: SandboxId }
  /** The address gets no more requests: its connections may be closed. */
  | { readonly kind: 'forget'; readonly address: SandboxAddress };
