/** The first seeds of the service property, whose rules are in rules/judge.ts. `npm run test:service` plays more. */
import { expect, it } from 'vitest';
import { counterexampleOf, tell } from './counterexample.ts';
import { playScenario } from './play.ts';
import { drawScenario } from './scenario.ts';

/** As many as take 30 s on one core. */
const SEEDS = 120;

it('no command and no open stream takes a function down', async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const outcome = await playScenario(drawScenario(seed));
    if (outcome.violation !== undefined) expect.fail(tell(await counterexampleOf(outcome), 'script'));
  }
});
