/** A node loses power under load. Requests may fail until Kubernetes notices, but no accepted call may be lost. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import type { Report } from '../inside/service-load.ts';
import type { ServiceLoad } from '../service-load.ts';
import { eventually, step, type Shell } from '../steps.ts';
import { ofPods, rolledOut, SETTLE_MS, statusOf, untilHealthy } from './checks.ts';
import type { Cluster } from './cluster.ts';
import { busiestNode } from './operations.ts';

const QUIET_MS = 5_000;

export async function killNode({ nodes }: Cluster, operator: Shell, load: ServiceLoad): Promise<void> {
  const name = await busiestNode(operator);
  const node = nodes.find(({ place }) => place.name === name) ?? assert.fail(`no node ${name}`);
  const { leader } = await statusOf(operator);
  const pods = Object.entries(await ofPods(operator, '.spec.nodeName'))
    .filter(([, at]) => at === name)
    .map(([pod]) => (pod === leader ? `${pod} (the leader)` : pod));
  const killedAtMs = Date.now();
  await step(`a node with ${pods.join(', ')} is killed, until Kubernetes marks it`, async () => {
    await node.cutPower();
    await operator(`kubectl wait --for=condition=Ready=Unknown --timeout=3m node/${name}`);
  });
  const { failures, lost } = await untilQuiet(load);
  const seconds = Math.max(0, ...failures.map(({ sentAtMs }) => sentAtMs - killedAtMs)) / 1_000;
  process.stdout.write(
    `      ${failures.length} failed in all; the last was sent ${seconds.toFixed(1)} s after the kill\n`,
  );
  assert.deepEqual(lost, []);
  await load.without('the node returns', async () => {
    await node.boot();
    await operator(`kubectl wait --for=condition=Ready --timeout=3m node/${name}`);
    await untilHealthy(operator);
    await rolledOut(operator);
  });
}

/** Collects reports until one has a few seconds of load without a failure. */
async function untilQuiet(load: ServiceLoad): Promise<Pick<Report, 'failures' | 'lost'>> {
  const reports: Report[] = [];
  await eventually(async () => {
    await delay(QUIET_MS);
    reports.push(await load.report());
    assert.equal(reports.at(-1)?.failures.length, 0, 'requests still fail');
  }, SETTLE_MS);
  return { failures: reports.flatMap(({ failures }) => failures), lost: reports.flatMap(({ lost }) => lost) };
}
