/**
 * The operations of deploy/kubernetes/README.md. Each begins and ends with a healthy cluster, and no request
 * may fail in it.
 */
import assert from 'node:assert/strict';
import { PORTS } from '../../../src/hosting/deployment/site.ts';
import { block, replaced } from '../../setup/manual.ts';
import { list } from '../operator.ts';
import { eventually, type Shell } from '../steps.ts';
import { ofPods, rolledOut, SETTLE_MS, statusOf, untilHealthy } from './checks.ts';
import type { Cluster } from './cluster.ts';

type Operation = (operator: Shell, cluster: Cluster) => Promise<unknown>;

const uids = (operator: Shell): Promise<Record<string, string>> => ofPods(operator, '.metadata.uid');
const restart = (set: string): string => `kubectl -n baton rollout restart statefulset/${set}`;

/** By their titles, in order. */
export const OPERATIONS: Readonly<Record<string, Operation>> = {
  "the leader's pod is deleted": deleteLeader,
  'the replicas are rolled': (operator) => roll(operator, 'control-plane', restart('control-plane')),
  'the data planes are rolled': (operator) => roll(operator, 'data-plane', restart('data-plane')),
  'the workers are rolled with a new setting': changeSetting,
  'the bound of workers is raised from 2, workers go to 5 and data planes to 3': scaleUp,
  'workers and data planes go to 1': scaleDown,
  'everything is applied again': applyAgain,
  'a node is drained': drain,
  "a replica's claim is replaced": replaceClaim,
  'the certificates are renewed': renew,
  'a rollout of workers with a wrong NATS port stops at the first pod': rollOutMistake,
};

async function deleteLeader(operator: Shell): Promise<void> {
  const before = await statusOf(operator);
  await operator(`kubectl -n baton delete pod ${before.leader}`);
  await rolledOut(operator, ['control-plane']);
  assert.ok((await untilHealthy(operator)).term > before.term);
}

async function roll(operator: Shell, set: string, commands: string): Promise<void> {
  const before = await uids(operator);
  await operator(commands);
  await rolledOut(operator, [set]);
  await untilHealthy(operator);
  for (const [pod, uid] of Object.entries(await uids(operator)))
    assert.equal(uid !== before[pod], pod.startsWith(set), pod);
}

async function changeSetting(operator: Shell): Promise<void> {
  await roll(operator, 'worker', block('Change a setting'));
  for (const { labels } of await list(operator, 'workers')) assert.equal(labels['disk'], 'ssd');
}

async function scaleUp(operator: Shell): Promise<void> {
  await operator(block('Scale', 1));
  await operator(block('Scale'));
  await rolledOut(operator);
  await untilHealthy(operator, { workers: 5, dataPlanes: 3 });
  // All sandboxes are on the workers that will leave.
  await empty(operator, 'worker-0');
}

async function scaleDown(operator: Shell): Promise<void> {
  await operator('kubectl -n baton scale statefulset/worker statefulset/data-plane --replicas 1');
  await eventually(async () => assert.equal(Object.keys(await uids(operator)).length, 5), SETTLE_MS);
  await untilHealthy(operator, { workers: 1, dataPlanes: 1 });
}

/** It also sets the numbers of pods back. */
async function applyAgain(operator: Shell): Promise<void> {
  const pods = await uids(operator);
  await keepsHistory(operator, replaced(block('Kubernetes'), ' --isolation jail', ''));
  const after = await uids(operator);
  for (const [pod, uid] of Object.entries(pods)) assert.equal(after[pod], uid, `${pod} was replaced`);
}

/**
 * Chooses the node of a data plane, and of a worker too if one has both. Gives it the leader and all
 * sandboxes.
 */
export async function busiestNode(operator: Shell): Promise<string> {
  const nodes = await ofPods(operator, '.spec.nodeName');
  const workers = new Set([nodes['worker-0'], nodes['worker-1']]);
  const node = (workers.has(nodes['data-plane-0']) ? nodes['data-plane-0'] : nodes['data-plane-1']) ?? '';
  const replica = Object.keys(nodes).find((pod) => pod.startsWith('control-plane') && nodes[pod] === node);
  if ((await statusOf(operator)).leader !== replica) await operator(`baton transfer-leadership ${replica}`);
  await empty(operator, nodes['worker-0'] === node ? 'worker-1' : 'worker-0');
  return node;
}

/** Moves a worker's sandboxes to the others. */
function empty(operator: Shell, worker: string): Promise<string> {
  return operator(`baton drain ${worker}; baton uncordon ${worker}`);
}

async function drain(operator: Shell): Promise<void> {
  const node = await busiestNode(operator);
  const [away = '', back = ''] = block('Nodes and volumes').replaceAll('NODE', node).split('\n');
  await operator(`timeout 300 ${away}`);
  assert.ok(!Object.values(await ofPods(operator, '.spec.nodeName')).includes(node));
  await operator(back);
  await rolledOut(operator);
  await untilHealthy(operator);
}

async function replaceClaim(operator: Shell): Promise<void> {
  const volume = "kubectl -n baton get pvc data-control-plane-2 -o jsonpath='{.spec.volumeName}'";
  const before = await operator(volume);
  await keepsHistory(operator, block('Nodes and volumes', 1));
  assert.notEqual(await operator(volume), before);
}

/** Another history would begin with a short log, and without the function. */
async function keepsHistory(operator: Shell, commands: string): Promise<void> {
  const before = await statusOf(operator);
  await operator(commands);
  await eventually(async () => {
    const { term, commitIndex, replicas, functions } = await untilHealthy(operator);
    assert.ok(term >= before.term && commitIndex >= before.commitIndex);
    assert.equal(new Set(replicas.map(({ stateHash }) => stateHash)).size, 1);
    assert.ok(functions.some(({ name }) => name === 'echo'));
  });
}

async function renew(operator: Shell, { control }: Cluster): Promise<void> {
  const pods = await uids(operator);
  const serial = 'openssl x509 -noout -serial -in .baton/kubernetes/tls/worker/tls.crt';
  const before = await operator(serial);
  await operator(block('Renew on Kubernetes'));
  assert.notEqual(await operator(serial), before);
  await operator('cp -r .baton/kubernetes/tls test/deploy/inside/shows.mjs /shared');
  const ports = {
    'control-plane': { nats: PORTS.nats, 'control-plane': PORTS.http },
    'data-plane': { 'data-plane': PORTS.caller },
    worker: { worker: PORTS.entry },
  };
  const looks = Object.keys(pods).flatMap((pod) => {
    const set = pod.replace(/-\d+$/, '') as keyof typeof ports;
    return Object.entries(ports[set]).map(
      ([unit, port]) => `node /shared/shows.mjs ${pod}.${set} ${port} /shared/tls/${unit}`,
    );
  });
  for (const look of looks) await eventually(() => control.machine.sh(look), SETTLE_MS);
  await untilHealthy(operator);
  assert.deepEqual(await uids(operator), pods);
}

async function rollOutMistake(operator: Shell): Promise<void> {
  const before = await uids(operator);
  const withServers = (port: number): string => {
    const servers = [0, 1, 2].map((n) => `"nats://control-plane-${n}.control-plane:${port}"`).join(',');
    const commands = replaced(
      block('Change a setting'),
      /worker\.labels\S+/,
      `'worker.nats.servers=[${servers}]'`,
    );
    return replaced(commands, /^.* rollout status .*$/m, '');
  };
  await operator(withServers(PORTS.nats + 1));
  await eventually(async () => {
    assert.notEqual((await uids(operator))['worker-1'], before['worker-1']);
    assert.equal((await ofPods(operator, '.status.phase'))['worker-1'], 'Running');
  }, SETTLE_MS);
  // Twice as long as a ready pod would hold the rollout up.
  await assert.rejects(
    operator('kubectl -n baton rollout status --timeout=20s statefulset/worker'),
    /timed out/,
  );
  assert.equal((await uids(operator))['worker-0'], before['worker-0']);
  assert.equal((await ofPods(operator, '.status.containerStatuses[0].ready'))['worker-1'], 'false');
  await operator(`${replaced(withServers(PORTS.nats), /^.* rollout restart .*$/m, '')}
    kubectl -n baton delete pod worker-1`);
  await rolledOut(operator, ['worker']);
  await untilHealthy(operator);
}
