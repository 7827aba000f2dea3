import { request } from 'node:http';
import { describe, expect, test, vi } from 'vitest';
import { SimulatedDriver } from '../../../src/sandbox/simulated/simulated.ts';
import { simulatedHttpServer } from '../../../src/sandbox/simulated/http-server.ts';
import { prng } from '../../../src/lib/prng.ts';
import { sandboxId } from '../../../src/lib/ids.ts';
import type { SandboxExit } from '../../../src/ports/sandbox-driver.ts';
import { manualClock, startRequest, type ManualClock } from './fixtures.ts';

interface Setup {
  readonly driver: SimulatedDriver;
  readonly clock: ManualClock;
  readonly exits: SandboxExit[];
}

function setup(options: { startMs?: number; drainMs?: number; isServing?: boolean } = {}): Setup {
  const clock = manualClock();
  const driver = new SimulatedDriver({
    startMs: options.startMs ?? 20,
    drainMs: options.drainMs ?? 10,
    clock,
    random: prng('simulated'),
    server: options.isServing === true ? simulatedHttpServer() : undefined,
  });
  const exits: SandboxExit[] = [];
  driver.onExit((exit) => exits.push(exit));
  return { driver, clock, exits };
}

async function started({ driver, clock }: Setup, id: string): Promise<string> {
  const start = driver.start(startRequest(id));
  clock.advance(60_000);
  return (await start).address;
}

function body(address: string, path = '/'): Promise<string> {
  return new Promise((resolve, reject) => {
    request({ socketPath: address.slice('unix:'.length), path, agent: false }, (answer) => {
      answer.setEncoding('utf8').once('data', resolve);
    })
      .once('error', reject)
      .end();
  });
}

describe('simulated sandboxes', () => {
  test('take about as long as was asked for, none nothing', async () => {
    const { driver, clock } = setup({ startMs: 20 });
    const starts = Array.from({ length: 500 }, (_, i) => driver.start(startRequest(`s${i}`)));
    clock.advance(60_000);
    const tookMs = (await Promise.all(starts)).map(({ stages }) => (stages[0]?.micros ?? 0) / 1_000);
    const meanMs = tookMs.reduce((sum, ms) => sum + ms, 0) / tookMs.length;
    expect(meanMs).toBeGreaterThan(18);
    expect(meanMs).toBeLessThan(22);
    expect(Math.min(...tookMs)).toBeGreaterThanOrEqual(10);
  });

  test('the same seed starts in the same times', async () => {
    const times = async (): Promise<readonly unknown[]> => {
      const { driver, clock } = setup();
      const starts = Array.from({ length: 20 }, (_, i) => driver.start(startRequest(`s${i}`)));
      clock.advance(60_000);
      return (await Promise.all(starts)).map(({ stages }) => stages);
    };
    expect(await times()).toEqual(await times());
  });

  test('a crash, a kill and a drain each end in one exit', async () => {
    const all = setup({ drainMs: 10 });
    const { driver, clock, exits } = all;
    for (const id of ['a', 'b', 'c']) await started(all, id);
    driver.crash(sandboxId('a'), { reason: 'out of memory', exit: { cause: 'memory' } });
    driver.kill(sandboxId('a'));
    driver.kill(sandboxId('b'));
    driver.drain(sandboxId('c'), 1_000);
    driver.drain(sandboxId('c'), 1_000);
    expect(exits.map(({ sandbox }) => sandbox)).toEqual(['a', 'b']);
    clock.advance(10);
    clock.advance(10_000);
    expect(exits).toEqual([
      { sandbox: 'a', reason: 'out of memory', exit: { cause: 'memory' }, log: '' },
      { sandbox: 'b', reason: 'killed', exit: { cause: 'stopped' }, log: '' },
      { sandbox: 'c', reason: 'drained', exit: { cause: 'stopped' }, log: '' },
    ]);
  });

  test('one that is killed while it starts fails its start and ends once', async () => {
    const { driver, clock, exits } = setup();
    const start = driver.start(startRequest('a'));
    driver.kill(sandboxId('a'));
    clock.advance(60_000);
    await expect(start).rejects.toMatchObject({ code: 'canceled' });
    expect(exits).toHaveLength(1);
  });

  test('close ends all that are there', async () => {
    const all = setup();
    await started(all, 'a');
    await started(all, 'b');
    await all.driver.close();
    expect(all.exits.map(({ sandbox }) => sandbox).sort()).toEqual(['a', 'b']);
  });
});

describe('served over HTTP', () => {
  test('each sandbox answers for itself, until it is gone', async () => {
    const all = setup({ isServing: true });
    const a = await started(all, 'a');
    const b = await started(all, 'b');
    expect(JSON.parse(await body(a))).toEqual({ sandbox: 'a', function: 'greeter', generation: 3 });
    expect(JSON.parse(await body(b))).toMatchObject({ sandbox: 'b' });
    all.driver.kill(sandboxId('a'));
    await expect(body(a)).rejects.toThrow(/ENOENT|ECONNREFUSED/);
    expect(JSON.parse(await body(b))).toMatchObject({ sandbox: 'b' });
    await all.driver.close();
    await expect(body(b)).rejects.toThrow(/ENOENT|ECONNREFUSED/);
  });

  test('one is busy for as long as a request says, and drained only then', async () => {
    const all = setup({ isServing: true, drainMs: 10 });
    const address = await started(all, 'a');
    let hasAnswered = false;
    const answer = body(address, '/any?x=1&busyMs=150').then((text) => {
      hasAnswered = true;
      return JSON.parse(text) as { busyMs: number };
    });
    await body(address);
    all.driver.drain(sandboxId('a'), 60_000);
    all.clock.advance(30_000);
    expect([hasAnswered, all.exits]).toEqual([false, []]);
    expect(Math.abs((await answer).busyMs - 150)).toBeLessThan(100);
    await vi.waitFor(() => {
      all.clock.advance(10);
      expect(all.exits).toEqual([{ sandbox: 'a', reason: 'drained', exit: { cause: 'stopped' }, log: '' }]);
    });
    await all.driver.close();
  });

  test('one that is busy for longer than its drain may take is cut off', async () => {
    const all = setup({ isServing: true, drainMs: 10 });
    const address = await started(all, 'a');
    const answer = body(address, '/?busyMs=60000').catch(({ code }: { code: string }) => code);
    await body(address);
    all.driver.drain(sandboxId('a'), 1_000);
    all.clock.advance(999);
    expect(all.exits).toEqual([]);
    all.clock.advance(1);
    expect(all.exits).toHaveLength(1);
    expect(await answer).toBe('ECONNRESET');
    await all.driver.close();
  });

  test('one that is killed while it begins to listen fails its start and ends once', async () => {
    const { driver, clock, exits } = setup({ isServing: true });
    const start = driver.start(startRequest('a'));
    clock.advance(60_000);
    await Promise.resolve();
    await Promise.resolve();
    driver.kill(sandboxId('a'));
    await expect(start).rejects.toMatchObject({ code: 'canceled' });
    expect(exits).toHaveLength(1);
    await driver.close();
  });
});
