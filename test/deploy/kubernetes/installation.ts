/**
 * New installations by docs/operate/other-installations.md#kubernetes: with too few nodes at first, with
 * jails, and on one node.
 */
import assert from 'node:assert/strict';
import { block, replaced } from '../../setup/manual.ts';
import { deployAndCall } from '../operator.ts';
import { bash, eventually, step, words, type Shell } from '../steps.ts';
import { connect, firstCommands, ofPods, rolledOut, SETTLE_MS, untilHealthy } from './checks.ts';

const OTHER_NODES = 'node-2 node-3';

/** The manual's installation in its variant without jails, which `switchToJails` then adds. */
const withoutJails = (): string => replaced(block('Kubernetes'), '--isolation jail', '--isolation none');

export async function install(operator: Shell): Promise<void> {
  await operator(`kubectl cordon ${OTHER_NODES}`);
  const installed = operator(withoutJails());
  await step('with one node, the installation waits, and baton status explains why', () =>
    Promise.race([untilExplained(operator), installed.then(() => assert.fail('it did not wait'))]),
  );
  await step('with three nodes, it completes by itself, and no set is on one node', async () => {
    await operator(`kubectl uncordon ${OTHER_NODES}`);
    await installed;
    const nodes = await ofPods(operator, '.spec.nodeName');
    for (const set of ['data-plane', 'worker']) assert.notEqual(nodes[`${set}-0`], nodes[`${set}-1`]);
  });
  await step('baton status, deploy and invoke work, and the printed URL can be called', async () => {
    await connect(operator);
    await tryOut(operator);
    await untilHealthy(operator);
  });
}

export function switchToJails(operator: Shell): Promise<void> {
  return step('with --isolation jail, a function runs in a jail', async () => {
    await operator('npx baton generate kubernetes --isolation jail; kubectl apply -k .baton/kubernetes');
    await rolledOut(operator);
    await untilHealthy(operator);
    await deployAndCall(operator, true);
  });
}

export function installOnOneNode(operator: Shell): Promise<void> {
  return step('the overlay for one node completes a waiting installation', async () => {
    await operator(`kubectl cordon ${OTHER_NODES}
      ${replaced(withoutJails(), /^for .*rollout status.*$/m, '')}`);
    await eventually(async () => assert.ok('control-plane-2' in (await ofPods(operator, '.status.phase'))));
    await operator(block('Kubernetes', 2));
    await rolledOut(operator);
    await connect(operator);
    await tryOut(operator);
    await untilHealthy(operator, { workers: 1, dataPlanes: 1 });
    assert.deepEqual(new Set(Object.values(await ofPods(operator, '.spec.nodeName'))), new Set(['node-1']));
    await operator(`kubectl uncordon ${OTHER_NODES}`);
  });
}

export async function uninstall(operator: Shell): Promise<void> {
  await step('the cluster is removed', () =>
    operator(`timeout 180 ${words(...bash(block('Remove')))}; rm -r .baton`),
  );
}

async function untilExplained(operator: Shell): Promise<void> {
  await eventually(async () => {
    const phases = Object.entries(await ofPods(operator, '.status.phase'));
    const of = (set: string): string[] =>
      phases.filter(([pod]) => pod.startsWith(set)).map(([, phase]) => phase);
    assert.deepEqual(of('control-plane').sort(), ['Pending', 'Pending', 'Running']);
    assert.ok(of('data-plane').includes('Running'));
  }, SETTLE_MS);
  await eventually(async () => {
    await connect(operator);
    assert.match(
      await operator('baton status'),
      /wait for control-plane-\d.*control-plane-\d.*needs its own node/s,
    );
  }, SETTLE_MS);
}

async function tryOut(operator: Shell): Promise<void> {
  const outputs: string[] = [];
  for (const command of firstCommands()) outputs.push(await operator(command));
  const [, deployed = '', ...responses] = outputs;
  const [url] = /https:\/\/\S+\/function\/hello/.exec(deployed) ?? assert.fail(`no URL in ${deployed}`);
  responses.push(await operator(`curl --fail --cacert $BATON_CERTS/ca.crt ${url}`));
  for (const response of responses) assert.match(response, /hello, world/);
}
