/** Canaries in a simulated cluster. canaries.long.test.ts repeats them with many seeds. */
import { expect, it } from 'vitest';
import { FULL_HOST, processExit } from '../../src/core/model/messages/exit.ts';
import { sandboxId } from '../../src/lib/ids.ts';
import { CanaryRun, STEP_MS } from './canaries.ts';

it('a canary that fails 20 % of its requests is rolled back, although the leader is killed midway', async () => {
  const run = new CanaryRun(1, { 2: 0.2 });
  await run.run(async () => {
    await run.until('some requests', ({ progress }) => (progress?.requests ?? 0) >= 5);
    run.killLeader();
    const { canary, traffic } = await run.ended();
    expect([canary?.state, canary?.step, traffic]).toEqual(['rolled-back', 0, { 1: 100 }]);
    expect(canary?.reason).toMatch(
      /^\d+ of \d+ requests failed \([\d.]+%\), against 0 of \d+ \(0%\) on revision 1$/,
    );
  });
});

it('a healthy canary waits for enough requests, gives the reason, and then completes', async () => {
  const run = new CanaryRun(2, {});
  run.hasTraffic = false;
  await run.run(async () => {
    await run.cluster.sleep(3 * STEP_MS);
    expect(await run.read()).toMatchObject({
      traffic: { 1: 90, 2: 10 },
      canary: { state: 'running', reason: 'too few requests for a verdict: revision 2 has had 0 of 30' },
    });
    run.hasTraffic = true;
    expect((await run.until('the second step', ({ step }) => step === 1)).traffic).toEqual({ 1: 50, 2: 50 });
    await run.cluster.sleep(STEP_MS / 2);
    expect((await run.read()).canary?.state).toBe('running');
    expect(await run.ended()).toMatchObject({ traffic: { 2: 100 }, canary: { state: 'completed' } });
    const { rows } = await run.cluster.api('listEvents', {
      after: 0,
      afterTerm: 0,
      kinds: [],
      function: 'shop',
    });
    const kinds = rows.map(({ kind }) => kind).filter((kind) => kind.startsWith('canary'));
    expect(kinds).toEqual(['canary-step', 'canary-step', 'canary-completed']);
  });
});

it.for(['canary-canceled', 'canary-cancelled'])(
  'a canceled canary is listed under the kind %s',
  async (kind) => {
    const run = new CanaryRun(4, {});
    await run.run(async () => {
      await run.cluster.deploy('shop', { min: 1, env: { VERSION: '3' } });
      const { rows } = await run.cluster.api('listEvents', {
        after: 0,
        afterTerm: 0,
        kinds: [kind],
        function: '',
      });
      expect(rows).toMatchObject([{ kind: 'canary-canceled' }]);
    });
  },
);

it('a canary that hangs until its callers leave is rolled back', async () => {
  const run = new CanaryRun(3, {});
  const { world } = run.cluster;
  run.hasTraffic = false;
  world.sandboxes.script = (_name, _request, revision) => (revision === 2 ? { takesMs: 20_000 } : {});
  await run.run(async () => {
    for (let i = 0; i < 600; i++) {
      const request = { target: '/function/shop', headers: [], remoteAddress: 'client' };
      const leave = world.planes[0]?.front.receive(request, () => undefined);
      world.scheduler.after(200, () => leave?.());
      await run.cluster.sleep(10);
    }
    expect((await run.ended()).canary?.state).toBe('rolled-back');
  });
});

it.for([404, 401, 301])('a canary that responds with %i to everything is rolled back', async (status) => {
  const run = new CanaryRun(4, {});
  run.cluster.world.sandboxes.script = (_name, _request, revision) => (revision === 2 ? { status } : {});
  await run.run(async () => {
    expect((await run.ended()).canary).toMatchObject({
      state: 'rolled-back',
      reason: expect.stringContaining('a redirect or a 4xx status (100%)') as string,
    });
  });
});

it.each([
  [FULL_HOST, 'completed'],
  [processExit(1), 'rolled-back'],
])('a canary whose sandbox ends with %j and breaks many requests is %s', async (how, state) => {
  const run = new CanaryRun(1, {});
  await run.run(async () => {
    const { world } = run.cluster;
    await run.until('some requests', ({ progress }) => (progress?.requests ?? 0) >= 5);
    const { script } = world.sandboxes;
    world.sandboxes.script = (_name, _request, revision) => ({ takesMs: revision === 2 ? 300 : 1 });
    const posts = Array.from({ length: 300 }, () => run.cluster.send('/function/shop', { method: 'POST' }));
    await run.cluster.sleep(200);
    world.sandboxes.script = script;
    const { rows } = await run.cluster.api('listSandboxes', {});
    for (const { id } of rows.filter(({ revision }) => revision === 2))
      for (const { process, driver } of world.workers)
        process?.enter(() => driver?.crash(sandboxId(id), how));
    expect((await Promise.all(posts)).filter(({ status }) => status === 502).length).toBeGreaterThan(15);
    expect((await run.ended()).canary?.state).toBe(state);
  });
});
