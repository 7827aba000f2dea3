/**
 * One incarnation of a data plane: the production tables, routes and dispatcher, and a shell that reports,
 * demands and pulls as the role does. A request is a value that ends once.
 */
import { Dispatcher } from '../../../../src/core/dispatch/dispatcher.ts';
import { DISPATCHER_DEFAULTS } from '../../../../src/core/dispatch/options.ts';
import type { DispatchEffect, RejectReason } from '../../../../src/core/dispatch/effects.ts';
import type { Ticket } from '../../../../src/core/dispatch/ticket.ts';
import { Routes } from '../../../../src/core/dispatch/routes.ts';
import { SpecReplica, type SpecUpdate } from '../../../../src/core/dispatch/spec-replica.ts';
import {
  EndpointReplica,
  type SavedTable,
  type TableUpdate,
} from '../../../../src/core/endpoints/endpoint-replica.ts';
import type {
  Beacon,
  EndpointBatch,
  EndpointSnapshot,
  SpecBatch,
  SpecSnapshot,
} from '../../../../src/core/model/messages/broadcast.ts';
import type {
  DataPlaneMessage,
  DataPlaneReport,
  LookupReply,
  PullStream,
} from '../../../../src/core/model/messages/data-plane-report.ts';
import { compareFence, NO_FENCE, type Fence, type Incarnation } from '../../../../src/core/model/fence.ts';
import type { RoutedRevision } from '../../../../src/core/model/function.ts';
import type { DataPlaneId, RevisionId } from '../../../../src/lib/ids.ts';
import { EndpointSyncer } from '../../../../src/data-plane/leader/endpoint-sync.ts';
import { unreachable } from '../../../../src/lib/assert.ts';
import type { Prng } from '../../../../src/lib/prng.ts';
import type { LeaderMember, World } from './interfaces.ts';
import { Demand } from './demand-messages.ts';
import { Exchanges, type ExchangingDataPlane } from './request-exchanges.ts';
import type { Stream } from '../network.ts';
import type { Outcome, Request } from '../request.ts';

const REPORT_MS = 250;
const SWEEP_MS = 20;
const PULL_GAP_MS = 25;
const LOOKUP_MS = 4_000;
const LOOKUP_RETRY_MS = 50;

/** What is in the data plane's file. */
export interface TableContent {
  readonly specs: SpecSnapshot;
  readonly endpoints: SavedTable;
}

export class DataPlaneProcess implements ExchangingDataPlane {
  readonly id: DataPlaneId;
  readonly incarnation: Incarnation;
  readonly specs: SpecReplica = new SpecReplica();
  table: EndpointReplica = new EndpointReplica();
  readonly dispatcher: Dispatcher<Request>;
  readonly #routes: Routes;
  readonly #world: World;
  readonly #server: string;
  #fence: Fence = NO_FENCE;
  #announced = false;
  #appliedIndex = 0;
  #alive = true;
  #seq = 0;
  readonly #sync: EndpointSyncer;
  #reportScheduled = false;
  readonly #pulledMs: Record<PullStream, number> = { endpoints: -1, specs: -1 };
  readonly #demand: Demand;
  /** Not ended yet, its own and its peers'. */
  readonly #open = new Set<Request>();
  /** With the dispatcher; the others are being looked up. */
  readonly #submitted = new WeakSet<Request>();
  readonly #exchanges: Exchanges;

  constructor(
    world: World,
    id: DataPlaneId,
    server: string,
    incarnationMs: number,
    random: Prng,
    saved: TableContent | undefined,
  ) {
    this.#world = world;
    this.id = id;
    this.#server = server;
    this.#exchanges = new Exchanges(world, this, random);
    this.incarnation = { ms: incarnationMs, nonce: random.uint32() };
    // Some tell what they hold as if it were a great deal.
    this.#sync = new EndpointSyncer(
      () => this.table,
      this.incarnation.nonce % 2 === 0 ? 0 : Number.POSITIVE_INFINITY,
    );
    this.dispatcher = new Dispatcher({
      ...DISPATCHER_DEFAULTS,
      random: random.fork('dispatch'),
      self: { dataPlane: id, incarnation: this.incarnation },
    });
    this.#routes = new Routes({
      random: random.fork('routes'),
      endpointsOf: (revision) => this.table.endpointsOf(revision),
      dispatcher: this.dispatcher,
    });
    this.#demand = new Demand(world.queue, {
      isAlive: () => this.#alive,
      fence: () => this.#fence,
      load: (revision) => this.dispatcher.load(revision),
      send: (demand, onAck) => this.#tell({ ...demand, incarnation: this.incarnation }, onAck),
    });
    if (saved !== undefined) this.#restore(saved);
    this.#loop();
    this.#sweep();
  }

  #restore(saved: TableContent): void {
    const { nowMs } = this.#world;
    this.table = EndpointReplica.restore(saved.endpoints, nowMs);
    this.#fence = saved.endpoints.fence;
    this.#routes.onFunctions(this.specs.onSnapshot(saved.specs).changes, nowMs);
    for (const { revision, owner } of saved.endpoints.owners)
      this.dispatcher.setOwner(revision, owner, nowMs);
    for (const endpoint of saved.endpoints.endpoints) this.dispatcher.putEndpoint(endpoint, nowMs);
  }

  get isAlive(): boolean {
    return this.#alive;
  }

  save(): TableContent {
    return { specs: this.#routes.saved(this.specs.save()), endpoints: this.table.save() };
  }

  /** Names of functions whose newest routes it does not follow. */
  get unfollowed(): readonly string[] {
    return this.#routes.unfollowed().map(({ name }) => name);
  }

  kill(): void {
    this.#alive = false;
    for (const request of this.#open) request.end('data plane died');
    this.#open.clear();
  }

  // ---- from the leader ------------------------------------------------------------------------------------

  onBeacon(beacon: Beacon): void {
    if (!this.#see(beacon.fence)) return;
    this.#applyEndpoints(beacon.fence, this.table.onBeacon(beacon, this.#world.nowMs));
    const specs = this.specs.onBeacon(beacon.fence, beacon.specIndex);
    this.#applySpecs(specs);
  }

  onBatch(batch: EndpointBatch): void {
    if (this.#see(batch.fence))
      this.#applyEndpoints(batch.fence, this.table.onBatch(batch, this.#world.nowMs));
  }

  onSpecs(batch: SpecBatch): void {
    if (this.#see(batch.fence)) this.#applySpecs(this.specs.onBatch(batch));
  }

  #onEndpointSnapshot(snapshot: EndpointSnapshot): void {
    if (!this.#alive) return;
    this.#applyEndpoints(snapshot.fence, this.table.onSnapshot(snapshot, this.#world.nowMs));
    this.reportSoon();
  }

  #onSpecSnapshot(snapshot: SpecSnapshot): void {
    if (this.#alive) this.#applySpecs(this.specs.onSnapshot(snapshot));
  }

  #see(fence: Fence): boolean {
    const order = compareFence(fence, this.#fence);
    if (!this.#alive || order < 0) return false;
    const isNew = order > 0 || !this.#announced;
    const { nowMs } = this.#world;
    this.#fence = fence;
    this.#announced = true;
    if (isNew) {
      this.#sync.begin(nowMs);
      this.reportSoon();
      const waiting = this.dispatcher.loads(nowMs, false).filter(({ queued }) => queued > 0);
      this.#demand.onLeader(waiting.map(({ revision }) => revision));
    }
    return true;
  }

  #applyEndpoints(fence: Fence, update: TableUpdate): void {
    if (update.fenced) return;
    const { nowMs, checks } = this.#world;
    if (update.pull) this.#pull('endpoints');
    checks.onTableChanged(this, fence, update.changes);
    for (const change of update.changes) {
      if (change.kind === 'put') this.dispatcher.putEndpoint(change.endpoint, nowMs);
      else if (change.kind === 'withdraw') this.dispatcher.withdrawEndpoint(change.sandbox, nowMs);
      else this.dispatcher.setOwner(change.revision, change.owner, nowMs);
    }
    this.#routes.onEndpoints(update.changes, nowMs);
    this.carryOut();
    if (update.changes.length > 0) this.reportSoon();
  }

  #applySpecs(update: SpecUpdate): void {
    if (update.fenced) return;
    if (update.pull) this.#pull('specs');
    if (update.changes.length === 0 && this.specs.specIndex === this.#appliedIndex) return;
    this.#appliedIndex = this.specs.specIndex;
    this.#routes.onFunctions(update.changes, this.#world.nowMs);
    this.carryOut();
    this.reportSoon();
  }

  #pull(stream: PullStream): void {
    const { nowMs } = this.#world;
    if (nowMs - this.#pulledMs[stream] < PULL_GAP_MS) return;
    this.#pulledMs[stream] = nowMs;
    this.#ask('pulls', (leader, reply) => {
      if (stream === 'endpoints') {
        const snapshot = leader.endpointSnapshot();
        if (snapshot !== undefined) reply(() => this.#onEndpointSnapshot(snapshot));
      } else {
        const snapshot = leader.specSnapshot();
        if (snapshot !== undefined) reply(() => this.#onSpecSnapshot(snapshot));
      }
    });
  }

  // ---- to the leader --------------------------------------------------------------------------------------

  /** Whoever leads the term that this one knows, when it is reached; `reply` goes the same way back. */
  #ask(stream: Stream, run: (leader: LeaderMember, reply: (deliver: () => void) => void) => void): void {
    const { network } = this.#world;
    const leader = this.#world.leaderOf(this.#fence.term);
    if (leader === undefined || !this.#announced) return;
    network.pass(this.id, leader.host, stream, () => {
      leader.hear(() => run(leader, (deliver) => network.pass(leader.host, this.id, stream, deliver)));
    });
  }

  #tell(message: DataPlaneMessage, answer: () => void = () => undefined): void {
    this.#ask('reports', (leader, reply) => {
      leader.incarnations.set(this.id, this.incarnation.ms);
      leader.core.dataPlaneMessage(this.id, message, this.#world.nowMs);
      reply(answer);
    });
  }

  #loop(): void {
    if (!this.#alive) return;
    this.#report(true);
    this.#world.queue.after(REPORT_MS, () => this.#loop());
  }

  reportSoon(): void {
    if (this.#reportScheduled) return;
    this.#reportScheduled = true;
    this.#world.queue.after(5, () => {
      this.#reportScheduled = false;
      if (this.#alive) this.#report(false);
    });
  }

  #report(periodic: boolean): void {
    const { nowMs } = this.#world;
    const loads = this.dispatcher.loads(nowMs, periodic);
    if (!this.#announced) return;
    const parts = this.#sync.next(loads, nowMs) ?? [];
    for (const [part, told] of parts.entries())
      this.#tell({ kind: 'sync', incarnation: this.incarnation, part, parts: parts.length, ...told });
    if (parts.length > 0) this.#sync.done(nowMs);
    const unfollowed = this.#routes.unfollowed();
    const report: DataPlaneReport = {
      kind: 'report',
      incarnation: this.incarnation,
      seq: ++this.#seq,
      natsServer: this.#server,
      caller: '',
      peer: this.id,
      fence: this.table.fence,
      endpointSeq: this.table.seq,
      specIndex: this.specs.specIndex,
      unfollowed: unfollowed.map(({ uid }) => uid),
      times: [],
      loads,
      withdrawing: this.dispatcher.withdrawing(nowMs),
      refused: this.dispatcher.health.refused(),
      failing: this.dispatcher.health.failing(),
      quarantined: this.dispatcher.health.quarantined(),
      owned: this.dispatcher.owned(),
    };
    this.#world.checks.onReport(this, report);
    this.#tell(report);
  }

  // ---- requests -------------------------------------------------------------------------------------------

  /** False: it is down. */
  call(request: Request): boolean {
    if (!this.#alive) return false;
    this.#world.checks.onCall(this, request);
    this.#open.add(request);
    this.#find(request);
    return true;
  }

  #find(request: Request): void {
    const { address } = request;
    const fn = this.specs.find(address);
    const revision = fn === undefined ? this.specs.findRevision(address)?.revision : this.#routes.choose(fn);
    if (revision !== undefined) return this.#submit(request, revision);
    this.#submitted.delete(request);
    this.#lookUp(request, this.#world.nowMs + LOOKUP_MS);
  }

  #submit(request: Request, revision: RoutedRevision): void {
    const { nowMs } = this.#world;
    request.chosen = revision;
    this.#submitted.add(request);
    const deadlineMs = nowMs + revision.routing.queueTimeoutMs;
    this.dispatcher.submit(revision.id, request, { deadlineMs, viaPeer: false, peerIsAhead: false }, nowMs);
    this.carryOut();
  }

  /** Only a leader's word, given after the request came, makes it unknown. */
  #lookUp(request: Request, deadlineMs: number): void {
    if (!this.#alive || !this.#isAsking(request)) return;
    if (this.specs.isKnown(request.address)) return this.#find(request);
    if (this.#world.nowMs >= deadlineMs) return this.end(request, 'no leader');
    this.#ask('pulls', (leader, reply) => {
      leader.lookUp(request.address, (answer) => reply(() => this.#onLookup(request, answer)));
    });
    this.#world.queue.after(LOOKUP_RETRY_MS, () => this.#lookUp(request, deadlineMs));
  }

  /** Neither ended nor submitted. */
  #isAsking(request: Request): boolean {
    return this.#open.has(request) && !this.#submitted.has(request);
  }

  #onLookup(request: Request, answer: LookupReply): void {
    if (!this.#alive || !this.#see(answer.fence)) return;
    const update = this.specs.onLookup(answer);
    this.#applySpecs(update);
    if (update.fenced || !this.#isAsking(request)) return;
    if (this.specs.isKnown(request.address)) return this.#find(request);
    this.end(request, 'unknown-function');
  }

  accept(request: Request, revision: RevisionId, deadlineMs: number, peerIsAhead: boolean): void {
    if (!this.#alive || this.specs.revision(revision) === undefined) return request.end('not-owner');
    this.#open.add(request);
    const { nowMs } = this.#world;
    this.dispatcher.submit(revision, request, { deadlineMs, viaPeer: true, peerIsAhead }, nowMs);
    this.carryOut();
  }

  #sweep(): void {
    if (!this.#alive) return;
    this.dispatcher.sweep(this.#world.nowMs);
    this.carryOut();
    this.#world.queue.after(SWEEP_MS, () => this.#sweep());
  }

  carryOut(): void {
    for (let effect = this.dispatcher.effects.shift(); effect !== undefined;) {
      this.#perform(effect);
      effect = this.dispatcher.effects.shift();
    }
  }

  #perform(effect: DispatchEffect<Request>): void {
    switch (effect.kind) {
      case 'dispatch':
        return this.#exchanges.dispatch(effect.ticket);
      case 'forward':
        return this.#exchanges.forward(effect.ticket, effect.owner);
      case 'reject':
        return this.#reject(effect.ticket, effect.reason);
      case 'demand':
        return this.#demand.add(effect.revision);
      case 'drained':
        return this.reportSoon();
      case 'close':
      case 'cut':
      case 'break-off':
      case 'take-back':
      case 'forget':
        return;
      default:
        return unreachable(effect, 'effect');
    }
  }

  /**
   * What lost its revision while it waited chooses anew: a function that was deleted is no word about its
   * name, which may be another's by now.
   */
  #reject({ payload: request, viaPeer }: Ticket<Request>, reason: RejectReason): void {
    if (reason !== 'rerouted') return this.end(request, reason);
    if (viaPeer) return this.end(request, 'not-owner');
    this.#find(request);
  }

  end(request: Request, outcome: Outcome): void {
    this.#open.delete(request);
    if (outcome === 'unknown-function') this.#world.checks.onUnknown(this, request);
    request.end(outcome);
  }
}
