/** The files of a deployment, read by those who will read them: they must fit each other. */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { makeFiles } from '../../setup/generated-files.ts';
import { siteFiles, type SiteFiles } from '../../../src/hosting/deployment/files.ts';
import { hostsSite } from '../../../src/hosting/deployment/hosts.ts';
import { composeSite, kubernetesSite } from '../../../src/hosting/deployment/site.ts';
import { BatonError } from '../../../src/lib/errors.ts';
import { filesIn, readKeyPair } from '../../../src/tls/files.ts';
import { controlPlaneOf, dataPlaneOf, documents, workerOf } from './fixtures.ts';

const size = { dataPlanes: 2, workers: 2 };

/** Secrets that tell which they are. */
function numbered(): () => string {
  let made = 0;
  return () => `secret-number-${String(++made).padStart(4, '0')}`;
}

function usersOf(conf: string): Map<string, string> {
  const found = conf.matchAll(/\{ user: "([^"]+)", password: "([^"]+)"/g);
  return new Map([...found].map((match) => [match[1] ?? '', match[2] ?? '']));
}

describe.each([
  ['compose', composeSite('c1', size)],
  ['hosts', hostsSite('c1', ['a', 'b', 'c', 'd'], 3, true)],
  ['Kubernetes', kubernetesSite('c1', size)],
] as const)('%s', (_name, site) => {
  const files: SiteFiles = siteFiles(site, numbered());
  const replicas = Object.values(files.controlPlane).map(controlPlaneOf);
  const planes = Object.values(files.dataPlane).map(dataPlaneOf);
  const workers = Object.values(files.worker).map(workerOf);
  const everyone = [...replicas, ...planes, ...workers];

  it('three replicas that agree on the members', () => {
    expect(replicas).toHaveLength(3);
    for (const replica of replicas) expect(replica.members).toEqual(replicas[0]?.members);
    expect(replicas.map(({ replica }) => replica)).toEqual(replicas[0]?.members.map(({ id }) => id));
    expect(new Set(everyone.map(({ cluster }) => cluster))).toEqual(new Set(['c1']));
  });

  it('each process is where the others look for it', () => {
    const hosts = new Map(site.replicas.map(({ id, host }) => [id, host]));
    for (const { replica, members, grpc, http } of replicas) {
      const self = members.find(({ id }) => id === replica);
      expect(self?.grpc).toBe(`${hosts.get(replica)}:${grpc.port}`);
      expect(self?.http).toBe(`${hosts.get(replica)}:${http.port}`);
    }
    for (const { nats } of site.replicas)
      expect(files.nats[nats.id]).toContain(`advertise: "${nats.host}:6222"`);
    expect(planes.map(({ advertiseHost }) => advertiseHost)).toEqual(site.dataPlanes.map(({ host }) => host));
    expect(workers.map(({ host }) => host)).toEqual(site.workers.map(({ host }) => host));
  });

  it('everyone knows every server, the nearest first', () => {
    for (const [i, replica] of replicas.entries()) {
      const near = site.replicas[i]?.nats.near;
      expect(replica.nats.servers[0]).toBe(`nats://${near}:4222`);
    }
    const all = new Set(site.replicas.map(({ nats }) => `nats://${nats.host}:4222`));
    for (const { nats } of [...planes, ...workers]) expect(new Set(nats.servers)).toEqual(all);
    expect(new Set([...planes, ...workers].slice(0, 2).map(({ nats }) => nats.servers[0])).size).toBe(2);
  });

  it('every server knows everyone by the password that they have, and the other servers', () => {
    const confs = Object.entries(files.nats);
    expect(confs.map(([id]) => id)).toEqual(site.replicas.map(({ nats }) => nats.id));
    for (const [id, conf] of confs) {
      const users = usersOf(conf);
      for (const { nats } of everyone) expect(users.get(nats.user)).toBe(nats.password);
      for (const { nats } of replicas) expect(users.get('system')).toBe(nats.system?.password);
      for (const { nats } of [...replicas, ...planes])
        expect(users.get(`queue-${nats.user}`)).toBe(nats.password);
      // The system's user and the routes' beside them.
      expect(users.size).toBe(everyone.length + replicas.length + planes.length + 2);
      const routes = [...conf.matchAll(/"nats:\/\/route:[^@]+@([^"]+)"/g)].map((match) => match[1]);
      const others = site.replicas.flatMap(({ nats }) => (nats.id === id ? [] : [`${nats.host}:6222`]));
      expect(routes).toEqual(others);
    }
    expect(new Set(everyone.map(({ nats }) => nats.password)).size).toBe(everyone.length);
  });

  it('everything has TLS, and a certificate names each host that is called', () => {
    for (const { tls } of everyone) expect(tls).toBeDefined();
    for (const { caller } of planes) expect(caller.tls).toHaveLength(1);
    for (const conf of Object.values(files.nats)) expect(conf.match(/tls \{.*verify: true/g)).toHaveLength(2);
    const called = {
      nats: everyone.flatMap(({ nats }) => nats.servers.map((url) => new URL(url).hostname)),
      replica: site.replicas.map(({ host }) => host),
      'data-plane': [
        ...planes.map((plane) => plane.advertiseHost),
        ...workers.map(({ callerUrl = '' }) => new URL(callerUrl).hostname),
      ],
      worker: workers.map(({ host }) => host),
    };
    for (const [role, hosts] of Object.entries(called))
      expect(site.certificates.flatMap((one) => (one.role === role ? one.hosts : []))).toEqual(
        expect.arrayContaining(hosts),
      );
  });

  it('tokens are shared by those who show and those who ask for them, and by nobody else', () => {
    const tokens = replicas[0]?.tokens;
    for (const replica of replicas) expect(replica.tokens).toEqual(tokens);
    for (const plane of planes) expect(plane.tokens).toEqual({ dataPlane: tokens?.dataPlane });
    for (const worker of workers) expect(worker.tokens).toEqual({ worker: tokens?.worker });
    expect(files.apiToken).toBe(tokens?.api);
    expect(new Set(Object.values(tokens ?? {})).size).toBe(4);
  });
});

describe('the command', () => {
  let root = '';
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'baton-files-'));
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  const refusal = async (argv: readonly string[]): Promise<BatonError | undefined> => {
    try {
      await makeFiles(argv);
    } catch (error) {
      if (error instanceof BatonError) return error;
      throw error;
    }
    return undefined;
  };

  it('writes a folder that only its owner enters', async () => {
    const out = join(root, 'a', 'files');
    const made = await makeFiles(['compose', '--isolation', 'none', '--out', out, '--workers', '3']);
    expect(made.files.sort()).toEqual(readdirSync(out).sort());
    expect(readdirSync(out)).toContain('w3.json');
    expect(statSync(out).mode & 0o777).toBe(0o700);
    // A container's own user reads the file that is mounted alone.
    expect(statSync(join(out, 'r1.json')).mode & 0o777).toBe(0o444);
  });

  it('never touches what is there: fresh secrets would lock a cluster out', async () => {
    const out = join(root, 'files');
    await makeFiles(['compose', '--isolation', 'none', '--out', out]);
    const before = readFileSync(join(out, 'r1.json'), 'utf8');
    expect((await refusal(['compose', '--out', out]))?.code).toBe('already-exists');
    expect(readFileSync(join(out, 'r1.json'), 'utf8')).toBe(before);
  });

  it('makes fresh secrets, and a fresh name, each time', async () => {
    const [one, two] = await Promise.all(
      ['one', 'two'].map(async (name) => {
        await makeFiles(['compose', '--isolation', 'none', '--out', join(root, name)]);
        return controlPlaneOf(readFileSync(join(root, name, 'r1.json'), 'utf8'));
      }),
    );
    expect(one?.cluster).not.toBe(two?.cluster);
    expect(one?.tokens.replica).not.toBe(two?.tokens.replica);
    expect(one?.nats.password).not.toBe(two?.nats.password);
  });

  it('renews all certificates from the same authority, those of added clients too, and no secret', async () => {
    const out = join(root, 'files');
    await makeFiles(['hosts', 'a', '192.0.2.2', '2001:db8::3', '--out', out]);
    await makeFiles(['client', 'ci', '--out', out]);
    const read = (...names: string[]) => names.map((name) => readFileSync(join(out, name), 'utf8'));
    const staying = ['a/tls/worker/ca.crt', 'a/worker.yaml', 'api-token'];
    const changing = ['a/tls/worker/tls.key', 'a/tls/nats/tls.crt', 'clients/ci/tls.crt'];
    const [stayed, changed] = [read(...staying), read(...changing)];
    await makeFiles(['renew', '--out', out]);
    expect(read(...staying)).toEqual(stayed);
    for (const text of read(...changing)) expect(changed).not.toContain(text);
    const { certificate } = readKeyPair(filesIn(join(out, '2001:db8::3/tls/worker')), 'tls');
    expect(certificate.checkIP('2001:db8::3')).toBeDefined();
    expect(controlPlaneOf(read('a/control-plane.yaml').join()).members[2]?.grpc).toBe('[2001:db8::3]:7100');
  });

  it.each([
    [['hosts', 'a', 'b', 'c'], 'a/worker.yaml', 'jail'],
    [['hosts', 'a', 'b', 'c', '--isolation', 'none'], 'a/worker.yaml', 'none'],
    [['compose', '--isolation', 'auto'], 'w1.json', 'auto'],
    [['compose', '--isolation', 'jail'], 'w1.json', 'jail'],
  ])('%j writes %s with the isolation %s', async (argv, file, isolation) => {
    await makeFiles([...argv, '--no-tls', '--out', join(root, 'files')]);
    expect(workerOf(readFileSync(join(root, 'files', file), 'utf8')).isolation).toBe(isolation);
  });

  it('writes Secrets for Kubernetes', async () => {
    const out = join(root, 'k');
    await makeFiles(['kubernetes', '--isolation', 'none', '--out', out, '--cluster', 'mine']);
    const secrets = documents(readFileSync(join(out, 'secrets.yaml'), 'utf8')) as {
      kind: string;
      metadata: { name: string; namespace: string };
      stringData: Record<string, string>;
    }[];
    expect(secrets.map(({ kind, metadata }) => `${kind} ${metadata.namespace}/${metadata.name}`)).toEqual(
      ['nats', 'control-plane', 'data-plane', 'worker', 'api-token'].map((name) => `Secret baton/${name}`),
    );
    const replica = controlPlaneOf(secrets[1]?.stringData['control-plane-0.json'] ?? '');
    expect(replica).toMatchObject({ cluster: 'mine', replica: 'control-plane-0' });
    expect(secrets[4]?.stringData['token']).toBe(replica.tokens.api);
  });

  it.each([
    [[], 'LAYOUT'],
    [['hosts', 'a', 'b'], 'HOST'],
    [['hosts', 'a', 'b', 'c', 'a'], 'HOST'],
    [['hosts', 'a', 'b', '../c'], 'HOST'],
    [['hosts', 'a', 'b', 'c', '--replicas', '2'], '--replicas'],
    [['client', '../x'], 'NAME'],
    [['renew'], '--out'],
    [['compose', '--isolation', 'strong'], '--isolation'],
    [['swarm'], 'LAYOUT'],
    [['compose', 'kubernetes'], 'LAYOUT'],
    [['compose', '--cluster', 'Not A Label'], '--cluster'],
    [['compose', '--workers', '0'], '--workers'],
    [['compose', '--data-planes', 'many'], '--data-planes'],
  ])('%j is refused before anything is written', async (argv, path) => {
    const out = join(root, 'nothing');
    expect((await refusal([...argv, '--out', out]))?.fields['path']).toBe(path);
    expect(existsSync(out)).toBe(false);
  });
});
