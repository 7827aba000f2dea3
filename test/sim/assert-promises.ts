import { expect } from 'vitest';
import { drawOptions, type Length } from './options.ts';
import { simulate } from './run.ts';

const FIRST_SEED = 20_000;

/** Runs that many seeds. Each must break no promise, and must have had a killed leader and traffic. */
export async function assertPromisesKept(runs: number, length: Length = 'quick'): Promise<void> {
  let freedAddresses = 0;
  const tasks = new Set<string>();
  for (let seed = FIRST_SEED; seed < FIRST_SEED + runs; seed++) {
    const result = await simulate(seed, drawOptions(seed, length));
    expect(
      result.violations,
      `npm run sim -- --length ${length} --seed ${seed}\n${result.story.join('\n')}`,
    ).toEqual([]);
    expect(result.leaderCrashes).toBeGreaterThan(0);
    expect(result.leaderChanges).toBeGreaterThan(0);
    expect(result.registrations).toBeGreaterThan(0);
    expect(result.calls.ok).toBeGreaterThan(0);
    expect(result.operations).toBeGreaterThan(0);
    freedAddresses += result.freedAddresses;
    for (const kind of Object.keys(result.tasks ?? {})) tasks.add(kind);
  }
  expect(freedAddresses).toBeGreaterThan(0);
  expect([...tasks]).toEqual(expect.arrayContaining(['run', 'release', 'process']));
}
