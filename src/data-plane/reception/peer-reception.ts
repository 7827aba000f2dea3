/**
 * Serves the peer listener, at which other data planes call this one. Most requests are hops (peer-hop.ts). A
 * revision with a concurrency limit has an owner, the only data plane that sends requests to its sandboxes,
 * and a hop is a request that another data plane has admitted and forwarded to that owner. So hops skip
 * routing and access control, but the two data planes' copies of the functions may differ for a moment. The
 * listener also responds to probes, and shows the endpoint table (table-view.ts).
 */
import { runsAlone } from '../../core/model/function.ts';
import { UPTIME_HEADER, writeUptime } from '../../lib/uptime.ts';
import type { InboundRequest } from '../../ports/http-front.ts';
import { PROBE_PATH } from '../../ports/upstream.ts';
import { affinityOfHop } from '../http/affinity.ts';
import { respondText } from '../http/answers.ts';
import { beginInvocation, deadlineOfRequest, newCallId, refuse } from './arrival.ts';
import { callerCallId } from '../http/headers.ts';
import {
  failsTakenBack,
  hasPeerToken,
  isAhead,
  isHop,
  readHop,
  senderKnows,
  type Hop,
} from '../http/peer-hop.ts';
import type { ReceptionOptions } from './reception.ts';
import { ObservedRequest } from '../requests/observed-request.ts';
import { tableView } from '../tables/table-view.ts';

/**
 * The pause before a forwarded request is routed again, for example because its revision is not known here
 * yet.
 */
const HOP_RETRY_MS = 20;

export class PeerReception {
  readonly #options: ReceptionOptions;
  readonly #started: { readonly wallMs: number; readonly atMs: number };

  constructor(options: ReceptionOptions) {
    this.#options = options;
    this.#started = { wallMs: options.clock.wall(), atMs: options.clock.now() };
  }

  onPeer(request: InboundRequest): void {
    const { config, context, metrics, random } = this.#options;
    const callId = callerCallId(request.headers) ?? newCallId(random);
    if (!isHop(request.headers) && request.target === '/tables') return this.#showTables(request, callId);
    if (!isHop(request.headers) && request.target === PROBE_PATH) return this.#onProbe(request);
    const hop = readHop(request.headers, config.peerToken);
    if (hop === undefined) return refuse(metrics, request, callId, 'unauthorized');
    this.#onHop(new ObservedRequest(request, callId, context, 'hop'), callId, hop);
  }

  #onProbe(request: InboundRequest): void {
    const { wallMs, atMs } = this.#started;
    request.respond(204, [[UPTIME_HEADER, writeUptime(wallMs, this.#options.clock.now() - atMs)]], undefined);
  }

  #onHop(request: ObservedRequest, callId: string, hop: Hop, hasWaited = false): void {
    const { clock, context, isReady, metrics, tables } = this.#options;
    const { specs } = tables;
    const { followsRoutes = false } = hop;
    const reject = (): void => refuse(metrics, request, callId, 'not-owner');
    const called = specs.revision(hop.revision);
    if (called === undefined) {
      const isToCome = hop.revision > specs.lastRevision;
      if (!isToCome || hop.queueMs <= 0 || !isReady()) return reject();
      // The sender has learned of the revision before this data plane. This one waits for it instead of
      // rejecting the request, because the sender cannot always send a request with a body again.
      return this.#retry(request, callId, hop);
    }
    const fn = specs.find(called.name);
    if (!senderKnows(request.headers, fn?.settings)) return reject();
    // The revision may have lost its traffic and its sandboxes since the sender chose it, or may not run
    // beside the one that has the traffic. It should not start again, and the sender no longer has the body
    // for a retry. So this data plane chooses another revision itself.
    const mayPass =
      fn !== undefined &&
      (runsAlone(fn, hop.revision) || (followsRoutes && tables.routes.isGone(fn, hop.revision)));
    const revision = mayPass ? tables.routes.choose(fn, called.revision.number) : called.revision;
    const isRerouted = revision.id !== hop.revision;
    if (isRerouted && hop.queueMs <= 0) return refuse(metrics, request, callId, 'no-capacity');
    // The pause keeps two data planes with different routes from passing the request back and forth in a
    // tight loop.
    if (isRerouted && !hasWaited) return this.#retry(request, callId, hop);
    // The wait for the next revision's slow start does not use up the time in the queue.
    const untilMs = clock.now() + hop.queueMs + (revision.startWaitMs ?? 0);
    const leftMs = (): number => Math.min(hop.queueMs, untilMs - clock.now());
    const options = {
      request,
      observed: request,
      callId,
      target: request.target,
      name: called.name,
      revision,
      followsRoutes,
      isRerouted,
      deadlineMs: deadlineOfRequest(request, clock),
      viaPeer: true,
      staysHere: failsTakenBack(request.headers),
      affinity: affinityOfHop(request.headers),
      onRerouted: () => this.#onHop(request, callId, { ...hop, queueMs: leftMs() }),
    };
    beginInvocation(context, options, hop.queueMs, isAhead(hop.position, context.position()));
  }

  #retry(request: ObservedRequest, callId: string, hop: Hop): void {
    const later = { ...hop, queueMs: hop.queueMs - HOP_RETRY_MS };
    const retry = this.#options.clock.after(HOP_RETRY_MS, () => this.#onHop(request, callId, later, true));
    request.onGone((how) => {
      if (how === 'left') retry.cancel();
    });
  }

  #showTables(request: InboundRequest, callId: string): void {
    const { config, metrics, tables } = this.#options;
    if (!hasPeerToken(request.headers, config.peerToken))
      return refuse(metrics, request, callId, 'unauthorized');
    respondText(request, callId, 200, 'application/json', `${JSON.stringify(tableView(tables))}\n`);
  }
}
