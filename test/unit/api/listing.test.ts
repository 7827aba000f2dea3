import { expect, it, vi } from 'vitest';
import { systemClock } from '../../../src/os/clock.ts';
import type { ControlPlaneBackend } from '../../../src/api/server/backend.ts';
import { ApiService } from '../../../src/api/server/service.ts';
import { parseFunctionDocument } from '../../../src/api/resources/documents/spec.ts';
import { SLICE_ROWS } from '../../../src/lib/slices.ts';

it('a list of functions looks at the leader and its data planes once, and lets timers run between its slices', async () => {
  const dataPlanes = vi.fn<() => unknown>(() => [
    { live: true, caller: 'http://a' },
    { live: false, caller: 'http://b' },
  ]);
  const names = Array.from({ length: SLICE_ROWS + 1 }, (_, i) => `f${i}`);
  const records = names.map((name, uid) => {
    const { spec } = parseFunctionDocument({ name, artifact: 'a'.repeat(64), entry: 'index.mjs' });
    const revisions = [{ id: uid, number: 1, spec }];
    return { uid, name, routes: [{ revision: uid, percent: 100 }], tags: [], revisions };
  });
  const backend = {
    leader: () => ({ kind: 'self' }),
    read: () => Promise.resolve({ list: () => records }),
    https: { table: () => ({}) },
    leading: vi.fn<() => unknown>(() => ({ scales: () => [], processes: () => [], dataPlanes })),
  };
  const service = new ApiService(
    backend as unknown as ControlPlaneBackend,
    () => Promise.reject(new Error('not forwarded')),
    systemClock,
    { pid: 1, version: 'test', leaderWaitMs: 100, peerTimeoutMs: 100 },
  );
  const heartbeat = vi.fn<() => void>();
  systemClock.after(0, heartbeat);
  const { rows } = await service.call('listFunctions', {}, false);
  expect(rows.map(({ urls }) => urls)).toEqual(names.map((name) => [`http://a/function/${name}`]));
  for (const once of [backend.leading, dataPlanes, heartbeat]) expect(once).toHaveBeenCalledOnce();
});
