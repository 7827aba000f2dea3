/** Previews with the real roles: their calls, their secrets, and their expiry over a failover. */
import { expect, it } from 'vitest';
import type { WrittenDocument } from '../../../src/api/resources/documents/spec.ts';
import { headerOf } from '../../../src/data-plane/http/headers.ts';
import { VOUCHERS } from '../world.ts';
import { CallCluster } from './cluster.ts';

class Previews extends CallCluster {
  #changes = 0;

  get wallMs(): number {
    return Math.floor(this.world.leader()?.process?.clock.wall() ?? 0);
  }

  get requestId(): string {
    return `0-preview${++this.#changes}`;
  }

  preview(
    name: string,
    ms = 500_000,
    keys: Partial<WrittenDocument> = {},
    allowCalls: string[] = [],
  ): Promise<unknown> {
    const preview = { name: 'pr-1', expiresMs: this.wallMs + ms, allowCalls };
    return this.deploy(`${name}--pr-1`, { preview, ...keys });
  }

  setSecret(name: string): Promise<unknown> {
    const secrets = [{ key: 'A', value: Buffer.from('password') }];
    return this.api('setSecrets', { name, secrets, stage: false, requestId: this.requestId });
  }

  async names(method: 'listFunctions' | 'listSecrets'): Promise<string[]> {
    return (await this.api(method, { name: '' })).rows.map(({ name }) => name);
  }

  /** @returns the function that the call reached, or the status */
  async reached(caller: string, name: string): Promise<string | number | undefined> {
    const headers = { 'x-baton-voucher': VOUCHERS.sign('function', caller, '', this.wallMs) };
    const { status } = await this.send(`/function/${name}`, { headers });
    return status === 200 ? this.arrivals.at(-1)?.name : status;
  }
}

function scenario(name: string, script: (cluster: Previews) => Promise<void>): void {
  it(`a preview ${name}`, async () => {
    const cluster = new Previews(1, { workers: 1, dataPlanes: 1 });
    await cluster.run(() => script(cluster));
    expect(cluster.world.violations).toEqual([]);
  });
}

scenario('calls its own functions, and others only if they are allowed', async (cluster) => {
  for (const name of ['api', 'web', 'job', 'auth', 'plain--name']) await cluster.deploy(name);
  await cluster.deploy('tagged', { tag: 'pr-1' });
  await cluster.preview('api', undefined, {}, ['auth']);
  await cluster.preview('job', undefined, { access: 'internal' });
  for (const [caller, name, expected] of [
    ['api--pr-1', 'job', 'job--pr-1'],
    ['api--pr-1', 'job--1', 'job--pr-1'],
    ['api--pr-1', 'job--pr-1', 'job--pr-1'],
    ['api--pr-1', 'auth', 'auth'],
    ['job--pr-1', 'auth', 404],
    ['api--pr-1', 'tagged', 404],
    ['api--pr-1', 'a'.repeat(63), 404],
    // Not deployed yet, as in a first trial start.
    ['web--pr-1', 'auth', 404],
    ['new--pr-1', 'job', 'job--pr-1'],
    ['api', 'job', 'job'],
    ['plain--name', 'job', 'job'],
  ] as const)
    expect(await cluster.reached(caller, name), `${caller} calls ${name}`).toBe(expected);
});

scenario('expires with its secrets under another leader, unless it was renewed', async (cluster) => {
  await cluster.setSecret('api');
  await cluster.deploy('api');
  const copy = { from: 'api', keys: ['A'] };
  await cluster.api('setSecrets', {
    name: 'api--pr-1',
    secrets: [],
    copy,
    stage: true,
    requestId: cluster.requestId,
  });
  for (const name of ['api', 'job']) await cluster.preview(name, 20_000);
  await cluster.preview('job');
  expect(await cluster.names('listSecrets')).toEqual(['api', 'api--pr-1']);
  cluster.world.leader()?.process?.kill();
  await cluster.sleep(10_000);
  expect(await cluster.names('listFunctions')).toEqual(['api', 'api--pr-1', 'job--pr-1']);
  await cluster.sleep(15_000);
  expect(await cluster.names('listFunctions')).toEqual(['api', 'job--pr-1']);
  expect(await cluster.names('listSecrets')).toEqual(['api']);
  expect((await cluster.send('/function/api--pr-1')).status).toBe(404);
});

scenario('takes no address that is in use, has no triggers, and is in no backup', async (cluster) => {
  await cluster.deploy('tagged', { tag: 'pr-1' });
  await cluster.deploy('taken--pr-1');
  await cluster.setSecret('api--pr-1');
  await cluster.preview('api');
  await expect(cluster.preview('tagged')).rejects.toThrow('is the address of a tag');
  await expect(cluster.preview('taken')).rejects.toThrow('is not a preview');
  await expect(cluster.deploy('api', { tag: 'pr-1' })).rejects.toThrow('is the address of a preview');
  await expect(cluster.preview('job', -1)).rejects.toThrow('has passed');
  await expect(cluster.preview('job', 9_000, { triggers: [{ every: '10s' }] })).rejects.toThrow(
    'no triggers',
  );
  const preview = { name: 'pr-1', expiresMs: cluster.wallMs + 9_000 };
  await expect(cluster.deploy('job', { preview })).rejects.toThrow('does not end in --pr-1');

  const names = [];
  for await (const part of cluster.world.leader()?.controlPlane?.backups.read(0) ?? [])
    if ('name' in part) names.push(part.name);
  expect(names).toEqual(['tagged', 'taken--pr-1']);
});

scenario('is not indexed, unlike production', async (cluster) => {
  await cluster.deploy('web');
  await cluster.preview('web');
  const robotsOf = async (name: string): Promise<string | undefined> =>
    headerOf((await cluster.send(`/function/${name}`)).headers, 'x-robots-tag');
  expect([await robotsOf('web'), await robotsOf('web--pr-1')]).toEqual([undefined, 'noindex']);
});

scenario(
  'belongs to the quotas and callers of its function, and not to those of a longer prefix',
  async (cluster) => {
    await cluster.setQuota('shop-', { functions: 1, sandboxes: 0 });
    await cluster.deploy('ledger', { access: 'internal', callers: ['shop-*'] });
    await cluster.preview('shop', undefined, {}, ['ledger']);
    expect(await cluster.reached('outside', 'shop--pr-1')).toBe('shop--pr-1');
    await cluster.setQuota('shop-', { unlimited: ['sandboxes'] });
    await cluster.preview('shop-api', undefined, {}, ['ledger']);
    expect(await cluster.reached('shop--pr-1', 'ledger')).toBe(404);
    expect(await cluster.reached('shop-api--pr-1', 'ledger')).toBe('ledger');
    expect((await cluster.api('listQuotas', {})).rows).toMatchObject([{ functions: { used: 1 } }]);
  },
);
