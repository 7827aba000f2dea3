/**
 * An attempt (attempt.ts) that forwards a request to the owner of its revision. A revision with a concurrency
 * limit has one owner: the only data plane that sends requests to its sandboxes, and so can enforce the
 * limit. invocation.ts creates the attempt, peer-hop.ts has its headers, and peer-reception.ts receives it.
 */
import { ownerTarget } from '../../core/dispatch/peers.ts';
import type { Failure, Sent } from '../../core/dispatch/retry-table.ts';
import type { Ticket } from '../../core/dispatch/ticket.ts';
import type { RevisionOwner } from '../../core/model/sandbox.ts';
import { AFFINITY_HEADER } from '../http/affinity.ts';
import { headerOf } from '../http/headers.ts';
import { hopHeaders, TAKEN_BACK_HEADER } from '../http/peer-hop.ts';
import { timingWish } from '../http/server-timing.ts';
import { REPORT_HEADER } from '../requests/owner-report.ts';
import { Attempt } from './attempt.ts';
import type { OpenRequest } from './context.ts';
import type { Response } from './reply.ts';

export class OwnerAttempt extends Attempt {
  constructor(id: number, ticket: Ticket<OpenRequest>, owner: RevisionOwner) {
    const { context, options, body } = ticket.payload;
    const { request, revision, affinity, observed, followsRoutes = false } = options;
    const { clock, metrics, peerScheme, peerToken, position, dispatcher } = context;
    const nowMs = clock.now();
    super(id, ticket, observed.sent(nowMs, undefined, undefined));
    metrics.forwarded.inc();
    if (body !== undefined) body.keepsCopy = true;
    const queueMs = ticket.deadlineMs - nowMs;
    const waitMs = dispatcher.deadlineAtOwner(ticket) - nowMs;
    // This is longer than the owner's own timeouts, so that the owner responds first.
    const headTimeoutMs = waitMs + revision.routing.timeoutMs + dispatcher.peers.unreachableMs + 1_000;
    this.start(ownerTarget(owner), { address: `${peerScheme}:${owner.peer}`, headTimeoutMs, lingerMs: 0 }, [
      ...hopHeaders({ revision: revision.id, queueMs, position: position(), followsRoutes }, peerToken),
      [REPORT_HEADER, '1'],
      ...timingWish(request.headers),
      ...(affinity === undefined ? [] : [[AFFINITY_HEADER, affinity.token] as const]),
    ]);
  }

  /**
   * Treats the error `not-owner`, by which the other data plane denies that it owns the revision, as a failed
   * attempt. The request can then be retried if its body can be read again. One that the owner has taken
   * back from its sandbox begins anew.
   */
  protected override responded(response: Response): void {
    const error = headerOf(response.headers, 'x-baton-error');
    if (error !== 'not-owner') return super.responded(response, error !== undefined);
    response.body.cancel();
    if (headerOf(response.headers, TAKEN_BACK_HEADER) !== undefined)
      return this.invocation.takeBack(this.ticket);
    this.report(error, this.invocation.body?.rewind() === false ? 'body' : 'nothing');
  }

  /** Reports an owner to which nothing could be sent like one that has rejected the request. */
  protected override report(failure: Failure, sent: Sent): void {
    super.report(failure === 'refused' || failure === 'unsent' ? 'not-owner' : failure, sent);
  }
}
