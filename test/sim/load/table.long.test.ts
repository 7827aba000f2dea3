/**
 * The whole table: each workload with all controllers, and without each of them. It prints the runs that
 * differ.
 */
import { expect, it } from 'vitest';
import { CONTROLLERS, harmed, measure, textOf } from './table.ts';
import { WORKLOADS } from './workloads.ts';

it.each(Object.entries(WORKLOADS))('%s', async (name, { isOverload, knownHarm = [] }) => {
  const all = await measure(name);
  const lines = [`${name} (${textOf(all)})`];
  const faults: string[] = [];
  for (const [controller, { winsIn, isException }] of Object.entries(CONTROLLERS)) {
    const without = await measure(name, controller);
    if (textOf(without) !== textOf(all)) lines.push(`  without ${controller} (${textOf(without)})`);
    const victims = isOverload || isException ? [] : harmed(all, without);
    faults.push(...victims.map((callers) => `${controller} harms the ${callers}`));
    if (winsIn === name && harmed(without, all).length === 0) faults.push(`${controller} helps nobody`);
  }
  process.stdout.write(`${lines.join('\n')}\n`);
  expect(faults).toEqual(knownHarm);
});
