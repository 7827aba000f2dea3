/** The audit list with the real roles: every kind of change, over failovers and a restart of everything. */
import { expect, it } from 'vitest';
import { METHODS } from '../../src/api/methods/index.ts';
import type { UnaryMethod } from '../../src/api/methods/types.ts';
import { isAudited } from '../../src/api/server/audited.ts';
import { emptyRequest } from '../../src/api/server/proto.ts';
import { CallCluster } from './calls/cluster.ts';

const ALL = { object: '', token: '', sinceMs: 0, limit: 0 };

it('records every call with a request id', () => {
  const mutations = METHODS.filter((method) => 'requestId' in emptyRequest(method));
  expect(mutations).toContain('putFunction');
  // It is repeated while it waits, so the command that it starts adds the row (e2e/runs.shared.test.ts).
  expect(mutations.filter((method) => !isAudited(method as UnaryMethod))).toEqual(['startRelease']);
});

it('lists changes without values, and keeps them when all replicas restart', async () => {
  const cluster = new CallCluster(1, { lyingDisks: false });
  await cluster.run(async () => {
    const worker = cluster.world.workers[0]?.id ?? '';
    await cluster.api('createToken', {
      name: 'ci',
      role: 'deploy',
      prefix: 'shop',
      token: '',
      requestId: '1-a',
    });
    await cluster.deploy('shop', { env: { PASSWORD: 'hunter2' } });
    await cluster.deploy('shop');
    await cluster.deploy('shop');
    const secrets = [{ key: 'DB', value: Buffer.from('hunter2') }];
    await cluster.api('setSecrets', { name: 'shop', secrets, stage: true, requestId: '1-b' });
    await cluster.api('rollbackFunction', { name: 'shop', requestId: '1-c' });
    await cluster.api('setCordon', { worker, on: true });
    await expect(cluster.delete('nobody')).rejects.toMatchObject({ code: 'not-found' });
    await cluster.delete('shop');

    const { rows } = await cluster.api('listAudit', ALL);
    expect(rows.map((row) => [row.action, row.object, row.function, row.revision, row.detail])).toEqual([
      ['create-token', 'ci', '', undefined, 'role deploy, prefix shop'],
      ['deploy', 'shop', 'shop', 1, '[access public]'],
      ['deploy', 'shop', 'shop', 2, '[env]'],
      ['stage-secrets', 'shop', 'shop', undefined, 'DB'],
      ['rollback', 'shop', 'shop', 1, ''],
      ['cordon', worker, '', undefined, ''],
      ['delete', 'shop', 'shop', undefined, ''],
    ]);
    expect(await cluster.api('listAudit', { ...ALL, object: 'shop', limit: 1 })).toMatchObject({
      rows: [{ action: 'delete' }],
      truncated: true,
    });

    for (const { process } of cluster.world.replicas) process?.kill();
    for (const replica of cluster.world.replicas) cluster.world.startReplica(replica);
    expect((await cluster.api('listAudit', ALL)).rows).toEqual(rows);
  });
});

it('has one row for each deployment, whenever its leader is killed', async () => {
  const cluster = new CallCluster(2, { lyingDisks: false });
  const names = [0, 1, 3, 6, 12, 25].map((afterMs) => [`after-${afterMs}`, afterMs] as const);
  await cluster.run(async () => {
    await cluster.deploy('first', { initial: 0 });
    for (const [name, afterMs] of names) {
      const leader = cluster.world.leader();
      const deployed = cluster.deploy(name, { initial: 0 });
      await cluster.sleep(afterMs);
      leader?.process?.kill();
      if (leader !== undefined) cluster.world.startReplica(leader);
      await deployed;
    }
    const { rows } = await cluster.api('listAudit', ALL);
    expect(rows.map(({ object }) => object)).toEqual(['first', ...names.map(([name]) => name)]);
  });
});

it('names the keys that a deployment changes, with the values of access and callers', async () => {
  const cluster = new CallCluster(1, { workers: 1, dataPlanes: 1 });
  await cluster.run(async () => {
    await cluster.deploy('vault', { access: 'key', maxBody: 5 });
    await cluster.deploy('vault', { access: 'internal', callers: ['shop-*'] });
    await cluster.deploy('vault', { access: 'internal', callers: ['*'] });
    await cluster.deploy('vault', { env: { A: '1' } });
    await cluster.deploy('vault', { access: 'public', routes: ['vault.example.com'] });
    await cluster.delete('vault');
    await cluster.deploy('vault');
    const details = async (): Promise<string[]> =>
      (await cluster.api('listAudit', ALL)).rows.map(({ detail }) => detail);
    expect(await details()).toEqual([
      '[access key, maxBody]',
      '[access key → internal, callers shop-*, -maxBody]',
      '[callers *]',
      '[env]',
      '[access internal → public, routes, env]',
      '',
      '[access public]',
    ]);
    // The second one is proposed before the first is applied.
    await Promise.all([
      cluster.deploy('vault', { access: 'key' }),
      cluster.deploy('vault', { access: 'public', maxBody: 9 }),
    ]);
    expect((await details()).slice(-2)).toEqual(['[access public → key]', '[access public, maxBody]']);
  });
});

it('lists the access that a deployment keeps from a deleted function', async () => {
  const cluster = new CallCluster(2);
  await cluster.run(async () => {
    await cluster.deploy('vault', { access: 'key' });
    await cluster.delete('vault');
    expect(await cluster.deploy('vault')).toMatchObject({ keptSettings: ['access'] });
    const { rows } = await cluster.api('listAudit', ALL);
    const kept = expect.stringContaining('access key') as unknown;
    expect(rows.filter(({ action }) => action === 'deploy').map(({ detail }) => detail)).toEqual([
      kept,
      kept,
    ]);
  });
});
