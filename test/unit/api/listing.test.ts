import { expect, it, vi } from 'vitest';
import type { ControlPlaneBackend } from '../../../src/api/server/backend.ts';
import { ApiService } from '../../../src/api/server/service.ts';
import { parseFunctionDocument } from '../../../src/api/resources/spec.ts';
import { SimProcess } from '../../sim/process.ts';
import { Scheduler } from '../../sim/scheduler.ts';

it('a list of functions looks at the data planes once, however long it is', async () => {
  const dataPlanes = vi.fn<() => unknown>(() => [
    { live: true, caller: 'http://a' },
    { live: false, caller: 'http://b' },
  ]);
  const records = ['f', 'g', 'h'].map((name, uid) => {
    const { spec } = parseFunctionDocument({ name, artifact: 'a'.repeat(64), entry: 'index.mjs' });
    const revisions = [{ id: uid, number: 1, spec }];
    return { uid, name, routes: [{ revision: uid, percent: 100 }], tags: [], revisions };
  });
  const backend = {
    leader: () => ({ kind: 'self' }),
    read: () => Promise.resolve({ list: () => records }),
    https: { table: () => ({}) },
    leading: () => ({ scales: () => [], processes: () => [], dataPlanes }),
  };
  const { clock } = new SimProcess('r1', new Scheduler());
  const service = new ApiService(
    backend as unknown as ControlPlaneBackend,
    () => Promise.reject(new Error('not forwarded')),
    clock,
    { pid: 1, version: 'test', leaderWaitMs: 100, peerTimeoutMs: 100 },
  );
  const { rows } = await service.call('listFunctions', {}, false);
  expect(rows.map(({ urls }) => urls)).toEqual(['f', 'g', 'h'].map((name) => [`http://a/function/${name}`]));
  expect(dataPlanes).toHaveBeenCalledOnce();
});
