/**
 * Clients that deploy, route and delete, and the leader's side of it as the API has it
 * (control-plane/functions/registrations.ts): a trial before the truth, a command under a request id, an
 * answer once every live data plane follows. A client that insists goes on under the same id until it has an
 * answer; the others may be left not knowing.
 */
import { nextNumber, revisionInUse } from '../../../../src/core/metadata/changes.ts';
import type { TrialPlan } from '../../../../src/core/leader/nodes.ts';
import type { TrialResult } from '../../../../src/core/leader/types.ts';
import type { FunctionSpec } from '../../../../src/core/model/function.ts';
import type {
  DeleteFunction,
  MetadataOutcome,
  ProposedCommand,
  PutFunction,
  RequestId,
  RouteFunction,
} from '../../../../src/core/model/metadata.ts';
import { functionUid, type DataPlaneId, type FunctionName, type SandboxId } from '../../../../src/lib/ids.ts';
import type { EventQueue } from '../../../sim/event-queue.ts';
import { incarnationOf, type DataPlaneMember } from './interfaces.ts';
import type { LeaderProcess } from './leader-process.ts';
import { Mutations, type Mutation } from '../checks/client-mutations.ts';
import { textOf } from '../checks/committed-registry.ts';
import { ended, tell, type Coroutine } from './coroutine.ts';

const AGAIN_MS = 100;
/** A client hears nothing from a leader that died with its question. */
const UNANSWERED_MS = 5_000;
/** No function gets there. */
const GENERATION_OF_NONE = Number.MAX_SAFE_INTEGER;

type Asked<T> = Omit<T, 'requestId' | 'ifGeneration' | 'deployment'>;
type Change = Asked<PutFunction> | Asked<RouteFunction> | Asked<DeleteFunction>;

export type RouteChange = Pick<RouteFunction, 'routes' | 'tags'>;

export interface DeployOptions {
  readonly percent: number;
  readonly tag: string;
  readonly trial: boolean;
  readonly insists: boolean;
}

interface Wish {
  readonly mutation: Mutation;
  readonly change: Change;
  readonly trial: boolean;
  readonly insists: boolean;
}

type Reply =
  | {
      readonly kind: 'done';
      readonly specIndex: number;
      readonly followers: ReadonlySet<string>;
    }
  | { readonly kind: 'refused' }
  | { readonly kind: 'unclear' };

const REFUSED: Reply = { kind: 'refused' };
const UNCLEAR: Reply = { kind: 'unclear' };

export interface RegistrarOptions {
  readonly keptRevisions: number;
  readonly queue: EventQueue;
  readonly leader: () => LeaderProcess | undefined;
  readonly dataPlane: (id: DataPlaneId) => DataPlaneMember | undefined;
}

export class Registrar {
  readonly mutations: Mutations = new Mutations();
  readonly #options: RegistrarOptions;
  #ids = 0;

  constructor(options: RegistrarOptions) {
    this.#options = options;
  }

  deploy(name: FunctionName, spec: FunctionSpec, { percent, tag, trial, insists }: DeployOptions): void {
    this.#wish({ kind: 'put-function', name, spec, origin: '', percent, tag }, trial, insists);
  }

  route(name: FunctionName, { routes, tags }: RouteChange, insists: boolean): void {
    this.#wish({ kind: 'route-function', name, routes, tags }, false, insists);
  }

  delete(name: FunctionName, insists: boolean): void {
    this.#wish({ kind: 'delete-function', name }, false, insists);
  }

  // ---- the client -----------------------------------------------------------------------------------------

  #wish(change: Change, trial: boolean, insists: boolean): void {
    this.#ask({ mutation: this.mutations.begin(change.name), change, trial, insists }, undefined);
  }

  /** @param sent under which it may have taken effect already */
  #ask(wish: Wish, sent: RequestId | undefined): void {
    const leader = this.#options.leader();
    if (leader === undefined) return this.#hear(wish, sent, sent === undefined ? REFUSED : UNCLEAR);
    const id = sent ?? { base: leader.metadata.appliedIndex, nonce: `c${++this.#ids}` };
    if (sent === undefined) wish.mutation.requestIds.push(textOf(id));
    let isOver = false;
    const hear = (reply: Reply): void => {
      if (isOver) return;
      isOver = true;
      this.#hear(wish, id, reply);
    };
    this.#options.queue.after(UNANSWERED_MS, () => hear(UNCLEAR));
    tell(this.#change(leader, wish, id), hear);
  }

  #hear(wish: Wish, sent: RequestId | undefined, reply: Reply): void {
    const { mutation, insists, change } = wish;
    if (reply.kind === 'done') {
      mutation.outcome = 'acknowledged';
      mutation.specIndex = reply.specIndex;
      mutation.followers = reply.followers;
      return;
    }
    const isRefused = reply.kind === 'refused';
    if (!insists || (isRefused && sent !== undefined && change.kind !== 'put-function')) {
      mutation.outcome = isRefused ? 'refused' : 'unknown';
      return;
    }
    // A refused request is spent: whoever tries again asks anew.
    const again = isRefused ? { ...wish, trial: false } : wish;
    this.#options.queue.after(AGAIN_MS, () => this.#ask(again, isRefused ? undefined : sent));
  }

  // ---- the leader -----------------------------------------------------------------------------------------

  *#change(leader: LeaderProcess, { change, trial }: Wish, requestId: RequestId): Coroutine<Reply> {
    const asked = { requestId, ifGeneration: undefined };
    if (change.kind !== 'put-function')
      return yield* this.#followed(leader, yield* proposed(leader, { ...change, ...asked }));
    if (trial && !(yield* ended<boolean>((onEnd) => leader.readIndex(onEnd)))) return UNCLEAR;
    const result = trial ? yield* tried(leader, change, requestId) : undefined;
    if (result?.ok === false && result.reason !== 'no-capacity') {
      const told = yield* spend(leader, change.name, requestId);
      if (told !== undefined) return told;
    }
    const sandbox: SandboxId | undefined = result?.ok === true ? result.sandbox : undefined;
    const createdMs = Math.floor(this.#options.queue.nowMs);
    const keep = revisionsToKeep(leader, change.name, this.#options.keptRevisions);
    const deployment = { epoch: leader.fence.epoch, createdMs, keep };
    const outcome = yield* proposed(leader, { ...change, ...asked, deployment });
    // Where it took effect, the leader has adopted it.
    if (sandbox !== undefined) leader.endTrial(sandbox);
    return yield* this.#followed(leader, outcome);
  }

  /** The answer, once data planes follow what was put. */
  *#followed(leader: LeaderProcess, outcome: MetadataOutcome | 'overtaken'): Coroutine<Reply> {
    if (outcome === 'overtaken') return UNCLEAR;
    if (outcome.kind !== 'put' && outcome.kind !== 'deleted') return REFUSED;
    const { uid, specIndex } = outcome;
    if (outcome.kind === 'put' && outcome.generation === 1)
      return { kind: 'done', specIndex, followers: new Set() };
    const laggards = yield* ended<readonly DataPlaneId[]>((onEnd) =>
      leader.waitForRoutes(uid, specIndex, onEnd),
    );
    // A leader that was deposed meanwhile has waited for nobody.
    if (leader.state !== 'leading') return UNCLEAR;
    const followers = leader.core.dataPlanes().flatMap(({ id, live }) => {
      const dataPlane = live && !laggards.includes(id) ? this.#options.dataPlane(id) : undefined;
      const isHeard = dataPlane !== undefined && leader.incarnations.get(id) === dataPlane.incarnation.ms;
      return isHeard ? [incarnationOf(dataPlane)] : [];
    });
    return { kind: 'done', specIndex, followers: new Set(followers) };
  }
}

/** What serves is not pruned, however many deployments wait to take over. */
function revisionsToKeep({ metadata, core }: LeaderProcess, name: FunctionName, kept: number): number {
  const record = metadata.get(name);
  return Math.max(kept, record === undefined ? 0 : core.revisionsInUse(record.uid));
}

/** Undefined: there is nothing to try, or nowhere. */
function* tried(
  leader: LeaderProcess,
  { name, spec }: Asked<PutFunction>,
  requestId: RequestId,
): Coroutine<TrialResult | undefined> {
  const { metadata } = leader;
  const record = metadata.get(name);
  const isMade = record !== undefined && revisionInUse(record, { spec }) !== undefined;
  if (metadata.hasDecided(requestId) || isMade || !leader.hasRoom) return undefined;
  const uid = record?.uid ?? functionUid(0);
  const generation = (record?.generation ?? 0) + 1;
  const plan: TrialPlan = { uid, name, number: nextNumber(record), generation, spec };
  return yield* ended<TrialResult>((onEnd) => leader.trial(plan, onEnd));
}

function* proposed(
  leader: LeaderProcess,
  command: ProposedCommand,
): Coroutine<MetadataOutcome | 'overtaken'> {
  return yield* ended<MetadataOutcome | 'overtaken'>((onEnd) => leader.propose(command, onEnd));
}

/**
 * Before a refusal that the state machine has not made. Undefined: the id is taken, and the put, proposed,
 * hears the outcome of before.
 */
function* spend(
  leader: LeaderProcess,
  name: FunctionName,
  requestId: RequestId,
): Coroutine<Reply | undefined> {
  const ifGeneration = GENERATION_OF_NONE;
  const outcome = yield* proposed(leader, { kind: 'delete-function', requestId, name, ifGeneration });
  if (outcome === 'overtaken') return UNCLEAR;
  return outcome.kind === 'generation-mismatch' ? REFUSED : undefined;
}
