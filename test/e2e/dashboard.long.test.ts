/**
 * The dashboard with 10,000 functions: the time until the list is usable, and the leader's CPU. It reads
 * /proc.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { cpuUs } from '../../bench/lib/machine.ts';
import { ApiClient } from '../../src/api/client/client.ts';
import { chromiumPath, launchBrowser } from '../dashboard/browser.ts';
import { TestCluster, VERSIONED } from './harness.ts';

const FUNCTIONS = 10_000;
/** At least as long as the page's usual intervals. */
const WINDOW_MS = 5_000;
const WINDOWS = 5;

describe.skipIf(chromiumPath === undefined || process.platform !== 'linux')('with 10,000 functions', () => {
  const cluster = new TestCluster();
  let browser: Browser;
  let leader = { pid: 0, http: '' };

  /**
   * In percent of a core. A median: about 75 s after the registrations the leader uses a second of CPU, also
   * without a page.
   */
  async function leaderCpu(): Promise<number> {
    const shares: number[] = [];
    while (shares.length < WINDOWS) {
      const before = cpuUs(leader.pid);
      await delay(WINDOW_MS);
      shares.push((cpuUs(leader.pid) - before) / WINDOW_MS / 10);
    }
    return shares.sort((a, b) => a - b)[Math.floor(WINDOWS / 2)] ?? Number.NaN;
  }

  beforeAll(async () => {
    await cluster.up('--runtime', 'simulated');
    const { digest, entry } = await cluster.upload(VERSIONED);
    const client = new ApiClient({
      servers: cluster.view.replicas.map(({ grpc }) => grpc),
      token: cluster.token,
      timeoutMs: 60_000,
    });
    let next = 0;
    const register = async (): Promise<void> => {
      while (next < FUNCTIONS)
        await client.putFunction(
          { name: `fn-${next++}`, artifact: digest, entry, initial: 0 },
          { ifGeneration: undefined, trial: false },
        );
    };
    await Promise.all(Array.from({ length: 64 }, register));
    client.close();
    browser = await launchBrowser();
    const status = await cluster.status();
    leader = cluster.view.replicas.find(({ id }) => id === status.leader) ?? leader;
  });
  afterAll(() => Promise.all([browser.close(), cluster.close()]));

  it(
    'the list is usable within 2 s, and no page costs the leader more than 3 % of a core',
    { timeout: 300_000 },
    async () => {
      const page = await browser.newPage();
      const idle = await leaderCpu();
      const startMs = performance.now();
      await page.goto(cluster.dashboard('', leader.http));
      await page.getByRole('link', { name: 'fn-0', exact: true }).waitFor();
      const listMs = performance.now() - startMs;
      await page.getByRole('searchbox').fill('fn-9999');
      await page.getByRole('link', { name: 'fn-9999' }).waitFor();
      const searchMs = performance.now() - startMs - listMs;
      const costs: Record<string, number> = {};
      for (const path of [
        'functions',
        'functions/fn-7',
        'functions/fn-7/requests?call=a',
        'calls',
        'cluster',
      ]) {
        await page.goto(`${leader.http}/dashboard/${path}`);
        costs[path] = (await leaderCpu()) - idle;
      }
      console.log({ listMs, searchMs, idle, costs });
      expect(Math.max(listMs, searchMs)).toBeLessThan(2_000);
      expect(Math.max(...Object.values(costs))).toBeLessThanOrEqual(3);
    },
  );
});
