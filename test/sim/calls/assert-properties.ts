import { expect } from 'vitest';
import { simulateCalls } from './faults.ts';

/**
 * Each seed must keep the properties of witness.ts, and together they must have met every final state and a
 * takeover.
 */
export async function assertProperties(firstSeed: number, seeds: number): Promise<void> {
  const states = new Set<string>();
  let takeovers = 0;
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    const result = await simulateCalls(seed);
    expect(result.violations.slice(0, 3).join('\n'), `seed ${seed}\n${result.story.join('\n')}`).toBe('');
    expect(result.accepted).toBeGreaterThan(100);
    for (const state of result.states) states.add(state);
    takeovers += result.takeovers;
  }
  expect([...states].toSorted()).toEqual(['cancelled', 'failed', 'succeeded']);
  expect(takeovers).toBeGreaterThan(0);
}
