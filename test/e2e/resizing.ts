/** Load and checks for the tests of `baton up` on an existing cluster. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Agent, request } from 'undici';
import { expect } from 'vitest';
import { callInLoops, until, type TestCluster } from './harness.ts';

const PAUSE_MS = 10;

export async function deploy(
  cluster: TestCluster,
  name: string,
  source: string,
  ...flags: string[]
): Promise<void> {
  writeFileSync(join(cluster.dir, `${name}.js`), source);
  await cluster.json('deploy', join(cluster.dir, `${name}.js`), ...flags);
}

/**
 * `outer` calls `inner` through its worker's data plane. Two sandboxes of each are spread over the workers.
 */
export async function deployPair(cluster: TestCluster): Promise<void> {
  const flags = ['--min', '2', '--set', 'placement=round-robin'];
  await deploy(cluster, 'inner', `export default () => 'inner';`, ...flags);
  await deploy(
    cluster,
    'outer',
    `export default () => fetch(process.env.BATON_URL + '/function/inner');`,
    ...flags,
  );
}

/** Calls `outer` through the first data plane during the work, and expects no failure. */
export async function underLoad(cluster: TestCluster, work: () => Promise<void>): Promise<void> {
  const { certs, dataPlanes } = cluster.view;
  const dispatcher = new Agent(
    certs === undefined ? {} : { allowH2: false, connect: { ca: readFileSync(join(certs, 'ca.crt')) } },
  );
  const { load, responses } = callInLoops(2, PAUSE_MS, async () => {
    const { statusCode, body } = await request(`${dataPlanes[0]?.url}/function/outer`, { dispatcher });
    return { status: statusCode, body: await body.text() };
  });
  try {
    await work();
  } finally {
    await load.stop();
    await dispatcher.close();
  }
  expect([...new Set(responses)]).toEqual(['200 inner']);
}

/**
 * Resizes a running cluster. The leader then lists exactly these processes, and none that stays was
 * restarted.
 */
export async function expectResize(cluster: TestCluster, flags: string, ids: string): Promise<void> {
  const pids = (): Map<string, number> => {
    const { nats, replicas, dataPlanes, workers } = cluster.view;
    return new Map([...nats, ...replicas, ...dataPlanes, ...workers].map(({ id, pid }) => [id, pid]));
  };
  const before = pids();
  await cluster.up(...flags.split(' ').filter(Boolean));
  expect([...pids()].filter(([id, pid]) => pid === 0 || pid !== (before.get(id) ?? pid))).toEqual([]);
  await until(`the processes ${ids}`, async () => {
    const { replicas, dataPlanes, workers } = await cluster.status();
    const listed = [
      ...replicas.map(({ id, voter }) => voter && id),
      ...dataPlanes.map(({ id, live }) => live && id),
      ...workers.map(({ id, state, cordoned }) => state === 'alive' && !cordoned && id),
    ];
    return listed.join(' ') === ids;
  });
}
