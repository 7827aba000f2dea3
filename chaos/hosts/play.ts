/**
 * The common part of scenarios with whole hosts: rounds of one fault under traffic, and their result.
 *
 * Faults hit the leader's host and a follower's in turn, and seed 1 begins with the leader's. A campaign has
 * three faults in a run. The set-up takes about 40 s, and a fault about 30 s.
 *
 * Besides the checks of each scenario, and `processes` and `observed` for leaders, these apply:
 *
 *   bytes     every response has the right bytes
 *   limit     the concurrency limit holds
 *   once      the open POST arrives once
 *   calls     every call with a 202 runs, and every tick
 *   watchdog  no process is restarted as hung, except those that `host-hang` suspends
 *   conduct   each fault left evidence, such as dropped packets or a lost file, and every process took part
 *             again after the repair
 */
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { explain } from '../../src/lib/errors.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { drawn, pick } from '../draw.ts';
import { Extent } from '../extent.ts';
import type { ScenarioOptions, ScenarioResult } from '../scenario.ts';
import { judgeEffects } from '../verifiers/effects.ts';
import { figuresOf, judgeSafety, stepOf, summaryOf, type Round } from '../verifiers/hosts.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';
import { judgeWatchdog } from '../verifiers/watchdog.ts';
import { Functions, type Cast } from './functions.ts';
import type { HostStage } from './stage.ts';
import { Traffic } from './traffic.ts';

/** The spread moves the fault against the cluster's timers. */
const WARM_UP_MS = { least: 1_000, spread: 1_000 };
const SHORT_ROUNDS = 3;

/** With `all`, the functions are placed as for the leader's host. */
export type Aim = 'leader' | 'follower' | 'all';

export interface Scene {
  readonly victim: HostMachine;
  /** For reports. */
  readonly target: string;
  readonly cast: Cast;
  readonly traffic: Traffic;
}

/** When a fault and its repair began, by the chronicle. */
export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

export class HostPlay {
  readonly stage: HostStage;
  readonly options: ScenarioOptions;
  readonly random: Prng;
  readonly functions: Functions;
  readonly rounds: Round[] = [];
  /** The processes that a watchdog must restart, as in {@link HostStage.readRestarts}. */
  readonly hangs: string[] = [];
  readonly #firstTerm: number;
  readonly #misconduct: string[] = [];

  private constructor(
    stage: HostStage,
    options: ScenarioOptions,
    random: Prng,
    functions: Functions,
    term: number,
  ) {
    this.stage = stage;
    this.options = options;
    this.random = random;
    this.functions = functions;
    this.#firstTerm = term;
  }

  static async open(stage: HostStage, options: ScenarioOptions, random: Prng): Promise<HostPlay> {
    stage.progress('deploying the functions …');
    await stage.untilWhole();
    const functions = await Functions.create(stage);
    const { term } = await stage.api.call('getStatus', { brief: true });
    return new HostPlay(stage, options, random, functions, term);
  }

  /**
   * Takes the aims in turn; seed 1 begins with the first. An error ends the rounds, and fails the check
   * `conduct`.
   */
  async repeat(usual: number, aims: readonly Aim[], play: (aim: Aim) => Promise<void>): Promise<void> {
    const { options, stage } = this;
    const count = options.isShort === true ? SHORT_ROUNDS : usual;
    const extent = new Extent(options, { kind: 'times', count }, 'fault', () => stage.chronicle.now());
    try {
      for (let done = 0; extent.goesOn(done); done++) {
        const aim = aims.at((options.seed + done - 1) % aims.length) ?? 'leader';
        stage.progress(`${extent.tell(done)}: ${aim}`);
        await play(aim);
      }
    } catch (error) {
      this.#misconduct.push(explain(error));
    }
  }

  /**
   * Places functions on a victim, and keeps up traffic through the other hosts until the cluster is whole
   * again.
   * @param prepare runs before the traffic begins
   */
  async round(
    aim: Aim,
    strike: (scene: Scene) => Promise<Span>,
    prepare?: (victim: HostMachine) => Promise<void>,
  ): Promise<void> {
    const { stage, random, functions } = this;
    const { testbed, chronicle } = stage;
    const leader = await stage.untilWhole();
    const victim = aim === 'follower' ? pick(random, testbed.othersThan(leader)) : leader;
    const others = testbed.othersThan(victim);
    const cast = await functions.arrange(victim, pick(random, others));
    await prepare?.(victim);
    const traffic = new Traffic(stage, cast, others);
    traffic.start();
    await stage.pause(drawn(random, WARM_UP_MS));
    // The leader may have changed meanwhile.
    const role = (await stage.untilWhole()) === victim ? 'leader' : 'follower';
    const target = aim === 'all' ? 'all hosts' : `${victim.name} (${role})`;
    const { fromMs, toMs } = await strike({ victim, target, cast, traffic });
    try {
      await stage.untilWhole();
    } finally {
      this.rounds.push({
        target,
        time: new Date(Date.now() - chronicle.now() + fromMs).toISOString(),
        repairMs: Math.round(toMs - fromMs),
        observations: await traffic.stop(fromMs),
        slowPostStarts: traffic.slowPostStarts,
        processStarts: new Set(stage.sink.of(cast.job, 'beat').map(({ sandbox }) => sandbox)).size,
      });
    }
    await functions.remove(cast);
  }

  result(verdicts: Readonly<Record<string, Verdict>>): ScenarioResult {
    const { rounds, stage } = this;
    const { chronicle } = stage;
    const { leaders, violations } = stage.readLeaders(this.#firstTerm);
    const timeline = chronicle.timeline();
    const faults: Record<string, number> = {};
    for (const { kind } of chronicle.faults) faults[kind] = (faults[kind] ?? 0) + 1;
    const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b, 0);
    const failures = sum(timeline.failed);
    const effects = stage.keyCallers.judge();
    return {
      verdicts: {
        ...verdicts,
        ...(rounds.length > 0 && { ...judgeSafety(rounds), effects: judgeEffects(effects) }),
        watchdog: judgeWatchdog(stage.readRestarts(), this.hangs),
        observed: verdict(leaders.size === 0 ? ['no leader in the logs'] : violations, 'one leader per term'),
        conduct: verdict(
          this.#misconduct,
          'each fault took effect, and the cluster was whole after its repair',
        ),
      },
      faults,
      leaderChanges: chronicle.leaderChanges,
      steps: rounds.map(stepOf),
      figures: { requests: sum(timeline.served) + failures, failures, work: figuresOf(rounds) },
      summary: rounds.length > 0 ? summaryOf(rounds) : [],
      timeline,
      pictures: effects.pictures,
    };
  }
}
