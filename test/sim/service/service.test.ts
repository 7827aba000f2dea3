/**
 * The first seeds of the service property, whose rules are in rules/judge.ts. `npm run test:service` plays
 * more.
 */
import { expect, it } from 'vitest';
import { counterexampleOf, tell } from './counterexample.ts';
import { playScenario } from './play.ts';
import { countHandovers } from './rules/handover.ts';
import { drawPlainScenario, drawScenario, type Scenario } from './scenario.ts';

/**
 * Later seeds that have each found a fault of its own with `--plain`, or catch a mutant of
 * test/mutants/scaling/service.ts.
 */
const FINDS = [
  123, 134, 159, 235, 273, 367, 449, 498, 696, 976, 979, 1173, 1193, 1532, 1828, 1893, 2742, 2907, 1310017,
  1310089,
];

/** Plays the scenario, and returns its failure as a shrunk script, or an empty text. */
async function play(scenario: Scenario): Promise<{ failure: string; handovers: number }> {
  const outcome = await playScenario(scenario);
  const failure = outcome.violation === undefined ? '' : tell(await counterexampleOf(outcome), 'script');
  return { failure, handovers: countHandovers(outcome.history) };
}

it('no command and no open stream takes a function down', async () => {
  let reached = 0;
  for (let seed = 1; seed <= 40; seed++) {
    const { failure, handovers } = await play(drawScenario(seed));
    expect(failure).toBe('');
    reached += handovers;
  }
  expect(reached, 'these seeds reach handovers often').toBeGreaterThanOrEqual(20);
});

it('the seeds that have found faults pass', async () => {
  for (const seed of FINDS) expect((await play(drawPlainScenario(seed))).failure).toBe('');
});
