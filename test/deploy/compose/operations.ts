/** A deployment of the last release is upgraded, maintained and damaged, under load. */
import assert from 'node:assert/strict';
import { PORTS } from '../../../src/hosting/deployment/site.ts';
import { block, blocksIn } from '../../setup/manual.ts';
import { PREVIOUS_MANUAL } from '../hosts.ts';
import { deployAndCall, list, showsCertificate, untilWhole } from '../operator.ts';
import { RemoteLoad } from '../load.ts';
import { eventually, step, type Shell } from '../steps.ts';
import { removeProject, withoutBuild, type Engine } from './engine.ts';
import { callPrintedUrls, withoutJails } from './installs.ts';

const SERVICES = ['n1', 'n2', 'n3', 'r1', 'r2', 'r3', 'dp1', 'dp2', 'w1', 'w2'];
const PUBLISHED = '127.0.0.1:8081,127.0.0.1:8082';
const UP = 'docker compose up -d --wait';

export async function upgradeAndOperate({ network, operator, previous }: Engine): Promise<void> {
  await step('the manual of the last release installs it', async () => {
    const [text = ''] = blocksIn(await previous(`cat ${PREVIOUS_MANUAL}`), 'Compose', 'sh');
    await previous(withoutJails(withoutBuild(text)));
    await untilWhole(previous, 2);
    await previous('cp -a .baton /checkout');
  });
  await upgrade(operator, await RemoteLoad.onService(network, previous, PUBLISHED, 'localhost'));
  const load = await RemoteLoad.onService(network, operator, PUBLISHED, 'localhost');
  await maintain(operator, load);
  await kill(operator, load, 'worker', await busiestWorker(operator));
  await kill(operator, load, 'leader', await leader(operator));
  load.stop();
  await removeProject(operator);
}

async function upgrade(operator: Shell, load: RemoteLoad): Promise<void> {
  await load.without('it is upgraded with its own files', async () => {
    await operator(withoutBuild(block('Upgrade Compose')));
    const version = (await operator('baton --version')).replace(/\+.*/, '');
    const versions =
      "baton status --json | jq -c '[.replicas, .dataPlanes, .workers | .[].version] | unique'";
    await eventually(async () => assert.deepEqual(JSON.parse(await operator(versions)), [version]));
    await untilWhole(operator, 2);
    await callPrintedUrls(operator, 'https');
  });
  load.stop();
}

async function maintain(operator: Shell, load: RemoteLoad): Promise<void> {
  const under = (title: string, work: () => Promise<unknown>): Promise<void> =>
    load.without(title, async () => {
      await work();
      await untilWhole(operator, 2);
    });
  const containers = (): Promise<string> =>
    operator("docker inspect --format '{{.Id}} {{.State.StartedAt}}' $(docker compose ps --quiet)");

  await under('the leader’s container is removed', async () => {
    await operator(`docker compose rm --stop --force ${await leader(operator)}`);
    await deployAndCall(operator, false);
    await operator(UP);
  });
  await under('each service is restarted in turn', async () => {
    const since = new Date().toISOString();
    for (const name of SERVICES) await operator(`docker compose restart ${name}; ${UP} --no-deps ${name}`);
    const log = await operator(`docker compose logs --since ${since} n1 n2 n3`);
    assert.equal(/.*failed to verify certificate.*/.exec(log)?.[0], undefined);
  });
  await under('a worker is stopped and started', async () => {
    const name = await busiestWorker(operator);
    await operator(`docker compose stop ${name}`);
    await deployAndCall(operator, false);
    await operator(`docker compose start ${name}; ${UP}`);
  });
  await under('the volumes of a replica and of a NATS server are replaced', async () => {
    await operator(block('Replace a volume'));
    // Healthy means that the next one may follow.
    assert.equal((await list(operator, 'replicas')).filter(({ voter }) => voter).length, 3);
    await operator(block('Replace a volume').replaceAll('r2', 'n2'));
  });
  await under('up is repeated and the certificates are renewed, and nothing restarts', async () => {
    const before = await containers();
    await operator(`${UP}\n${block('Renew on Compose')}`);
    await untilRenewed(operator);
    await deployAndCall(operator, false);
    assert.equal(await containers(), before);
  });
}

async function untilRenewed(operator: Shell): Promise<void> {
  const inNetwork: Shell = (command) =>
    operator(`docker run --rm --network baton_default --user root --volume $PWD:/checkout:ro --workdir /checkout \
      --entrypoint '' $(docker inspect --format '{{.Image}}' baton-r1-1) ${command}`);
  const ports = { n1: PORTS.nats, n2: PORTS.route, r1: PORTS.http, dp1: PORTS.caller, w1: PORTS.entry };
  for (const [name, port] of Object.entries(ports))
    await eventually(() => showsCertificate(inNetwork, name, port, `.baton/compose/tls/${name}`));
}

/**
 * Docker does not restart a container that it has killed. Requests may fail, but no accepted call may be
 * lost.
 */
async function kill(operator: Shell, load: RemoteLoad, role: string, name: string): Promise<void> {
  const { killedMs, servedMs } = await step(`the container of the ${role} ${name} is killed`, async () => {
    const atMs = Number(await operator(`date +%s%3N; docker kill baton-${name}-1 >/dev/null`));
    await eventually(() => deployAndCall(operator, false));
    const times = { killedMs: atMs, servedMs: Date.now() };
    await operator(UP);
    await untilWhole(operator, 2);
    return times;
  });
  const { failures, lost } = await load.report();
  const after = (ms: number): string => `${((ms - killedMs) / 1_000).toFixed(1)} s`;
  const lastMs = Math.max(killedMs, ...failures.map(({ sentAtMs, tookMs }) => sentAtMs + tookMs));
  const ended = failures.length === 0 ? '' : `failures ended after ${after(lastMs)}; `;
  process.stdout.write(`      ${ended}a new function was deployed and called after ${after(servedMs)}\n`);
  assert.deepEqual(lost, []);
}

async function leader(operator: Shell): Promise<string> {
  return (
    (await list(operator, 'replicas')).find(({ role }) => role === 'leader')?.id ?? assert.fail('no leader')
  );
}

/** The one with the most sandboxes of the function under load. */
function busiestWorker(operator: Shell): Promise<string> {
  return operator(
    `baton get sandboxes --json | jq -er 'map(select(.function == "echo").worker) | group_by(.) | max_by(length)[0]'`,
  );
}
