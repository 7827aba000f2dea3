/** `/readyz` of a replica. */
import { expect, it, onTestFinished } from 'vitest';
import { startReplica } from './replica.ts';

it.each([
  [{ leader: 'r2', voter: true }, 200, undefined],
  [{ leader: '', voter: true }, 503, 'it knows no leader'],
  [{ leader: 'r2', voter: false }, 503, 'it has no vote yet'],
])('with %j, only ?joined depends on the cluster', async (raft, status, reason) => {
  const replica = await startReplica();
  onTestFinished(() => replica.close());
  Object.assign(replica.backend, { isReady: () => true, raft: () => raft });
  expect((await fetch(`${replica.http}/readyz`)).status).toBe(200);
  const response = await fetch(`${replica.http}/readyz?joined`);
  expect([response.status, ((await response.json()) as { reason?: string }).reason]).toEqual([
    status,
    reason,
  ]);
});
