/** `baton login` and the choice of a cluster, against replicas in this process. */
import { X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { makeTopology, topologyDefaults, writeTopology } from '../../../src/hosting/local/topology.ts';
import { ApiClient } from '../../../src/api/client/client.ts';
import { hashOfSecret, newSecret } from '../../../src/api/resources/credentials/token-secret.ts';
import { run } from '../../../src/cli/program.ts';
import { updated } from '../../../src/cli/connection/saved-context.ts';
import { selectTarget, type TargetFlags } from '../../../src/cli/connection/target.ts';
import {
  hostContextFile,
  readContexts,
  updateContexts,
  userContextsFile,
  writeHostContext,
} from '../../../src/config/contexts.ts';
import { NO_REQUEST } from '../../../src/core/metadata/table.ts';
import { fingerprintOf } from '../../../src/tls/certificate.ts';
import type { TlsFiles } from '../../../src/tls/files.ts';
import { Identity } from '../../../src/tls/identity.ts';
import { holder, testAuthority } from '../../fixtures/certificates.ts';
import { startReplica, type TestReplica } from '../api/replica.ts';

const directory = mkdtempSync(join(tmpdir(), 'baton-contexts-'));
const ours = await testAuthority(directory);
const R1 = holder('r1', 'replica');
const FINGERPRINT = fingerprintOf(new X509Certificate(ours.cert));
const TOKEN = newSecret();
const TOKENS = { api: 'the-operators-token', replica: 'the-replicas-token', worker: 'the-workers-token' };
const workingDirectory = process.cwd();
let answer: string | undefined;

beforeEach(() => {
  const home = mkdtempSync(join(directory, 'home-'));
  process.chdir(home);
  vi.stubEnv('XDG_CONFIG_HOME', home);
  vi.stubEnv('BATON_HOST_CONTEXT', join(home, 'host', 'context.yaml'));
  answer = undefined;
});
afterEach(() => {
  process.chdir(workingDirectory);
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});
afterAll(() => rmSync(directory, { recursive: true }));

async function baton(...argv: string[]): Promise<{ code: number; out: string; err: string }> {
  const printed = { out: '', err: '' };
  const ask = async (question: string): Promise<string> => ((printed.err += question), answer ?? '');
  const terminal = {
    out: (text: string | Uint8Array) => void (printed.out += String(text)),
    err: (text: string) => void (printed.err += text),
    ask: answer === undefined ? undefined : ask,
  };
  const code = await run({ terminal, version: '0', self: [], addProcessCommands: () => undefined }, argv);
  return { code, ...printed };
}

async function serve(files?: TlsFiles, servesAnonymous = true): Promise<TestReplica> {
  const replica = await startReplica({
    identity: files && new Identity(files),
    tokens: TOKENS,
    servesAnonymous,
  });
  onTestFinished(() => replica.close());
  const token = {
    name: 'ann',
    role: 'operate',
    prefix: '',
    hash: hashOfSecret(TOKEN),
    createdMs: 0,
  } as const;
  replica.state.apply(1, { kind: 'create-token', requestId: NO_REQUEST, token });
  return replica;
}

const login = ({ grpc }: TestReplica, ...flags: string[]) => baton('login', grpc, '--token', TOKEN, ...flags);
const saved = () => readContexts(userContextsFile());
const advertise = ({ backend }: TestReplica, ...replicas: TestReplica[]) =>
  Object.assign(backend, { members: replicas.map((replica) => replica.backend.self) });

describe('baton login', () => {
  it('needs only a token and the fingerprint, and saves all replicas in a private file', async () => {
    const [first, second] = [await serve(await ours.files(R1)), await serve(await ours.files(R1))];
    advertise(second, first, second);
    expect(await login(second, '--fingerprint', new X509Certificate(ours.cert).fingerprint256)).toEqual({
      code: 0,
      out: 'logged in to cluster test; context test is now the default\n',
      err: '',
    });
    expect(saved()).toEqual({
      current: 'test',
      contexts: [
        {
          name: 'test',
          cluster: 'test',
          servers: [second.grpc, first.grpc],
          token: TOKEN,
          authority: ours.cert,
        },
      ],
    });
    expect(statSync(userContextsFile()).mode & 0o777).toBe(0o600);
    expect(await baton('token', 'list')).toMatchObject({
      code: 0,
      out: expect.stringContaining('ann'),
      err: '',
    });
    expect((await baton('context', 'authority')).out).toBe(ours.cert);
    expect((await baton('context', 'list', '--json')).out).not.toContain(TOKEN);
  });

  it('sends no token to a server that is not verified', async () => {
    const [replica, plain] = [await serve(await ours.files(R1)), await serve()];
    // A server looks up every token that it receives, by gRPC or by HTTP.
    const lookups = [replica, plain].map(({ backend }) => vi.spyOn(backend.tokens, 'find'));
    const haveToken = (): boolean[] => lookups.map(({ mock }) => mock.calls.length > 0);
    expect((await login(replica)).err).toMatch(
      new RegExp(`^baton: --fingerprint: missing; .* ${FINGERPRINT} — .*\n$`),
    );
    expect((await login(replica, '--fingerprint', '0'.repeat(64))).err).toContain('has another authority');
    expect((await login(plain, '--fingerprint', FINGERPRINT)).err).toContain('does not use TLS');
    answer = '';
    expect((await login(replica)).err).toContain('not logged in');
    expect(haveToken()).toEqual([false, false]);
    expect(existsSync(userContextsFile())).toBe(false);
    await login(replica, '--fingerprint', FINGERPRINT);
    await login(plain, '--no-tls');
    expect(haveToken()).toEqual([true, true]);
  });

  it('asks for a confirmation of the fingerprint, but only the first time', async () => {
    const replica = await serve(await ours.files(R1));
    answer = 'y';
    expect(await login(replica)).toMatchObject({ code: 0, err: expect.stringContaining(FINGERPRINT) });
    answer = undefined;
    expect(await login(replica)).toMatchObject({ code: 0, err: '' });
    expect(saved().contexts).toHaveLength(1);
  });

  it('keeps TLS for its token if --certs is empty', async () => {
    await login(await serve(await ours.files(R1)), '--fingerprint', FINGERPRINT);
    expect((await baton('token', 'list', '--certs', '')).code).toBe(0);
  });

  it('saves nothing if the token is refused', async () => {
    const { grpc } = await serve(await ours.files(R1));
    vi.stubEnv('BATON_TOKEN', newSecret());
    expect((await baton('login', grpc, '--fingerprint', FINGERPRINT)).err).toMatch(
      /^baton: the token is missing or wrong.*\n$/,
    );
    expect(existsSync(userContextsFile())).toBe(false);
  });

  it('saves the directory of a client certificate if the cluster requires one', async () => {
    const replica = await serve(await ours.files(R1), false);
    expect((await login(replica, '--fingerprint', FINGERPRINT)).err).toContain(
      'a client certificate is required — pass --certs',
    );
    const certs = dirname((await ours.files(holder('ann', 'client', []))).ca);
    expect((await login(replica, '--certs', certs)).code).toBe(0);
    expect((await baton('token', 'list')).code).toBe(0);
  });

  it('does not replace the context of another cluster with the same name', async () => {
    for (const replica of [await serve(), await serve()]) await login(replica);
    expect(saved().contexts.map(({ name }) => name)).toEqual(['test', 'test-2']);
    await baton('context', 'use', 'test');
    expect((await baton('logout')).out).toBe('context test removed\n');
    expect(saved()).toEqual({ contexts: [expect.objectContaining({ name: 'test-2' })] });
    expect((await baton('context', 'use', 'test')).err).toBe(
      'baton: no context "test" — available: test-2\n',
    );
  });

  it('keeps both contexts of parallel logins to clusters with the same name', async () => {
    await Promise.all([await serve(), await serve()].map((replica) => login(replica)));
    expect(saved().contexts.map(({ name }) => name)).toEqual(['test', 'test-2']);
  });

  it.each([
    ['A.example', 'a.example:7100'],
    ['a.example:7', 'a.example:7'],
    ['fd00::1', '[fd00::1]:7100'],
    ['[fd00::1]', '[fd00::1]:7100'],
    ['[fd00::1]:7', '[fd00::1]:7'],
  ])('reads the address %s as %s', async (given, server) => {
    vi.spyOn(ApiClient.prototype, 'call').mockResolvedValue({ name: 'test', servers: [], authorities: '' });
    await baton('login', given, '--no-tls', '--token', TOKEN);
    expect(saved().contexts[0]?.servers).toEqual([server]);
  });
});

describe('a context', () => {
  it('follows replaced replicas and a replaced authority', async () => {
    const next = await testAuthority(directory, 'next');
    const old = await serve(await ours.files(R1));
    await login(old, '--fingerprint', FINGERPRINT);
    const { ino } = statSync(userContextsFile());
    await baton('token', 'list');
    expect(statSync(userContextsFile()).ino, 'no change, no write').toBe(ino);

    const both = await ours.files(R1);
    writeFileSync(both.ca, ours.cert + next.cert);
    const [middle, last] = [await serve(both), await serve(await next.files(R1))];
    advertise(old, old, middle);
    await baton('token', 'list');
    await old.close();
    advertise(middle, last);
    await baton('token', 'list');
    expect((await baton('token', 'list')).code).toBe(0);
    expect(saved().contexts[0]).toMatchObject({ servers: [last.grpc], authority: next.cert });
  });

  it('keeps the address of a load balancer, and without TLS stays on loopback', () => {
    const context = { name: 'a', cluster: 'a', servers: ['127.0.0.1:1'], address: '127.0.0.1:1' };
    const cluster = { name: 'a', servers: ['r1:7100'], authorities: '' };
    expect(updated(context, cluster, '127.0.0.1:1').servers).toEqual(['127.0.0.1:1']);
    expect(updated({ ...context, authority: ours.cert }, cluster, '127.0.0.1:1').servers).toEqual([
      '127.0.0.1:1',
      'r1:7100',
    ]);
  });

  it('lends its authority to --server, but never its token', async () => {
    const replica = await serve(await ours.files(R1));
    await login(replica, '--fingerprint', FINGERPRINT);
    const list = (...flags: string[]) => baton('token', 'list', '--server', replica.grpc, ...flags);
    expect((await list('--context', 'test')).err).toContain('the token is missing');
    expect((await list('--token', TOKEN)).code).toBe(0);
  });

  it.each([
    ['BATON_SERVER', '127.0.0.1:1'],
    ['BATON_DIR', 'other'],
  ])('is refused as a flag while %s selects another cluster', async (name, value) => {
    await login(await serve());
    vi.stubEnv(name, value);
    const { code, err } = await baton('token', 'list', '--context', 'test');
    expect([code, err]).toEqual([2, expect.stringContaining(`run unset ${name}, or omit --context`)]);
    vi.stubEnv(name, undefined);
    expect((await baton('token', 'list', '--context', 'test')).code).toBe(0);
  });

  it('yields to a token in the environment, and names it if it is refused', async () => {
    await login(await serve());
    vi.stubEnv('BATON_TOKEN', newSecret());
    expect((await baton('token', 'list')).err).toContain('BATON_TOKEN replaces the token of context test');
  });

  it('is not lost to a concurrent change, or to the lock of a killed command', async () => {
    mkdirSync(dirname(userContextsFile()));
    writeFileSync(`${userContextsFile()}.lock`, 'half');
    const add = (name: string) =>
      updateContexts(({ contexts }) => ({
        current: name,
        contexts: [...contexts, { name, cluster: 'a', servers: ['a:1'] }],
      }));
    const adding = Promise.all([add('one'), add('two')]);
    utimesSync(`${userContextsFile()}.lock`, 0, 0);
    await adding;
    expect(saved().contexts).toHaveLength(2);
  });
});

it('a change names its cluster on standard error, and a read does not', async () => {
  const replica = await serve();
  await login(replica, '--name', 'mine');
  Object.assign(replica.backend.tokens, { revoke: async () => undefined });
  expect(await baton('token', 'revoke', 'ci', '--json')).toEqual({
    code: 0,
    out: '{\n  "name": "ci"\n}\n',
    err: 'cluster test (context mine)\n',
  });
  expect((await baton('token', 'revoke', 'ci', '--server', replica.grpc, '--token', TOKEN)).err).toBe(
    `cluster test (${replica.grpc})\n`,
  );
  expect((await baton('token', 'list')).err).toBe('');
});

it('each way to select a cluster wins over those before it', async () => {
  const context = (name: string) => ({ name, cluster: 'a', servers: ['a:1'] });
  const selected = (flags: TargetFlags = {}): string => {
    const target = selectTarget(flags);
    return target.kind === 'context' ? target.saved.name : target.source;
  };
  await writeHostContext(dirname(hostContextFile()), context('host'));
  expect(selected()).toBe('host');
  await updateContexts(() => ({
    current: 'default',
    contexts: ['default', 'variable', 'flag'].map(context),
  }));
  expect(selected()).toBe('default');
  mkdirSync('.baton');
  writeTopology('.baton', await makeTopology(topologyDefaults));
  expect(selected()).toBe('.baton');
  vi.stubEnv('BATON_CONTEXT', 'variable');
  expect([selected(), selected({ context: 'flag' })]).toEqual(['variable', 'flag']);
  vi.stubEnv('BATON_DIR', '.baton');
  expect(selected({ context: 'flag' })).toBe('BATON_DIR');
  vi.stubEnv('BATON_SERVER', 'a:1, b:1');
  expect(selectTarget({})).toMatchObject({ servers: ['a:1', 'b:1'] });
  await writeHostContext('other/etc', context('of-directory'));
  expect([selected({ dir: '.baton' }), selected({ dir: 'other' })]).toEqual(['--dir', 'of-directory']);
  expect(selected({ dir: 'other', server: ['a:1'] })).toBe('--server');
  expect((await baton('complete-names', 'contexts')).out).toBe('default\nvariable\nflag\nhost\n');
});
