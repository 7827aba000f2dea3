/**
 * Clients that deploy, route, delete and cordon through the API of any replica. One that insists goes on
 * under the same request id until it has an answer; the others may be left not knowing.
 */
import { documentToWire } from '../../../../src/api/resources/documents/document.ts';
import { toFunctionDocument } from '../../../../src/api/resources/documents/spec.ts';
import type { Cordon } from '../../../../src/core/model/messages/command.ts';
import type { FunctionSpec } from '../../../../src/core/model/function.ts';
import { unreachable } from '../../../../src/lib/assert.ts';
import { isBatonError } from '../../../../src/lib/errors.ts';
import { functionName } from '../../../../src/lib/ids.ts';
import type { Prng } from '../../../../src/lib/prng.ts';
import type { RouteFunctionRequest } from '../../../../src/wire/gen/baton/api/v1/api.ts';
import { SimProcess } from '../../../sim/process.ts';
import type { SimReplica } from '../../../sim/members.ts';
import type { World } from '../../../sim/world.ts';
import type { Mutation, Mutations } from '../checks/client-mutations.ts';
import type { DeployOptions, RouteChange } from '../model/registrar.ts';
import type { Committed } from './committed-log.ts';
import type { BusChecks } from './bus-checks.ts';

const AGAIN_MS = 100;
/** A client hears nothing from a replica that died with its question. */
const UNANSWERED_MS = 6_000;

/** What has not taken effect under its request id and never will. */
const REFUSALS = ['trial-failed', 'conflict', 'not-found', 'no-capacity', 'invalid-argument'] as const;

type Change =
  | { readonly kind: 'deploy'; readonly spec: FunctionSpec; readonly percent: number; readonly tag: string }
  | ({ readonly kind: 'route' } & RouteChange)
  | { readonly kind: 'delete' };

interface Wish {
  readonly mutation: Mutation;
  readonly change: Change;
  readonly insists: boolean;
}

/** One attempt. */
type Reply =
  | { readonly kind: 'done'; readonly laggards: readonly string[] }
  | { readonly kind: 'refused' }
  | { readonly kind: 'unclear' };

type Service = NonNullable<SimReplica['service']>;

export class ApiRegistrar {
  readonly mutations: Mutations;
  readonly #world: World;
  readonly #committed: Committed;
  readonly #busChecks: BusChecks;
  readonly #random: Prng;
  readonly #process: SimProcess;
  #ids = 0;
  #cordons = 0;

  constructor(world: World, committed: Committed, busChecks: BusChecks, mutations: Mutations) {
    this.mutations = mutations;
    this.#world = world;
    this.#committed = committed;
    this.#busChecks = busChecks;
    this.#random = world.random.fork('registrar');
    this.#process = new SimProcess('registrar', world.scheduler);
  }

  get open(): number {
    return this.mutations.open + this.#cordons;
  }

  deploy(name: string, spec: FunctionSpec, { percent, tag, trial, insists }: DeployOptions): void {
    void this.#fulfil(this.#wish(name, { kind: 'deploy', spec, percent, tag }, insists), trial);
  }

  route(name: string, change: RouteChange, insists: boolean): void {
    void this.#fulfil(this.#wish(name, { kind: 'route', ...change }, insists), false);
  }

  delete(name: string, insists: boolean): void {
    void this.#fulfil(this.#wish(name, { kind: 'delete' }, insists), false);
  }

  #wish(name: string, change: Change, insists: boolean): Wish {
    return { mutation: this.mutations.begin(name), change, insists };
  }

  cordon(worker: string, { on, drain }: Cordon): void {
    const service = this.#replica()?.service;
    if (service === undefined) return;
    this.#cordons++;
    const told: Promise<unknown> = drain
      ? service.call('drainWorker', { worker }, false)
      : service.call('setCordon', { worker, on }, false);
    void this.#withPatience(told.catch(() => undefined)).then(() => this.#cordons--);
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#process.clock.after(ms, resolve));
  }

  #withPatience<T>(reply: Promise<T>): Promise<T | undefined> {
    return Promise.race([reply, this.#sleep(UNANSWERED_MS).then(() => undefined)]);
  }

  #replica(): SimReplica | undefined {
    const ready = this.#world
      .alive(this.#world.replicas)
      .filter(({ process, controlPlane }) => process?.paused === false && controlPlane?.isReady() === true);
    return ready[this.#random.below(Math.max(1, ready.length))];
  }

  async #fulfil(wish: Wish, withTrial: boolean): Promise<void> {
    const { mutation, change, insists } = wish;
    let trial = withTrial;
    let requestId = '';
    for (;;) {
      const replica = this.#replica();
      let reply: Reply = { kind: 'refused' };
      if (replica?.service !== undefined && replica.controlPlane !== undefined) {
        if (requestId === '') {
          requestId = `${replica.controlPlane.raft().commit}-c${++this.#ids}`;
          mutation.requestIds.push(requestId);
        }
        reply = await this.#ask(replica.service, wish, requestId, trial);
      } else if (requestId !== '') reply = { kind: 'unclear' };
      if (reply.kind === 'done') return this.#acknowledge(mutation, requestId, reply.laggards);
      const isRefused = reply.kind === 'refused';
      if (!insists || (isRefused && change.kind !== 'deploy' && requestId !== '')) {
        mutation.outcome = isRefused ? 'refused' : 'unknown';
        return;
      }
      // A refused request is spent: whoever tries again asks anew.
      if (isRefused) {
        requestId = '';
        trial = false;
      }
      await this.#sleep(AGAIN_MS);
    }
  }

  async #ask(
    service: Service,
    { mutation, change }: Wish,
    requestId: string,
    trial: boolean,
  ): Promise<Reply> {
    try {
      const asked = { name: mutation.name, requestId, ifGeneration: undefined };
      const reply = await this.#withPatience(send(service, asked, change, trial));
      return reply === undefined ? { kind: 'unclear' } : { kind: 'done', laggards: reply.laggards };
    } catch (error) {
      return REFUSALS.some((code) => isBatonError(error, code)) ? { kind: 'refused' } : { kind: 'unclear' };
    }
  }

  /** Where it is in the log is seen there. */
  async #acknowledge(mutation: Mutation, requestId: string, laggards: readonly string[]): Promise<void> {
    const followers = this.#followers(laggards);
    for (;;) {
      this.#committed.catchUp();
      const outcome = this.#committed.registry.decisionOf(requestId);
      if (outcome?.kind === 'put' || outcome?.kind === 'deleted') {
        mutation.specIndex = outcome.specIndex;
        mutation.followers = followers;
        mutation.outcome = 'acknowledged';
        return;
      }
      await this.#sleep(1);
    }
  }

  /**
   * Data planes that the leader has waited for. One that was restarted may be another than it has heard of.
   */
  #followers(laggards: readonly string[]): ReadonlySet<string> {
    const leader = this.#world.leader()?.controlPlane;
    const live = (leader?.leading().dataPlanes() ?? []).filter(
      (row) => row.live && !laggards.includes(row.id),
    );
    return new Set(live.flatMap(({ id }) => this.#busChecks.onlyIncarnationOf(id) ?? []));
  }
}

type Asked = Pick<RouteFunctionRequest, 'name' | 'requestId' | 'ifGeneration'>;

function send(
  service: Service,
  asked: Asked,
  change: Change,
  trial: boolean,
): Promise<{ readonly laggards: readonly string[] }> {
  const { name, requestId, ifGeneration } = asked;
  switch (change.kind) {
    case 'deploy': {
      const { spec, percent: traffic, tag } = change;
      // Histories call any revision by its number.
      const settings = { oldRevisions: 'public' } as const;
      const document = toFunctionDocument({ name: functionName(name), spec, settings, traffic, tag });
      const request = { requestId, ifGeneration, function: documentToWire(document), trial };
      return service.call('putFunction', request, false);
    }
    case 'route': {
      const { routes, tags: retagged } = change;
      if (routes === 'back') return service.call('rollbackFunction', { ...asked, to: undefined }, false);
      const traffic = routes === 'keep' ? [] : routes.map(({ number, percent }) => [number, percent]);
      const tags = retagged.map((tag) => [tag.name, tag.number]);
      const changes = { traffic: Object.fromEntries(traffic), tags: Object.fromEntries(tags) };
      return service.call('routeFunction', { ...asked, ...changes }, false);
    }
    case 'delete':
      return service.call('deleteFunction', asked, false);
    default:
      return unreachable(change, 'change');
  }
}
