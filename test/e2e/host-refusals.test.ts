/** Join tokens and credentials that a real cluster refuses. */
import { once } from 'node:events';
import { cpSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { configFile, tlsDirectory } from '../../src/hosting/host/paths.ts';
import { recordFile } from '../../src/hosting/host/record.ts';
import { PORTS } from '../../src/hosting/deployment/site.ts';
import { dial, type Login } from '../../src/adapters/nats/dial.ts';
import { ApiClient } from '../../src/api/client/client.ts';
import { newJoinToken } from '../../src/api/resources/credentials/join-token.ts';
import { loadDataPlaneFile } from '../../src/config/data-plane.ts';
import { loadWorkerFile } from '../../src/config/worker.ts';
import { VOUCHER_HEADER } from '../../src/lib/voucher-header.ts';
import { filesIn } from '../../src/tls/files.ts';
import { Identity } from '../../src/tls/identity.ts';
import { Trust } from '../../src/tls/trust.ts';
import { VoucherSigner } from '../../src/wire/voucher.ts';
import { TestHosts, type Founded } from '../setup/hosts.ts';

const hosts = new TestHosts();
const [first, member, stranger] = [hosts.add(), hosts.add(), hosts.add()];
const server = `${first.address}:${PORTS.grpc}`;
let founded: Founded;
let usedToken: string;

const newToken = async (...flags: readonly string[]): Promise<string> =>
  (await first.json<{ token: string }>('host', 'token', ...flags)).token;

async function revokedToken(): Promise<string> {
  const token = await newToken('--ephemeral', '--uses', '100000', '--expires', '365d');
  await first.json('host', 'token', 'revoke', token);
  return token;
}

beforeAll(async () => {
  founded = await first.init();
  usedToken = await newToken();
  await member.join(first, usedToken);
});
beforeEach(({ onTestFailed }) => onTestFailed(() => console.log(hosts.logs())));
afterAll(() => hosts.close());

it.each<[string, () => string | Promise<string>, string[], RegExp]>([
  ['expired', () => newToken('--expires', '1ms'), [], /join token expired on .*baton host token/],
  ['revoked', revokedToken, [], /join token was revoked.*baton host token/],
  ['used up', () => usedToken, [], /join token is used up.*baton host token/],
  ['for a worker', () => founded.workerToken, ['--replica'], /is for a worker host.*omit --replica/],
  ['for a replica', () => founded.replicaToken, [], /is for a replica host.*pass --replica/],
  ['for another authority', () => newJoinToken(`sha256:${'0'.repeat(64)}`), [], /another authority/],
  ['unknown', () => newJoinToken(founded.fingerprint), [], /join token is unknown.*baton host token/],
  ['truncated', () => usedToken.slice(0, -1), [], /incomplete.*baton host token/],
])('a join token that is %s is refused in one line', async (_case, token, flags, line) => {
  const args = ['host', 'join', first.address, '--token', await token(), ...stranger.setupFlags, ...flags];
  const { code, stderr } = await stranger.baton(...args);
  expect([code, stderr]).toEqual([1, expect.stringMatching(/^baton: [^\n]+\n$/)]);
  expect(stderr).toMatch(line);
});

it('the valid join tokens are listed without their secrets, and revoked by their ids', async () => {
  const { rows } = await first.json<{ rows: { id: string }[] }>('host', 'token', 'list');
  const ofInit = { id: expect.stringMatching(/^[0-9a-f]{12}$/), uses: 10, used: 0, createdBy: 'root' };
  expect(rows).toMatchObject(['worker', 'replica'].map((role) => ({ ...ofInit, role })));
  const [worker, replica] = rows.map(({ id }) => id);
  expect((await first.baton('host', 'token', 'revoke', `${replica}`)).code).toBe(0);
  expect((await first.baton('host', 'token', 'list')).stdout).toMatch(
    new RegExp(`^ID +ROLE +USED[^\\n]+\\n${worker} +worker +0/10 [^\\n]+\\n$`),
  );
});

it('a join without a token names the flag', async () => {
  const { stderr } = await stranger.baton('host', 'join', first.address, ...stranger.setupFlags);
  expect(stderr).toMatch(/--token: missing.*baton host token/);
});

describe('a removed host', () => {
  const certs = join(hosts.dir, 'copied');
  let identity: Identity;
  let login: Login;
  const vouchers = { own: '', bare: '', borrowed: '' };

  async function callInternal(voucher: string): Promise<string> {
    const options = { headers: { [VOUCHER_HEADER]: voucher }, ca: identity.authorities, agent: false };
    const [response] = await once(get(`${founded.url}/function/inner`, options), 'response');
    const body = await text(response);
    if (response.statusCode !== 200) throw new Error(`${response.statusCode} ${body.trim()}`);
    return body;
  }

  async function signVouchers(): Promise<void> {
    const { cluster, tokens, tls } = loadWorkerFile(configFile(member.paths, 'worker'));
    const sign = (by?: Identity): string =>
      new VoucherSigner(cluster, tokens.worker, by).sign('function', 'shop', '', Date.now());
    const { voucher } = await withClient(identity, (client) => client.call('createVoucher', {}));
    vouchers.own = sign(tls && new Identity(tls));
    vouchers.bare = sign();
    vouchers.borrowed = [vouchers.bare, ...voucher.split(' ').slice(-2)].join(' ');
  }

  async function withClient<T>(tls: Identity | Trust, work: (client: ApiClient) => Promise<T>): Promise<T> {
    const client = new ApiClient({
      servers: [server],
      token: founded.operatorToken,
      identity: tls,
      timeoutMs: 30_000,
    });
    return work(client).finally(() => client.close());
  }

  const uses = {
    'voucher for internal functions': (): Promise<unknown> => callInternal(vouchers.own),
    'host secret': (): Promise<unknown> =>
      withClient(new Trust(identity.authorities), (client) =>
        client.call('syncHost', {
          hostSecret: recordFile.read(member.paths)?.secret ?? '',
          knownVersion: '',
          appliedVersion: '',
          programVersion: '',
          certificateExpiresMs: 0,
          certificateIssuer: '',
          waitMs: 0,
        }),
      ),
    'certificate at the API': (): Promise<unknown> =>
      withClient(identity, (client) => client.call('listHosts', {})),
    'certificate and password on the bus': async (): Promise<unknown> =>
      (await dial(`nats://${first.address}:${PORTS.nats}`, login)).close(),
  };

  beforeAll(async () => {
    cpSync(tlsDirectory(member.paths, 'data-plane'), certs, { recursive: true, dereference: true });
    identity = new Identity(filesIn(certs));
    const { user, password } = loadDataPlaneFile(configFile(member.paths, 'data-plane')).nats;
    login = { user, password, identity, name: 'test' };
    const inner = join(hosts.dir, 'inner.mjs');
    writeFileSync(inner, 'export default (_request, _env, ctx) => new Response(ctx.caller.kind);');
    await first.json('deploy', inner, '--access', 'internal');
    await signVouchers();
    for (const use of Object.values(uses)) await use();
    await first.json('host', 'remove', member.address);
  });

  it.each<[keyof typeof uses, RegExp]>([
    ['voucher for internal functions', /^404 .*unknown-function/],
    ['host secret', /^host \S+ was removed from the cluster$/],
    ['certificate at the API', /^[^\n]*"dp2"[^\n]*tls\.peers[^\n]*$/],
    ['certificate and password on the bus', /^[^\n]+$/],
  ])('is refused with its %s', async (credential, line) => {
    await expect(uses[credential]()).rejects.toThrow(line);
  });

  it('cannot sign a voucher with the workers’ token alone, while the cluster’s own stay valid', async () => {
    await expect(callInternal(vouchers.bare)).rejects.toThrow(/^404 .*unknown-function/);
    await expect(callInternal(vouchers.borrowed)).rejects.toThrow(/^404 .*unknown-function/);
    expect((await first.baton('invoke', 'inner')).stdout).toContain('token');
  });

  it('is refused in one line when it joins again with its files', async () => {
    await member.exited;
    const args = ['host', 'join', first.address, '--token', founded.workerToken, ...member.setupFlags];
    const { code, stderr } = await member.baton(...args);
    expect([code, stderr]).toEqual([
      1,
      expect.stringMatching(/^baton: [^\n]*removed[^\n]*baton host leave[^\n]*\n$/),
    ]);
  });

  it('is in no list of the cluster', async () => {
    const { workers, dataPlanes } = await withClient(new Trust(identity.authorities), (client) =>
      client.call('getStatus', {}),
    );
    expect([...workers, ...dataPlanes].map(({ id }) => id)).toEqual(['w1', 'dp1']);
  });
});
