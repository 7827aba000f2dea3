/** A node loses power under load, and all replicas lose their volumes. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import type { Failure } from '../../hosts/traffic.ts';
import { block } from '../../setup/manual.ts';
import type { RemoteLoad } from '../load.ts';
import { eventually, step, type Shell } from '../steps.ts';
import { connect, ofPods, rolledOut, untilHealthy } from './checks.ts';
import type { Cluster } from './cluster.ts';
import { busiestNode } from './operations.ts';

/** The cluster has recovered once no request fails for this long. */
const QUIET_MS = 10_000;
/** For kube-proxy to take the node's pods out of the Services. */
const ENDPOINTS_MS = 10_000;

/** Requests fail until Kubernetes notices, but no accepted call may be lost. */
export async function killNode({ nodes }: Cluster, operator: Shell, load: RemoteLoad): Promise<void> {
  const name = await step('a node gets the leader and sandboxes', () => busiestNode(operator));
  const node = nodes.find(({ place }) => place.name === name) ?? assert.fail(`no node ${name}`);
  const pods = Object.entries(await ofPods(operator, '.spec.nodeName')).filter(([, at]) => at === name);
  const killedAtMs = Date.now();
  await step(`that node is killed, with ${pods.map(([pod]) => pod).join(', ')}`, async () => {
    await node.cutPower();
    await operator(`kubectl wait --for=condition=Ready=Unknown --timeout=3m node/${name}`);
    await delay(ENDPOINTS_MS + QUIET_MS);
  });
  const awayMs = Date.now() - killedAtMs;
  const away = await load.report();
  const recoveryMs = lastFailureMs(away.failures, killedAtMs) - killedAtMs;
  process.stdout.write(`      recovered ${(recoveryMs / 1_000).toFixed(1)} s after the kill\n`);
  assert.ok(recoveryMs + QUIET_MS <= awayMs, 'requests still fail');
  await step('the node returns', async () => {
    await node.boot();
    await operator(`kubectl wait --for=condition=Ready --timeout=3m node/${name}`);
    await untilHealthy(operator);
    await rolledOut(operator);
  });
  assert.deepEqual([...away.lost, ...(await load.report()).lost], []);
}

/**
 * When the last request before a quiet time was sent. Single connections fail later too: for two minutes,
 * Linux sends a connection that reuses the port of an unanswered one to the same pod
 * (nf_conntrack_tcp_timeout_syn_sent).
 */
function lastFailureMs(failures: readonly Failure[], killedAtMs: number): number {
  const times = failures.map(({ sentAtMs }) => sentAtMs);
  return times.find((ms, index) => (times[index + 1] ?? Infinity) - ms > QUIET_MS) ?? killedAtMs;
}

export function loseVolumes(operator: Shell): Promise<void> {
  return step('all replicas lose their volumes, and a backup is restored', async () => {
    await connect(operator);
    await operator(`baton backup baton.backup\n${block('Nodes and volumes', 2)}`);
    await connect(operator);
    assert.deepEqual(JSON.parse(await operator('baton get functions --json')), []);
    await operator('baton restore baton.backup');
    await untilHealthy(operator);
    await eventually(async () => assert.equal(await operator("baton invoke echo '/?text=back'"), 'back'));
  });
}
