/** Scheduled backups of a local cluster to a real S3 server. The tests build on each other. */
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { ApiClient, type ListBackupsReply, type RunBackupReply } from '../../src/api/client/client.ts';
import { artifactKeysOf } from '../../src/api/resources/documents/parts.ts';
import { TestHosts } from '../setup/hosts.ts';
import { ReplyChecker, type OpenApi } from '../unit/api/openapi.ts';
import { FaultyStore } from '../upkeep/faulty-store.ts';
import { BUCKET, READ_ONLY_KEY, S3_KEY, S3Server } from '../upkeep/servers.ts';
import { gistOf, Webhook } from '../upkeep/webhook.ts';
import { baton, http, responsesDuring, TestCluster, until } from './harness.ts';
import { MIB } from '../../src/lib/quantities.ts';

const LOCATION = `s3://${BUCKET}/shop`;

describe.skipIf(!S3Server.isAvailable)('scheduled backups', { timeout: 600_000 }, () => {
  const cluster = new TestCluster();
  const hosts = new TestHosts();
  const s3 = new S3Server();
  const store = new FaultyStore();
  const chat = new Webhook();
  let client: ApiClient;

  const enable = (location = LOCATION): string[] => [
    'backups',
    'enable',
    location,
    '--endpoint',
    store.url,
    '--schedule',
    '@yearly',
    '--keep',
    '2',
  ];
  const check = (location = LOCATION): ReturnType<typeof baton> =>
    baton('restore', location, '--endpoint', store.url, '--check');
  const run = async (): Promise<string | undefined> => (await client.mutate('runBackup', {})).backup?.url;
  const stored = (): Promise<string[]> => s3.objects('shop/');

  function useKey({ accessKeyId, secretAccessKey }: Record<keyof typeof S3_KEY, string>): void {
    vi.stubEnv('AWS_ACCESS_KEY_ID', accessKeyId);
    vi.stubEnv('AWS_SECRET_ACCESS_KEY', secretAccessKey);
    vi.stubEnv('AWS_SESSION_TOKEN', '');
  }

  async function addCode(name: string, mebibytes: number): Promise<void> {
    const code = artifactKeysOf([await client.upload(Buffer.alloc(mebibytes * MIB, randomBytes(MIB)), '')]);
    await client.putFunction(
      { name, ...code, entry: 'index.mjs', initial: 0 },
      { ifGeneration: undefined, trial: false },
    );
  }

  beforeAll(async () => {
    await Promise.all([
      s3.open(),
      chat.open(),
      cluster.up('--workers', '1', '--data-planes', '1', '--runtime', 'simulated'),
    ]);
    await store.open(s3.url);
    client = new ApiClient({
      servers: cluster.view.replicas.map(({ grpc }) => grpc),
      token: cluster.token,
      timeoutMs: 60_000,
    });
    await cluster.json('deploy', 'examples/hello.ts', '--min', '1');
    await addCode('two-parts', 10);
  });
  beforeEach(() => {
    useKey(S3_KEY);
    store.fault = undefined;
  });
  afterAll(async () => {
    vi.unstubAllEnvs();
    for (const one of [client, store, chat]) one?.close();
    await Promise.all([cluster.close(), hosts.close(), s3.close()]);
  });

  it.each([
    ['bucket missing does not exist', 's3://missing/shop', S3_KEY, []],
    ['AWS_ACCESS_KEY_ID', LOCATION, { ...S3_KEY, accessKeyId: 'wrong' }, []],
    ['AWS_SECRET_ACCESS_KEY', LOCATION, { ...S3_KEY, secretAccessKey: 'wrong' }, []],
    ['may not write', LOCATION, READ_ONLY_KEY, []],
    ['--schedule', LOCATION, S3_KEY, ['--schedule', '0 25 * * *']],
  ])('are refused with "%s", and nothing changes', async (words, location, key, flags) => {
    useKey(key);
    expect((await cluster.run(...enable(location), ...flags)).stderr).toContain(words);
    expect(await client.call('listBackups', {})).toMatchObject({
      location: '',
      state: { lastMs: undefined },
    });
    expect(await stored()).toEqual([]);
  });

  it('begin at once, keep the newest, and show their age', async () => {
    expect((await cluster.run(...enable())).stderr).toContain('keep a copy of secrets.key elsewhere');
    expect(await stored()).toHaveLength(1);
    await client.call('transferLeadership', { to: '' });
    const newest = [await run(), await run()];
    expect(await stored()).toEqual(newest);
    expect((await cluster.json<ListBackupsReply>('backups', 'list')).rows.map(({ url }) => url)).toEqual(
      newest,
    );
    expect((await check()).stdout).toContain(
      `2 functions, 2 revisions, 2 artifacts, 0 tokens verified in ${newest[1]}`,
    );
    expect((await cluster.run('status')).stdout).toMatch(/^last backup: \d+s ago, next in/m);
    const metrics = await Promise.all(cluster.view.replicas.map((one) => http(`${one.http}/metrics`)));
    expect(metrics.map(({ body }) => body).join('')).toMatch(/^baton_backup_age_seconds \d+$/m);
    const audit = (await cluster.run('audit')).stdout;
    expect(audit).toMatch(/enable-backups +s3:/);
    expect(audit).not.toContain(S3_KEY.secretAccessKey);
  });

  it('refuse the default count after a disable, if it would delete backups', async () => {
    const many = `s3://${BUCKET}/many`;
    await cluster.json(...enable(many), '--keep', '90');
    const key = (await s3.objects('many/')).join().replace(`s3://${BUCKET}/`, '');
    for (let day = 10; day < 30; day++) await s3.put(key.replace(/-\d{8}T/, `-202001${day}T`), 'older');
    await cluster.json('backups', 'disable');
    const { stderr } = await cluster.run('backups', 'enable', many, '--endpoint', store.url);
    expect(stderr).toContain('--keep: missing, and keeping 14 would delete 8 backups');
    expect(await s3.objects('many/')).toHaveLength(21);
  });

  it('wait for a store that is silent while it joins the parts', async () => {
    store.fault = 'joins slowly';
    const { backup } = await cluster.json<RunBackupReply>(...enable());
    expect(await stored()).toContain(backup?.url);
  });

  it('have HTTP routes whose replies match OpenAPI', async () => {
    const base = cluster.view.replicas[0]?.http;
    const checker = new ReplyChecker(JSON.parse((await http(`${base}/openapi.json`)).body) as OpenApi);
    const body = JSON.stringify({
      location: LOCATION,
      endpoint: store.url,
      schedule: '@yearly',
      keep: 2,
      ...S3_KEY,
    });
    const json = 'application/json';
    for (const route of [
      'PUT /v1/backups/schedule',
      'POST /v1/backups',
      'POST /v1/backups/resume',
      'GET /v1/backups',
    ]) {
      const [method = '', path] = route.split(' ');
      const reply = await http(`${base}${path}`, {
        method,
        ...(method === 'PUT' && { body, headers: { 'content-type': json } }),
      });
      expect(reply).toMatchObject({ status: 200 });
      expect(checker.problems(route, 200, JSON.parse(reply.body), json)).toEqual([]);
    }
  });

  it.each([
    ['is full', 'status 507'],
    ['damages', 'damaged bytes'],
    ['hangs', 'no response in time'],
  ] as const)('to a store that %s give an alert, and lose no older backup', async (fault, reason) => {
    await client.mutate('addReceiver', { name: 'chat', url: chat.url, afterMs: 1_000 });
    chat.requests.length = 0;
    const before = await stored();
    store.fault = fault;
    await expect(run()).rejects.toThrow(reason);
    const alert = await until('the alert', () =>
      chat.messages.flatMap(({ alerts }) => alerts).find(({ id }) => id === 'backup/'),
    );
    expect(alert.message).toContain(reason);
    expect([await stored(), await s3.incompleteUploads()]).toEqual([before, 0]);
    store.fault = undefined;
    await run();
    await expect.poll(() => chat.messages.map(gistOf).join()).toContain('resolved backup/');
  });

  it('of a new cluster with the same name delete none of the old one, and are not restored in silence', async () => {
    const old = await stored();
    const namesake = hosts.add();
    await namesake.init('--name', (await client.call('getCluster', {})).name);
    await namesake.json(...enable(), '--keep', '1');
    const { backup } = await namesake.json<RunBackupReply>('backups', 'run');
    await namesake.kill();
    expect(await stored()).toEqual([...old, backup?.url]);
    const refused = await check();
    expect(refused.code).toBe(1);
    expect(refused.stderr).toMatch(new RegExp(`is empty[^]*${old.at(-1)}`));
    expect((await check(old.at(-1))).code).toBe(0);
  });

  it('are found behind a page of other objects, which stay', async () => {
    for (let batch = 0; batch < 20; batch++)
      await Promise.all(Array.from({ length: 50 }, (_, i) => s3.put(`paged/0-${batch}-${i}`, 'other')));
    const { backup } = await cluster.json<RunBackupReply>(
      ...enable(`s3://${BUCKET}/paged`),
      '--keep',
      '1',
      '--schedule',
      '*/10 * * * * *',
    );
    await until(
      'a scheduled backup to replace the first',
      async () => {
        const { rows } = await client.call('listBackups', {});
        return rows.length === 1 && rows[0]?.url !== backup?.url;
      },
      60_000,
    );
    await cluster.json('backups', 'disable');
    expect(await s3.objects('paged/0-')).toHaveLength(1_000);
    expect(await s3.incompleteUploads()).toBe(0);
  });

  it('of 2 GiB add under 100 MiB to the leader’s memory, cause no election, and fail no request', async () => {
    for (let n = 0; n < 8; n++) await addCode(`large-${n}`, 256);
    // A new process has neither the library nor free memory from the uploads.
    await cluster.json('stop', 'r1');
    await cluster.start('r1');
    await until('r1 to lead', () => client.call('transferLeadership', { to: 'r1' }).catch(() => undefined));
    await cluster.reconstructed();
    const { term, replicas } = await cluster.status();
    const proc = `/proc/${replicas.find(({ role }) => role === 'leader')?.pid}`;
    const peakMiB = (): number =>
      Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`${proc}/status`, 'utf8'))?.[1]) / 1_024;
    // Resets the peak (proc(5)).
    writeFileSync(`${proc}/clear_refs`, '5');
    const beforeMiB = peakMiB();
    const beganMs = performance.now();
    const { result, responses } = await responsesDuring(
      [`${cluster.view.dataPlanes[0]?.url}/function/hello`],
      () => cluster.json<RunBackupReply>(...enable(), '--endpoint', s3.url),
    );
    const addedMiB = Math.round(peakMiB() - beforeMiB);
    console.log(
      `2 GiB in ${Math.round((performance.now() - beganMs) / 1_000)} s: ${addedMiB} MiB more, ${responses.length} requests`,
    );
    expect(result.backup?.bytes).toBeGreaterThan(2_048 * MIB);
    expect(responses.filter((one) => !one.startsWith('200'))).toEqual([]);
    expect((await cluster.status()).term).toBe(term);
    expect(addedMiB).toBeLessThan(100);
  });
});
