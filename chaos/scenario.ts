/** The options and the result of a scenario. */
import type { Prng } from '../src/lib/prng.ts';
import type { Timeline } from './histories/chronicle.ts';
import type { HostStage } from './hosts/stage.ts';
import type { DiskFault } from './nemesis.ts';
import type { StagePlan } from './stage-plan.ts';
import type { Stage } from './stage.ts';
import type { Verdict } from './verifiers/verdict.ts';

export interface ScenarioOptions {
  readonly seed: number;
  /**
   * Number of strikes, rounds or kills; undefined: the scenario's default, or as many as there is time for.
   */
  readonly count?: number | undefined;
  /** How long faults go on; undefined: the scenario's default, which may be a count. */
  readonly faultsMs?: number | undefined;
  /** One of many runs: at most twenty seconds of faults, if neither of them is given. */
  readonly isShort?: boolean | undefined;
  /** The beginnings of the rows that `damage` plays; undefined: all. */
  readonly only?: readonly string[] | undefined;
  readonly disks?: readonly DiskFault[] | undefined;
}

export interface ScenarioWorld {
  readonly stage: Stage;
  readonly options: ScenarioOptions;
  readonly random: Prng;
  /** Shown while the run goes on. */
  progress(line: string): void;
}

export interface ScenarioResult {
  readonly verdicts: Readonly<Record<string, Verdict>>;
  /** How many of each kind. */
  readonly faults: Readonly<Record<string, number>>;
  readonly leaderChanges: number;
  /** The scenario's own number of rounds or the like; undefined: it has only its faults. */
  readonly steps?: readonly object[];
  /** The scenario's own keys in the JSON. */
  readonly figures: Readonly<Record<string, unknown>>;
  /** Lines for people. */
  readonly summary: readonly string[];
  readonly timeline: Timeline;
  /** SVG by name, such as of histories that are not linearizable. */
  readonly pictures: ReadonlyMap<string, string>;
}

export interface Scenario {
  readonly name: string;
  readonly about: string;
  /** The cluster, where it differs from the default. */
  readonly plan: Partial<StagePlan>;
  /** Installs what only this scenario needs. @throws BatonError that says how to get it */
  readonly prepare?: (progress: (line: string) => void) => Promise<void>;
  play(world: ScenarioWorld): Promise<ScenarioResult>;
}

/** Runs on three installations of `baton host`, which always have TLS. */
export interface HostScenario extends Pick<Scenario, 'name' | 'about' | 'prepare'> {
  readonly plan?: undefined;
  playOnHosts(stage: HostStage, options: ScenarioOptions, random: Prng): Promise<ScenarioResult>;
}

export type AnyScenario = Scenario | HostScenario;
