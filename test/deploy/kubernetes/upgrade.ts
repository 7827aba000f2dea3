/** Installs the last release by its own manual, and upgrades it with the files that it generated. */
import assert from 'node:assert/strict';
import { block, blocksIn, replaced } from '../../setup/manual.ts';
import { PREVIOUS_MANUAL } from '../hosts.ts';
import { RemoteLoad } from '../load.ts';
import { step, type Shell } from '../steps.ts';
import { connect, untilHealthy } from './checks.ts';
import type { Cluster } from './cluster.ts';

export function installPrevious(previous: Shell): Promise<void> {
  return step('the last release is installed by its manual', async () => {
    const [commands = ''] = blocksIn(await previous(`cat ${PREVIOUS_MANUAL}`), 'Kubernetes', 'sh sh sh');
    // The operations run without jails, and one of them raises the bound of workers.
    await previous(replaced(commands, '--isolation jail', '--isolation none --workers 2'));
    await connect(previous);
  });
}

export async function startLoad({ control }: Cluster, operator: Shell): Promise<RemoteLoad> {
  const address = await operator("kubectl -n baton get service functions -o jsonpath='{.spec.clusterIP}'");
  return RemoteLoad.onService(control.network, operator, `${address}:443`, 'functions.baton.svc');
}

export function upgrade(operator: Shell, load: RemoteLoad): Promise<void> {
  return load.without('the last release is upgraded', async () => {
    await operator(`cp -a /previous/.baton .\n${block('Upgrade Kubernetes')}`);
    const { replicas, dataPlanes, workers } = await untilHealthy(operator);
    const version = await operator('node -p "require(\'./package.json\').version"');
    for (const one of [...replicas, ...dataPlanes, ...workers]) assert.equal(one.version, version, one.id);
    await connect(operator);
    assert.equal(await operator("baton invoke echo '/?text=upgraded'"), 'upgraded');
  });
}
