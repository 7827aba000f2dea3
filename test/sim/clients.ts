/** Users: they update functions, call them, and remember what they were promised. */
import { createHash } from 'node:crypto';
import { Ledger, SERVED } from '../../chaos/verifiers/ledger.ts';
import { documentToWire } from '../../src/api/resources/documents/document.ts';
import { parseFunctionDocument, toFunctionDocument } from '../../src/api/resources/documents/spec.ts';
import { FOLLOW_TIMEOUT_MS } from '../../src/control-plane/leader/new-leader.ts';
import { CAPABILITIES } from '../../src/core/model/capabilities.ts';
import { isBatonError } from '../../src/lib/errors.ts';
import { digest, type Digest } from '../../src/lib/ids.ts';
import type { Prng } from '../../src/lib/prng.ts';
import type { PutFunctionReply } from '../../src/wire/gen/baton/api/v1/api.ts';
import { SimProcess } from './process.ts';
import { shuffled } from './shuffled.ts';
import type { SimAnswer } from './sim-http.ts';
import type { SimReply } from './sim-sandboxes.ts';
import { Updates, type Update } from './updates.ts';
import type { SimDataPlane, SimReplica } from './members.ts';
import type { World } from './world.ts';

export const ARTIFACT: Digest = digest(createHash('sha256').update('simulated').digest('hex'));

export interface Updated {
  readonly updates: Updates;
  /** 0: it scales to zero after a second. */
  readonly min: number;
  /**
   * The last update that each incarnation of a data plane followed when it was acknowledged; it never goes
   * back behind that.
   */
  readonly followed: Map<SimProcess, number>;
  /** By data plane: the last update whose reply did not name it as a laggard. */
  readonly confirmed: Map<string, number>;
  /** The last update that binds every connected data plane, laggards included, and the time of its reply. */
  binding?: { readonly number: number; readonly atMs: number };
}

export function newFunction(name: string, min = 1): Updated {
  return { min, updates: new Updates(name), followed: new Map(), confirmed: new Map() };
}

export interface CallCounts {
  readonly sent: number;
  readonly ok: number;
  readonly failed: number;
}

const PATIENCE_MS = 15_000;
/** The leader has heard a data plane that is back by then, and it the leader. */
const REACH_MS = 3_000;
/** A worker that is back has reported to the leader by then. */
const REGISTER_MS = 1_000;
/** A later reply may mean that the leader has given up waiting for the new revision. */
const IN_TIME_MS = 0.9 * FOLLOW_TIMEOUT_MS;

export class Clients {
  readonly functions: readonly Updated[];
  readonly ledger: Ledger = new Ledger();
  readonly #world: World;
  readonly #random: Prng;
  readonly #process: SimProcess;
  running = true;

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random.fork('clients');
    this.#process = new SimProcess('client', world.scheduler);
    this.functions = Array.from({ length: world.options.functions }, (_, i) => newFunction(`fn-${i + 1}`));
  }

  start(): void {
    for (const fn of this.functions) {
      void this.#writer(fn);
      void this.#caller(fn);
    }
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#process.clock.after(ms, resolve));
  }

  async #writer(fn: Updated): Promise<void> {
    while (this.running) {
      await this.update(fn, this.#draw(fn), () => this.running);
      await this.#sleep(200 + this.#random.below(1_500));
    }
  }

  #draw({ updates }: Updated): Update {
    const roll = this.#random.below(8);
    if (roll === 0 && updates.mayRollBack) return { kind: 'roll back' };
    return { kind: 'deploy', percent: roll < 3 && updates.attempted > 0 ? 30 : 100 };
  }

  /** Tries until it is acknowledged or no longer wanted, always under the same request id. */
  async update(fn: Updated, update: Update, isWanted: () => boolean = () => true): Promise<void> {
    const number = fn.updates.begin(update);
    const beganMs = this.#world.nowMs;
    const version = this.#world.leader()?.controlPlane?.clusterVersion() ?? 0;
    let requestId: string | undefined;
    for (;;) {
      // Only the first version must be there, whatever happens.
      if (!isWanted() && number > 1) return;
      const [replica] = shuffled(this.#world.alive(this.#world.replicas), this.#random);
      if (replica?.service !== undefined && replica.controlPlane?.isReady() === true) {
        requestId ??= `${replica.controlPlane.raft().commit}-${fn.updates.name}-${number}`;
        const outcome = await Promise.race([
          this.#send(replica.service, fn, number, update, requestId).then(
            (reply) => ({ reply }),
            (error: unknown) => ({ error }),
          ),
          this.#sleep(4_000).then(() => undefined),
        ]);
        if (outcome !== undefined && 'reply' in outcome) {
          fn.updates.acknowledged = Math.max(fn.updates.acknowledged, number);
          // At scale zero, the last good revision may serve until a new one has started.
          if (fn.min === 0 && update.kind === 'deploy') return;
          const tookMs = this.#world.nowMs - beganMs;
          const mustServe = tookMs < IN_TIME_MS && this.#hadUsableWorker(update, tookMs);
          if (mustServe && version >= CAPABILITIES.settledRoutes)
            fn.binding = { number, atMs: this.#world.nowMs };
          return this.#acknowledged(fn, number, outcome.reply);
        }
        const error = outcome?.error;
        if (isBatonError(error, 'request-expired')) return;
        // A refused request is spent: whoever tries again asks anew.
        if (isBatonError(error, 'trial-failed') || isBatonError(error, 'conflict')) requestId = undefined;
      }
      await this.#sleep(50 + this.#random.below(200));
    }
  }

  /**
   * Without one, the reply may come early, and the last good revision may return (RT8). The reply itself is
   * no evidence.
   */
  #hadUsableWorker(update: Update, tookMs: number): boolean {
    if (update.kind === 'deploy' && update.cannotStart) return false;
    const ms = tookMs + REGISTER_MS;
    return this.#world.workers.some(
      ({ id, process }) => process?.hasRunFor(ms) === true && this.#world.isWithinReach(id, ms),
    );
  }

  #send(
    service: NonNullable<SimReplica['service']>,
    { updates: { name }, min }: Updated,
    number: number,
    update: Update,
    requestId: string,
  ): Promise<Pick<PutFunctionReply, 'specIndex' | 'generation' | 'laggards'>> {
    const asked = { requestId, ifGeneration: undefined };
    if (update.kind === 'roll back')
      return service.call('rollbackFunction', { ...asked, name, to: undefined }, false);
    const document = parseFunctionDocument({
      name,
      artifact: ARTIFACT,
      entry: 'index.mjs',
      env: { VERSION: String(number) },
      stableWindowMs: update.tag === undefined ? 2_000 : 60_000,
      keepPausedMs: 60_000,
      min,
      ...(min === 0 && { stableWindowMs: 1_000, scaleToZeroGraceMs: 0, keepPausedMs: 0 }),
      traffic: update.percent,
      ...(update.tag !== undefined && { tag: update.tag }),
      ...(update.cannotStart && { selector: { rack: 'none' } }),
      ...(this.#world.options.hasSettings && { routes: [`${name}.test`] }),
    });
    const trial = this.#random.below(3) === 0 && !update.cannotStart;
    const request = { ...asked, function: documentToWire(toFunctionDocument(document)), trial };
    return service.call('putFunction', request, false);
  }

  #acknowledged(
    { updates, followed, confirmed }: Updated,
    number: number,
    { laggards, specIndex, generation }: Pick<PutFunctionReply, 'specIndex' | 'generation' | 'laggards'>,
  ): void {
    const rows = this.#world.leader()?.controlPlane?.leading().dataPlanes() ?? [];
    for (const { id } of this.#world.planes) if (!laggards.includes(id)) confirmed.set(id, number);
    for (const row of rows) {
      const process = this.#world.planes.find(({ id }) => id === row.id)?.process;
      const follows = row.live && row.specIndex >= specIndex && !laggards.includes(row.id);
      if (follows && process !== undefined)
        followed.set(process, Math.max(followed.get(process) ?? 0, number));
    }
    this.#world.tell(
      `${updates.name}: update ${number} acknowledged, generation ${generation}${laggards.length === 0 ? '' : `, laggards ${laggards.join(' ')}`}`,
    );
  }

  async #caller(fn: Updated): Promise<void> {
    while (this.running) {
      if (fn.updates.acknowledged > 0) void this.call(fn, undefined);
      await this.#sleep(this.#world.options.callEveryMs * (0.4 + 1.2 * this.#random.float()));
    }
  }

  /** @returns true when the function itself answered */
  async call(fn: Updated, through: SimDataPlane | undefined): Promise<boolean> {
    const plane = through ?? shuffled(this.#world.alive(this.#world.planes), this.#random)[0];
    if (plane?.plane === undefined) return false;
    const { updates } = fn;
    const since = Math.max(this.#followedBy(plane, fn), this.#bindingFor(plane, fn));
    const answer = await this.#ask(updates.name, plane);
    if (answer?.status !== 200) return false;
    const { name, version, sandbox } = JSON.parse(answer.body) as SimReply;
    if (name !== updates.name)
      this.#world.violation(`R7: ${updates.name} was answered by ${sandbox} of ${name}`);
    if (!updates.mayAnswer(Number(version), since) && plane.process?.alive === true)
      this.#world.violation(
        `R8: ${name}: version ${version} answered a request sent after update ${since} was confirmed`,
      );
    return true;
  }

  /** The last update that a request through it must take account of. */
  #followedBy({ id, plane, process }: SimDataPlane, { followed, confirmed }: Updated): number {
    const own = (process === undefined ? undefined : followed.get(process)) ?? 0;
    // Began from its file and nobody has led since, or out of reach for so long that the leader confirmed
    // without it: it was no live one then, and knows no better.
    const isHeard = plane?.isConfirmed === true && this.#world.isWithinReach(id, REACH_MS);
    return Math.max(own, isHeard ? (confirmed.get(id) ?? 0) : 0);
  }

  /**
   * R8: once a data plane has had the leader's tables after a reply, it does not matter whether the reply
   * named it.
   */
  #bindingFor({ process }: SimDataPlane, { binding }: Updated): number {
    const connectedMs = (process && this.#world.connectedMs.get(process)) ?? 0;
    return binding !== undefined && connectedMs > binding.atMs ? binding.number : 0;
  }

  /** LEDGER: whoever is still there is answered once. */
  async #ask(name: string, { id, front }: SimDataPlane): Promise<SimAnswer | undefined> {
    const now = (): number => this.#world.nowMs;
    const call = this.ledger.begin({ workload: 'calls', function: name, via: id, dueMs: now() });
    let hasLeft = false;
    const answer = await Promise.race([
      new Promise<SimAnswer>((resolve) => {
        front.send(`/function/${name}`, [], (given) => {
          if (hasLeft) return;
          this.ledger.end(call, given.status === 200 ? SERVED : `${given.status} ${given.reason}`, now());
          resolve(given);
        });
      }),
      this.#sleep(PATIENCE_MS).then(() => undefined),
    ]);
    hasLeft = answer === undefined;
    if (hasLeft) this.ledger.end(call, 'no answer', now());
    return answer;
  }

  get calls(): CallCounts {
    const { begun, failed, open } = this.ledger;
    return { sent: begun, ok: begun - failed - open, failed };
  }
}
