/** Only the user who can read a local cluster's directory can use its API. The tests run in order. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { loadLocalCluster } from '../../src/config/cluster.ts';
import { writeTopology } from '../../src/hosting/local/topology.ts';
import { baton, http, TestCluster } from './harness.ts';

const cluster = new TestCluster();
beforeAll(() => cluster.up('--runtime', 'simulated', '--workers', '1', '--data-planes', '1'));
afterAll(() => cluster.close());

/** The statuses of a request without a token, at each replica. */
const anonymous = (headers: Record<string, string> = {}): Promise<number[]> =>
  Promise.all(
    cluster.view.replicas.map(async (replica) => {
      const options = { headers: { authorization: '', ...headers } };
      return (await http(`${replica.http}/v1/functions`, options)).status;
    }),
  );

async function expectOwnerOnly(): Promise<void> {
  expect(await anonymous()).toEqual([401, 401, 401]);
  const command = ['get', 'functions', '--server', cluster.view.replicas[0]?.grpc ?? ''];
  expect(await baton(...command)).toMatchObject({ code: 1, stderr: expect.stringContaining('token') });
  expect(await cluster.baton(...command)).toMatchObject({ code: 0 });
  expect(await cluster.run('get', 'functions')).toMatchObject({ code: 0 });
}

it('a new cluster serves only its owner, and keeps the token in private files', async () => {
  await expectOwnerOnly();
  const found = spawnSync('find', [cluster.dir, '-type', 'f', '-perm', '-004'], { encoding: 'utf8' });
  const shared = found.stdout.match(/.+/g) ?? [];
  expect(shared.filter((file) => readFileSync(file).includes(cluster.token ?? ''))).toEqual([]);
});

it('a cluster without a token gets none in a rolling restart, and refuses other host names and pages', async () => {
  const before = loadLocalCluster(cluster.dir);
  writeTopology(cluster.dir, { ...before, tokens: { ...before.tokens, api: undefined } });
  for (const { id } of before.replicas) {
    await cluster.json('stop', id);
    await cluster.start(id);
  }
  await cluster.up();
  expect(cluster.upOutput).toContain('baton down, then baton up');
  expect(await anonymous()).toEqual([200, 200, 200]);
  const refused: Record<string, string>[] = [
    { host: 'rebound.example' },
    { origin: 'http://evil.example' },
    { origin: cluster.view.dataPlanes[0]?.url ?? '', 'sec-fetch-site': 'same-site' },
    { 'sec-fetch-site': 'cross-site' },
  ];
  for (const headers of refused) expect(await anonymous(headers)).toEqual([401, 401, 401]);
});

it('that cluster gets a token when its replicas start together', async () => {
  await cluster.json('stop', 'r1', 'r2', 'r3');
  await cluster.up();
  expect(cluster.upOutput).toContain('the API now needs a token');
  await expectOwnerOnly();
});
