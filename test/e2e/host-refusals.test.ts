/** Join tokens and credentials that a real cluster refuses. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { configFile, tlsDirectory } from '../../cluster/host/paths.ts';
import { recordFile } from '../../cluster/host/record.ts';
import { PORTS } from '../../cluster/deployment/site.ts';
import { dial, type Login } from '../../src/adapters/nats/dial.ts';
import { ApiClient } from '../../src/api/client/client.ts';
import { newJoinToken } from '../../src/api/resources/join-token.ts';
import { loadDataPlaneFile } from '../../src/config/data-plane.ts';
import { filesIn } from '../../src/tls/files.ts';
import { Identity } from '../../src/tls/identity.ts';
import { Trust } from '../../src/tls/trust.ts';
import { TestHosts, type Founded } from '../setup/hosts.ts';

const hosts = new TestHosts();
const [first, member, stranger] = [hosts.add(), hosts.add(), hosts.add()];
const server = `${first.address}:${PORTS.grpc}`;
let founded: Founded;
let usedToken: string;

const newToken = async (...flags: readonly string[]): Promise<string> =>
  (await first.json<{ token: string }>('host', 'token', ...flags)).token;

beforeAll(async () => {
  founded = await first.init();
  usedToken = await newToken();
  await member.join(first, usedToken);
});
beforeEach(({ onTestFailed }) => onTestFailed(() => console.log(hosts.logs())));
afterAll(() => hosts.close());

it.each<[string, () => string | Promise<string>, string[], RegExp]>([
  ['expired', () => newToken('--expires', '1ms'), [], /join token expired on .*baton host token/],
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

describe('a removed host', () => {
  const certs = join(hosts.dir, 'copied');
  let identity: Identity;
  let login: Login;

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
    for (const use of Object.values(uses)) await use();
    await first.json('host', 'remove', member.address);
  });

  it.each<[keyof typeof uses, RegExp]>([
    ['host secret', /^host \S+ was removed from the cluster$/],
    ['certificate at the API', /^[^\n]*"dp2"[^\n]*tls\.peers[^\n]*$/],
    ['certificate and password on the bus', /^[^\n]+$/],
  ])('is refused with its %s', async (credential, line) => {
    await expect(uses[credential]()).rejects.toThrow(line);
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
