/**
 * The common part of scenarios under traffic: functions, clients that call them, an observer, and faults one
 * after the other. The checks at the end are the same for all (judgement.ts).
 *
 * Clients send requests at a fixed rate through all data planes, half of them over HTTP/2, and retry only
 * refused connections and streams. The observer polls the replicas every 100 ms, and reads all logs. Each
 * fault is repaired before the next. In every scenario, a request may fail if a stopping data plane is just
 * closing its idle connection.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { explain, isBatonError } from '../src/lib/errors.ts';
import { Obstacle } from '../src/lib/waiting.ts';
import { KeyTraffic } from './effects/traffic.ts';
import { Chronicle } from './histories/chronicle.ts';
import { Observer } from './observer.ts';
import { usageOf } from './proc.ts';
import type { ScenarioWorld } from './scenario.ts';
import type { Stage } from './stage.ts';
import { Ledger } from './verifiers/ledger.ts';
import { processesOf, type Usage } from './verifiers/resources.ts';
import { difference } from './views.ts';
import { Caller } from './workloads/caller.ts';
import { ColdBursts, ColdTrickle } from './workloads/cold.ts';
import { RegistryClients } from './workloads/registry.ts';
import { WarmTraffic } from './workloads/warm.ts';

const SETTLE_TIMEOUT_MS = 60_000;
const FIRST_TIMEOUT_MS = 60_000;
const COLD_TIMEOUT_MS = 60_000;
const REST_MS = 1_500;
const PROGRESS_MS = 1_000;

/** Answers with its own name, as simulated sandboxes do, after an optional delay. */
const ECHO = `export default async (_request, env) => {
  if (env.TAKES_MS) await new Promise((resolve) => setTimeout(resolve, Number(env.TAKES_MS)));
  return { function: env.BATON_FUNCTION, sandbox: env.BATON_SANDBOX };
};
`;

export interface PlayOptions {
  /** Functions that are kept warm, and how many sandboxes each has. */
  readonly functions: number;
  readonly sandboxes: number;
  /** Autoscaling of these functions; undefined: the default. */
  readonly timeoutMs?: number;
  /**
   * How long one of these functions takes for a request, so that there is always one in flight. Only with the
   * `process` driver.
   */
  readonly takesMs?: number;
  readonly ratePerSecond: number;
  /** Steady cold starts: one of these functions, which have no sandbox, is called at this interval. */
  readonly cold?: {
    readonly functions: number;
    readonly everyMs: number;
    readonly settings?: Readonly<Record<string, unknown>>;
    /** This many of them have `clone`. */
    readonly cloned?: number;
  };
  /** Clients that register, update, delete and read meanwhile. */
  readonly clients?: number;
}

export class Play {
  readonly world: ScenarioWorld;
  readonly stage: Stage;
  readonly chronicle: Chronicle = new Chronicle();
  readonly ledger: Ledger = new Ledger();
  readonly observer: Observer;
  readonly warmFunctions: readonly string[];
  readonly warm: WarmTraffic;
  readonly cold: ColdBursts;
  /** Replaces the revisions with `clone`, which must end their templates. */
  retireClones: () => Promise<void> = () => Promise.resolve();
  readonly caller: Caller;
  /** Undefined: the scenario has none of them. */
  trickle: ColdTrickle | undefined;
  clients: RegistryClients | undefined;
  readonly keys: KeyTraffic | undefined;
  /** Resources before any traffic. */
  baseline: ReadonlyMap<string, Usage> = new Map();
  /** Before there was any fault. */
  #changesBefore = 0;
  readonly #teller: NodeJS.Timeout;
  #act = 'preparing';
  /** Errors of faults and of their repair. */
  readonly misconduct: string[] = [];
  #artifact: { readonly artifact: string; readonly entry: string } | undefined;

  private constructor(world: ScenarioWorld, options: PlayOptions) {
    const { stage } = world;
    const { chronicle, ledger } = this;
    this.world = world;
    this.stage = stage;
    this.observer = new Observer(stage, chronicle);
    this.caller = new Caller({ targets: stage.dataPlanes, ledger, chronicle });
    this.warmFunctions = Array.from({ length: options.functions }, (_, i) => `warm-${i + 1}`);
    const caller = this.caller;
    const { ratePerSecond } = options;
    this.warm = new WarmTraffic({ caller, chronicle, functions: this.warmFunctions, ratePerSecond });
    this.cold = new ColdBursts({ caller, chronicle, timeoutMs: COLD_TIMEOUT_MS });
    this.keys = stage.store && new KeyTraffic(stage, stage.store, chronicle);
    this.#teller = setInterval(() => this.#tell(), PROGRESS_MS);
  }

  /** Resolves when there is steady traffic and all views agree. */
  static async open(world: ScenarioWorld, options: PlayOptions): Promise<Play> {
    const play = new Play(world, options);
    const { observer, chronicle, stage, warm } = play;
    const { functions, sandboxes, timeoutMs, takesMs, cold, clients, ratePerSecond } = options;
    try {
      observer.start();
      await play.deploy(play.warmFunctions, {
        min: sandboxes,
        ...(timeoutMs === undefined ? {} : { timeoutMs }),
        ...(takesMs === undefined ? {} : { env: { TAKES_MS: String(takesMs) } }),
      });
      if (cold !== undefined) await play.#prepareCold(cold);
      if (clients !== undefined) play.clients = await RegistryClients.prepare(stage, observer, chronicle);
      await play.untilSettled(SETTLE_TIMEOUT_MS);
      await play.#untilAtRest();
      play.baseline = play.usage();
      await play.keys?.deploy();
      play.#changesBefore = chronicle.leaderChanges;
      play.trickle?.start();
      play.keys?.start();
      if (clients !== undefined) play.clients?.start(clients, world.random.fork('clients'));
      if (functions > 0) warm.start();
      await stage.until('the first requests', FIRST_TIMEOUT_MS, () => {
        return functions === 0 || warm.sent - warm.open >= ratePerSecond;
      });
      return play;
    } catch (error) {
      await play.stop();
      throw error;
    }
  }

  async #prepareCold({
    functions: count,
    everyMs,
    settings,
    cloned = 0,
  }: NonNullable<PlayOptions['cold']>): Promise<void> {
    const names = Array.from({ length: count }, (_, i) => `cold-${i + 1}`);
    // It has no sandbox any more when it is called the next time.
    const keys = { stableWindowMs: 2_000, scaleToZeroGraceMs: 0, ...settings };
    await this.deploy(names.slice(0, cloned), { clone: true, ...keys });
    await this.deploy(names.slice(cloned), keys);
    this.retireClones = () => this.deploy(names.slice(0, cloned), keys);
    this.trickle = new ColdTrickle(this.cold, names, everyMs);
  }

  /**
   * Deploys functions that answer with their names. The first one goes through the command line; the others
   * share its artifact.
   */
  async deploy(names: readonly string[], settings: Readonly<Record<string, unknown>>): Promise<void> {
    const { stage } = this;
    this.#artifact ??= await this.#upload();
    for (const name of names)
      await stage.api.putFunction(
        { name, ...this.#artifact, ...settings },
        { ifGeneration: undefined, trial: false },
      );
  }

  async #upload(): Promise<{ readonly artifact: string; readonly entry: string }> {
    const { stage } = this;
    const file = join(stage.directory, 'echo.mjs');
    writeFileSync(file, ECHO);
    await stage.baton('deploy', file, '--name', 'echo', '--no-trial');
    const { spec } = await stage.api.call('getFunction', { name: 'echo' });
    return { artifact: spec?.artifact ?? '', entry: spec?.entry ?? '' };
  }

  /** Shows a message during the run. */
  say(act: string): void {
    this.#act = act;
    this.#tell();
  }

  /** Rendered when it is shown, because it may change many times a second. */
  note(act: string): void {
    this.#act = act;
  }

  #tell(): void {
    const { leader } = this.chronicle;
    const { begun, failed } = this.ledger;
    this.world.progress(
      `${this.#act}  leader ${leader.id} of term ${leader.term}  requests ${begun}, ${failed} failed, ${this.warm.open + this.cold.open} open`,
    );
  }

  /**
   * Runs the faults. An error ends them and is reported at the end; everything is repaired, and the clients'
   * results are still checked.
   */
  async act(faults: () => Promise<void>): Promise<void> {
    try {
      await faults();
    } catch (error) {
      await this.#blame(error);
    }
    this.say('healing');
    await this.stage.heal().catch((error: unknown) => this.#blame(error));
  }

  async #blame(error: unknown): Promise<void> {
    if (isBatonError(error, 'canceled')) {
      await this.stop();
      throw error;
    }
    this.misconduct.push(explain(error));
  }

  /** One fault, from the strike to the repair; `strike` returns what shows that it happened. */
  async fault(kind: string, target: string, strike: () => Promise<string>): Promise<void> {
    const over = this.chronicle.fault(kind, target);
    this.keys?.burst();
    try {
      over(await strike());
    } catch (error) {
      if (isBatonError(error, 'canceled')) throw error;
      throw new Error(`${kind} of ${target}`, { cause: error });
    }
  }

  /** Waits for a leader in a higher term. @returns the leader, and when it began */
  untilLeaderAfter(term: number, timeoutMs: number): Promise<{ id: string; term: number; fromMs: number }> {
    return this.stage.until(`a leader after term ${term}`, timeoutMs, () => {
      this.observer.read();
      return this.chronicle.leaderAfter(term);
    });
  }

  /**
   * Waits until leader, workers and data planes agree, and every function has the right number of sandboxes.
   * @param among functions to compare: those with steady cold starts change all the time
   */
  async untilSettled(timeoutMs: number, among: (name: string) => boolean = () => true): Promise<void> {
    await this.stage.until('all views to agree', timeoutMs, async () => {
      const differs = await difference(this.stage, this.observer, among);
      if (differs === undefined) return true;
      this.note(`waiting until all views agree: ${differs}`);
      return new Obstacle(differs);
    });
  }

  /** Workers boot spare processes a second after the last start. */
  async #untilAtRest(): Promise<void> {
    let processes = 0;
    let sinceMs = 0;
    await this.stage.until('the processes to be idle', SETTLE_TIMEOUT_MS, () => {
      const nowMs = performance.now();
      const running = processesOf(this.usage());
      if (running !== processes) sinceMs = nowMs;
      processes = running;
      return nowMs - sinceMs >= REST_MS;
    });
  }

  /** Since all views agreed, before the first fault. */
  get leaderChanges(): number {
    return this.chronicle.leaderChanges - this.#changesBefore;
  }

  usage(): Map<string, Usage> {
    const running = this.stage.members.map(({ id }) => ({ id, pid: this.stage.pid(id) ?? 0 }));
    const used = usageOf(running.map(({ pid }) => pid));
    const usage = new Map<string, Usage>();
    for (const { id, pid } of running) {
      const own = used.get(pid);
      if (own !== undefined) usage.set(id, own);
    }
    return usage;
  }

  /** Stops the workloads; open requests end by themselves or with their connections. */
  async stop(): Promise<void> {
    clearInterval(this.#teller);
    this.warm.stop();
    this.trickle?.stop();
    this.keys?.stop();
    await this.clients?.stop();
    await this.observer.stop();
    this.caller.close();
  }
}
