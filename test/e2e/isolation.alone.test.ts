/**
 * The table of docs/reference/sandboxes.md#jails. `npm run test:neighbours` also times the neighbour, which
 * needs a quiet machine.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { ATTEMPTS, LIMIT_MIB } from '../jails/attempts.ts';
import { GRACE_MS, Scene } from '../jails/scene.ts';
import { until } from './harness.ts';

const { canIsolate } = await examineHost({ runtime: 'crun' });

describe.runIf(canIsolate)('a function in a jail', () => {
  let scene: Scene;
  beforeAll(() => (scene = new Scene()).open());
  afterAll(() => scene.close());

  it('that ignores SIGTERM is killed after its grace, and its neighbour answers meanwhile', async () => {
    await scene.deployStubborn();
    const ending = scene.deleteStubborn();
    await scene.neighbourDuring(ending);
    expect(await ending).toBeGreaterThanOrEqual(GRACE_MS);
  });

  describe.each([
    ['booted', false],
    ['cloned', true],
  ])('and %s', (_how, clone) => {
    beforeAll(async () => {
      if (scene.clone === clone) return;
      scene.clone = clone;
      await scene.deployObedient();
    });

    it('calls its neighbour through a data plane', async () => {
      const code = `return (await fetch(process.env.BATON_URL + '/function/neighbour')).text()`;
      expect(await scene.attempt(code)).toBe('here');
    });

    it.each(ATTEMPTS.filter(({ endsSandbox }) => !endsSandbox))(
      'cannot $what, and its neighbour answers meanwhile',
      async ({ code, outcome }) => {
        const attempt = scene.attempt(code);
        await scene.neighbourDuring(attempt);
        expect(await attempt).toMatch(outcome);
      },
    );

    it.each(ATTEMPTS.filter(({ endsSandbox }) => endsSandbox))(
      'cannot $what: its neighbour answers meanwhile, and an event names the limit',
      async ({ code, outcome }) => {
        const limitEvents = async (): Promise<number> =>
          (await scene.cluster.run('events')).stdout.split(`memoryLimitMiB is ${LIMIT_MIB}`).length;
        const before = await limitEvents();
        const attempt = scene.attempt(code);
        await scene.neighbourDuring(attempt);
        expect(await attempt).toMatch(outcome);
        await until('the event', async () => (await limitEvents()) > before);
      },
    );
  });
});
