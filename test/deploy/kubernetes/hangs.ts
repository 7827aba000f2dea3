/** The liveness probes restart a suspended process of each role, and no other. */
import assert from 'node:assert/strict';
import { eventually, step, type Shell } from '../steps.ts';
import { ofPods, rolledOut, untilHealthy } from './checks.ts';

const VICTIMS = [
  { pod: 'data-plane-1', container: 'data-plane' },
  { pod: 'worker-1', container: 'worker' },
  { pod: 'control-plane-2', container: 'control-plane' },
  { pod: 'control-plane-2', container: 'nats' },
] as const;
const RESTART_MS = 60_000;

/** By pod, of all its containers. */
async function restarts(operator: Shell): Promise<Record<string, number>> {
  const counts = Object.entries(await ofPods(operator, '.status..restartCount'));
  return Object.fromEntries(
    counts.map(([pod, list]) => [pod, list.split(' ').reduce((sum, count) => sum + Number(count), 0)]),
  );
}

export async function hangProcesses(operator: Shell): Promise<void> {
  const expected = await restarts(operator);
  await step('a process of each role hangs, and is restarted', async () => {
    for (const { pod, container } of VICTIMS) {
      await operator(
        `kubectl -n baton exec ${pod} -c ${container} -- bash -c 'kill -STOP $(</proc/1/task/1/children)'`,
      );
      expected[pod] = (expected[pod] ?? 0) + 1;
    }
    await eventually(async () => assert.deepEqual(await restarts(operator), expected), RESTART_MS);
  });
  await step('the cluster is healthy again', async () => {
    await rolledOut(operator);
    await untilHealthy(operator);
    assert.deepEqual(await restarts(operator), expected);
  });
}
