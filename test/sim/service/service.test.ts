/**
 * The first seeds of the service property, whose rules are in rules/judge.ts. `npm run test:service` plays
 * more.
 */
import { expect, it } from 'vitest';
import { counterexampleOf, tell } from './counterexample.ts';
import { playScenario } from './play.ts';
import { drawScenario } from './scenario.ts';

/**
 * Later seeds that have each found a fault of its own, or catch a mutant of test/mutants/scaling/service.ts.
 */
const FINDS = [123, 134, 159, 235, 367, 449, 498, 696, 976, 979, 1173, 1193, 1532, 1828, 1893, 2742, 2907];
/** Together, these take 30 s on one core. */
const SEEDS = [...Array.from({ length: 40 }, (_, i) => i + 1), ...FINDS];

it('no command and no open stream takes a function down', async () => {
  for (const seed of SEEDS) {
    const outcome = await playScenario(drawScenario(seed));
    expect(outcome.violation, tell(await counterexampleOf(outcome), 'script')).toBeUndefined();
  }
});
