/**
 * The part of the differential test that needs only Node. callers.system.test.ts has the other clients, the
 * proxies and TLS.
 */
import { expect, it, onTestFinished } from 'vitest';
import { nodeClient } from './clients.ts';
import { Comparison, summaryOf } from './comparison.ts';
import { drawScenarios } from './scenarios.ts';
import { openStage } from './stage.ts';

it('Node’s client sees the same through baton as directly', async () => {
  const stage = await openStage();
  onTestFinished(() => stage.close());
  const caller = { name: 'Node', client: nodeClient({}), readsTrailers: true };
  const { differences } = await new Comparison(stage, caller, 20_000).run(await drawScenarios(1, 12));
  expect(summaryOf(differences)).toEqual([]);
});
