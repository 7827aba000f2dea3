/** Runs a property of fast-check and returns its outcome, for callers that write their own report. */
import * as fc from 'fast-check';
import { assert } from '../../src/lib/assert.ts';

/** Unlike `fc.assert`, it does not throw for a counterexample. */
export async function checkProperty<Values>(
  property: fc.Property<Values>,
  { seed, ...options }: Pick<fc.Parameters<Values>, 'numRuns' | 'endOnFailure'> & { readonly seed: number },
): Promise<fc.RunDetails<Values>> {
  let outcome: fc.RunDetails<Values> | undefined;
  const keep: fc.Plugin<Values> = () => ({ onAllRunsComplete: (details) => void (outcome = details) });
  await fc.assert(property, { seed, ...options, noDefaultPlugins: true, plugins: [keep] });
  assert(outcome !== undefined, 'fast-check reports the outcome of a run');
  return outcome;
}
