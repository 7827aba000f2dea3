import { expect, it } from 'vitest';
import { DISASTERS, simulateDisaster, type Disaster } from './disasters.ts';

const disasters = Object.keys(DISASTERS) as Disaster[];

it.each(disasters)('%s is survived in 40 seeded runs', { timeout: 600_000 }, async (disaster) => {
  for (let seed = 1; seed <= 40; seed++) {
    const { violations, trace } = await simulateDisaster(disaster, seed);
    expect(violations, `seed ${seed}\n${trace.lines.join('\n')}`).toEqual([]);
  }
});
