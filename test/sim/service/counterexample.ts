/** Turns a failing run into a small one that a person can read. */
import { seconds } from './history.ts';
import { playScenario, type Outcome } from './play.ts';
import { scriptOf } from './script.ts';
import { shrink } from './shrink.ts';

/** A story continues this long after its violation. */
const AFTERMATH_MS = 5_000;

/** Returns the smallest run that breaks the same rule. */
export async function counterexampleOf(outcome: Outcome): Promise<Outcome> {
  const rule = outcome.violation?.rule;
  if (rule === undefined) return outcome;
  const smallest = await shrink(
    outcome.history.scenario,
    async (scenario) => (await playScenario(scenario)).violation?.rule === rule,
  );
  return playScenario(smallest);
}

export function tell({ history, violation, story }: Outcome, detail: 'line' | 'script' | 'story'): string {
  const verdict = violation ? `${violation.rule} at ${seconds(violation.atMs)}: ${violation.text}` : 'ok';
  const line = `seed ${history.scenario.seed}: ${verdict}`;
  if (detail === 'line') return line;
  const untilMs = (violation?.atMs ?? Infinity) + AFTERMATH_MS;
  const told = detail === 'story' ? story.filter((one) => 1_000 * parseFloat(one) <= untilMs) : [];
  return [...scriptOf(history.scenario), ...told, line, ''].join('\n');
}
