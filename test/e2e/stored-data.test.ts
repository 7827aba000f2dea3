/**
 * Data that earlier releases wrote, opened by this one: fixtures/format-1 (f1505d3) and fixtures/format-2
 * (8021aab).
 */
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { contentWithoutAudit } from '../../cluster/testbed/backup-content.ts';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { BACKUP, CLUSTER, reported } from '../fixtures/format-2/written.ts';
import { http, moveToFreePorts, TestCluster, until, type Answer } from './harness.ts';

interface StoredFunction {
  readonly name: string;
  readonly uid: number;
  readonly generation: number;
  readonly spec: object;
}

const fixture = join(packageRoot(), 'test', 'fixtures', 'format-1');
const stored = JSON.parse(
  readFileSync(join(fixture, 'written', 'functions.json'), 'utf8'),
) as readonly StoredFunction[];
/** Of the leader that wrote last. */
const STORED_TERM = 2;

const cluster = new TestCluster();

beforeAll(async () => {
  cpSync(join(fixture, 'written', 'cluster'), cluster.dir, { recursive: true });
  await moveToFreePorts(join(cluster.dir, 'cluster.json'));
});
afterAll(() => cluster.close());

it(
  'opens whole, and has a backup whose entries pass the checks of a restore',
  { timeout: 120_000 },
  async () => {
    // A data plane knows from its own file what there is.
    await cluster.start('n1', 'dp1');
    const plane = cluster.view.dataPlanes[0]?.url;
    const ready = await until('the data plane', async () => {
      const answer = await http(`${plane}/readyz`);
      return answer.status === 200 && answer;
    });
    expect(JSON.parse(ready.body)).toMatchObject({ leader: false });

    await cluster.up();
    expect(await cluster.json('get', 'functions')).toMatchObject(stored);
    const status = await until('three replicas of one state, and the worker', async () => {
      const found = await cluster.status();
      const hashes = new Set(found.replicas.map(({ stateHash }) => stateHash));
      // A leader knows of a cordon only from the worker's report.
      const isReported = found.workers.every(({ cordoned }) => cordoned);
      return hashes.size === 1 && found.replicas.every(({ voter }) => voter) && isReported && found;
    });
    expect(status.term).toBeGreaterThan(STORED_TERM);
    expect(status.workers).toMatchObject([{ id: 'w1', cordoned: true }]);

    expect((await cluster.run('uncordon', 'w1')).code).toBe(0);
    const call = (name: string): Promise<Answer> => http(`${plane}/function/${name}/path`);
    const greetingOf = async (name: string): Promise<unknown> => {
      const { status, body } = await call(name);
      expect(status, body).toBe(200);
      return (JSON.parse(body) as { greeting: unknown }).greeting;
    };
    expect(await greetingOf('greet')).toBe('welcome');
    expect(await greetingOf('late')).toBe('late');
    expect(await greetingOf('single')).toBe('alone');
    expect((await call('server')).body).toBe('served /path');
    expect((await call('gone')).status).toBe(404);

    // A retry hears what was decided then.
    const gone = `${cluster.view.replicas[0]?.http}/v1/functions/gone`;
    expect((await http(`${gone}?requestId=1-format1`, { method: 'DELETE' })).status).toBe(200);
    expect((await http(gone, { method: 'DELETE' })).status).toBe(404);

    const next = await cluster.json(
      'deploy',
      join(fixture, 'functions', 'greet.js'),
      '--env',
      'GREETING=new',
    );
    expect(next).toMatchObject({ uid: stored.find(({ name }) => name === 'greet')?.uid, generation: 4 });
    expect(await greetingOf('greet')).toBe('new');

    const file = join(cluster.dir, 'backup');
    await cluster.json('backup', file);
    await cluster.json('delete', 'late');
    expect(await cluster.json('restore', file)).toMatchObject({ functions: stored.length });
    expect((await http(`${cluster.view.dataPlanes[0]?.url}/function/late`)).status).toBe(200);
  },
);

it('opens a data directory of 8021aab with the same state hash', { timeout: 90_000 }, async () => {
  const opened = new TestCluster();
  onTestFinished(() => opened.close());
  cpSync(CLUSTER, opened.dir, { recursive: true });
  await moveToFreePorts(join(opened.dir, 'cluster.json'));
  await opened.up();
  expect((await opened.status()).replicas).toMatchObject([{ stateHash: reported.stateHash }]);
  expect(await opened.json('get', 'functions')).toMatchObject(reported.functions);
  await expectFormat2(opened);
});

it('restores a backup of 8021aab into a new cluster', { timeout: 90_000 }, async () => {
  const restored = new TestCluster();
  onTestFinished(() => restored.close());
  await restored.up('--replicas', '1', '--data-planes', '1', '--workers', '1');
  expect(await restored.json('restore', BACKUP)).toMatchObject({ functions: reported.functions.length });
  // The restore is in the audit list.
  await expectFormat2(restored, contentWithoutAudit);
});

/** The cluster has the tokens and the code of format-2, and writes the same backup as 8021aab did. */
async function expectFormat2(
  target: TestCluster,
  read: (path: string) => Buffer | Promise<Buffer> = readFileSync,
): Promise<void> {
  expect(await target.json('token', 'list')).toMatchObject(reported.tokens);
  const { body } = await http(`${target.view.dataPlanes[0]?.url}/function/greet--first`);
  expect(JSON.parse(body)).toMatchObject({ greeting: 'one' });
  const file = join(target.dir, 'backup');
  await target.json('backup', file);
  expect(await read(file)).toEqual(await read(BACKUP));
}
