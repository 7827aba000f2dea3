/** The differential test with real clients and proxies. */
import { afterAll, expect, it } from 'vitest';
import { isOnPath } from '../../../src/os/machine.ts';
import { CALLERS, openCallers } from './callers.ts';
import { Comparison, summaryOf } from './comparison.ts';
import { drawScenarios } from './scenarios.ts';

const PATIENCE_MS = 20_000;
const callers = await openCallers();
afterAll(() => callers.close());

it.for(Object.entries(CALLERS).map(([name, { needs }], seed) => ({ name, needs, seed })))(
  '$name sees the same through baton as directly',
  async ({ name, needs, seed }, { skip }) => {
    skip(!isOnPath(needs), `${needs} is not installed`);
    // curl needs a process for each request.
    const scenarios = await drawScenarios(seed, needs === 'curl' ? 8 : 30);
    const { differences } = await new Comparison(callers.stage, await callers.start(name), PATIENCE_MS).run(
      scenarios,
    );
    expect(summaryOf(differences)).toEqual([]);
  },
);
