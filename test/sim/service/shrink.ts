/** Cuts a scenario down until it breaks its rule with nothing to spare. */
import type { Scenario, Step } from './scenario.ts';

/** The scenarios that lack one step, feature or detail. */
function* simplerThan(scenario: Scenario): Generator<Scenario> {
  const { features, apps, steps } = scenario;
  const withStep = (i: number, step: Step): Scenario => ({ ...scenario, steps: steps.with(i, step) });
  for (const i of steps.keys()) yield { ...scenario, steps: steps.toSpliced(-1 - i, 1) };
  if (apps.length > 1)
    for (const [kept, keys] of apps.entries()) {
      const own = steps.filter(({ app }) => app === kept).map((step) => ({ ...step, app: 0 }));
      yield { ...scenario, apps: [keys], steps: own };
    }
  for (const i of features.keys()) yield { ...scenario, features: features.toSpliced(i, 1) };
  for (const [app, keys] of apps.entries())
    for (const i of keys.keys()) yield { ...scenario, apps: apps.with(app, keys.toSpliced(i, 1)) };
  for (const [i, step] of steps.entries()) {
    for (const key of ['flaw', 'stream', 'killMs'] as const)
      if (step[key] !== undefined) yield withStep(i, { ...step, [key]: undefined });
    if (step.pauseS > 10) yield withStep(i, { ...step, pauseS: 10 });
  }
}

export async function shrink(
  failing: Scenario,
  fails: (scenario: Scenario) => Promise<boolean>,
): Promise<Scenario> {
  let smallest = failing;
  let candidates = [...simplerThan(smallest)];
  // After a success, the search continues at the same place, because the earlier candidates have just passed.
  for (let next = 0, passed = 0; passed < candidates.length;) {
    const candidate = candidates[next % candidates.length] as Scenario;
    if (await fails(candidate)) {
      smallest = candidate;
      candidates = [...simplerThan(smallest)];
      passed = 0;
    } else {
      next++;
      passed++;
    }
  }
  return smallest;
}
