/** Plays one history, checks the cluster after its faults, and prints a counterexample as a script. */
import * as fc from 'fast-check';
import { checkProperty } from '../check.ts';
import { Cluster } from './model/cluster.ts';
import type { History } from './histories/generators.ts';
import { checkAfterFaults } from './checks/after-faults.ts';
import { shorten } from './histories/shorten.ts';
import { finish, membersOf, REPLICAS, type ClusterSize, type TestCluster } from './test-cluster.ts';
import { take, tell } from './histories/steps.ts';

/** Shortening takes minutes: it can be left out where only the failure counts. */
const SHORTENS = process.env['BATON_TEST_SHORTEN'] !== 'no';
const SHORTENING_BUDGET = SHORTENS ? 2_000 : 0;
const RECOVERY_MS = 5_000;
const ATTEMPTS = 3;

/** The steps, one after the other. Throws where a promise is broken. */
export function* play<T>(cluster: TestCluster<T>, { steps }: History): Generator<T, void, void> {
  for (const step of steps) {
    const taken = take(cluster, step);
    if (taken !== undefined) yield taken;
  }
}

/**
 * Its faults may have left nobody who could lead: a run without a failover shows nothing, so it ends them a
 * little earlier.
 */
export function* demandFailover<T>(cluster: TestCluster<T>): Generator<T, void, void> {
  if (cluster.failovers > 0) return;
  cluster.endFaults();
  for (let i = 0; i < ATTEMPTS && cluster.failovers === 0; i++) {
    yield cluster.run(RECOVERY_MS);
    yield cluster.failOver('dead', 0);
  }
}

/** Throws with what is wrong once faults have stopped. */
export function* rest<T>(cluster: TestCluster<T>): Generator<T, void, void> {
  const wrong = yield* checkAfterFaults(cluster);
  if (wrong !== undefined) throw new Error(wrong);
}

/** By the cores, to its rest. @throws Error with the promise that is broken */
export function runToRest(history: History): Cluster {
  const cluster = new Cluster(history.random, history.of);
  finish(play(cluster, history));
  finish(rest(cluster));
  return cluster;
}

const count = (n: number, what: string): string => `${n} ${what}${n === 1 ? '' : 's'}`;
const tellSize = ({ workers, dataPlanes, servers }: ClusterSize): string =>
  `${REPLICAS} replicas, ${count(workers, 'worker')}, ${count(dataPlanes, 'data plane')}, ${count(servers, 'server')}`;

export function script({ random, of, steps }: History): string {
  const members = membersOf(of);
  return [
    `a cluster of ${tellSize(of)} (random ${random}):`,
    ...steps.map((step, at) => `  ${String(at + 1).padStart(2)}. ${tell(step, members)}`),
    '  then all faults end',
  ].join('\n');
}

export interface Counterexample {
  /** What is broken, and the script. */
  readonly text: string;
  /** Undefined: fast-check itself failed. */
  readonly history: History | undefined;
}

/** @throws Error with the promise that the shrunk counterexample breaks, and its script */
export async function assertHistories(
  histories: fc.Arbitrary<History>,
  check: (history: History) => void,
  options: { readonly seed: number; readonly runs: number },
): Promise<void> {
  const property = fc.property(histories, (history) => check(history));
  const details = await checkProperty(property, {
    seed: options.seed,
    numRuns: options.runs,
    endOnFailure: !SHORTENS,
  });
  if (details.failed) throw new Error(counterexampleOf(details, check).text);
}

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** @param check throws for a history that breaks a promise */
export function counterexampleOf(
  { counterexample, errorInstance, seed }: fc.RunDetails<[History]>,
  check: (history: History) => void,
): Counterexample {
  let why = messageOf(errorInstance);
  if (counterexample === null) return { text: `seed ${seed}: ${why}`, history: undefined };
  const history = shorten(counterexample[0], SHORTENING_BUDGET, (candidate) => {
    try {
      check(candidate);
      return false;
    } catch (error) {
      why = messageOf(error);
      return true;
    }
  });
  return { text: `${why}\nin ${script(history)}\n(seed ${seed})`, history };
}
