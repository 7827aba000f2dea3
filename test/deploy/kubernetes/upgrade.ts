/** Installs 0.4 by its own manual, and upgrades it with the files that it generated. */
import assert from 'node:assert/strict';
import { ServiceLoad } from '../service-load.ts';
import { step, type Shell } from '../steps.ts';
import { connect, rolledOut, untilHealthy } from './checks.ts';
import type { Cluster } from './cluster.ts';
import { block, blocksIn, replaced } from './manual.ts';

/** From the changelog. The bound of workers is raised in a step of its own. */
const FLAGS =
  '--data-planes 16 --url https://127.0.0.1:8080 --set worker.capacity.memoryMiB- --set data-plane.drainGraceMs=120000';
const DELETE_JOBS = 'kubectl -n baton delete job -l app.kubernetes.io/component=bootstrap';

export function installPrevious(previous: Shell): Promise<void> {
  return step('0.4 is installed by its manual', async () => {
    const [commands = ''] = blocksIn(await previous('cat docs/operate/containers.md'), 'Kubernetes');
    // Its workers request more than these nodes have.
    await previous(`sed -i "s/requests: { cpu: '1', memory: 4Gi }/requests: { cpu: 500m, memory: 1Gi }/" deploy/kubernetes/worker.yaml
      ${replaced(commands, /^kubectl -n baton port-forward .*/ms, '')}`);
    await rolledOut(previous);
    await connect(previous);
  });
}

export async function startLoad(
  { control }: Cluster,
  operator: Shell,
  scheduling?: 'lifo',
): Promise<ServiceLoad> {
  const address = await operator("kubectl -n baton get service functions -o jsonpath='{.spec.clusterIP}'");
  return ServiceLoad.start(control.network, operator, `${address}:443`, 'functions.baton.svc', scheduling);
}

export function upgrade(operator: Shell, load: ServiceLoad): Promise<void> {
  return load.without('0.4 is upgraded', async () => {
    await operator(`cp -a /previous/.baton .
      ${replaced(block('kubernetes.md', 'Upgrade'), 'generate kubernetes', `$& ${FLAGS}`)}
      ${DELETE_JOBS}`);
    const { replicas, dataPlanes, workers } = await untilHealthy(operator);
    const version = await operator('node -p "require(\'./package.json\').version"');
    for (const one of [...replicas, ...dataPlanes, ...workers]) assert.equal(one.version, version, one.id);
    await connect(operator);
    assert.equal(await operator("baton invoke echo '/?text=upgraded'"), 'upgraded');
  });
}
