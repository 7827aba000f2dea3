/** `baton generate kubernetes`, on a new directory and again on that of a running cluster. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { siteFiles } from '../../../src/hosting/deployment/files.ts';
import { generateSite, type SiteFlags } from '../../../src/hosting/deployment/generate.ts';
import { secretManifest } from '../../../src/hosting/deployment/kubernetes/secrets.ts';
import { kubernetesSite } from '../../../src/hosting/deployment/site.ts';
import { loadWorkerFile } from '../../../src/config/worker.ts';
import { filesIn, readKeyPair } from '../../../src/tls/files.ts';
import { dataPlaneOf, documents, workerOf } from './fixtures.ts';

type Texts = Record<string, string>;

let out = '';
beforeEach(() => void (out = join(mkdtempSync(join(tmpdir(), 'baton-kubernetes-')), 'files')));
afterEach(() => rmSync(join(out, '..'), { recursive: true }));

const generate = async (flags: Partial<SiteFlags> = {}): Promise<unknown> =>
  generateSite('kubernetes', [], {
    out,
    tls: true,
    ...(!existsSync(out) && { isolation: 'auto' }),
    ...flags,
  });
const read = (name: string): string => readFileSync(join(out, name), 'utf8');
const kustomization = (): Record<string, string[]> =>
  documents(read('kustomization.yaml'))[0] as Record<string, string[]>;

function secret(name: string): Texts {
  const all = documents(read('secrets.yaml')) as { metadata: { name: string }; stringData: Texts }[];
  return all.find(({ metadata }) => metadata.name === name)?.stringData ?? {};
}

function expectNatsToKnowEveryPod(): void {
  const configs = ['control-plane', 'data-plane', 'worker'].flatMap((set) => Object.values(secret(set)));
  const logins = configs.map((text) => (JSON.parse(text) as { nats: Texts }).nats);
  const accounts = secret('nats')['accounts.conf'];
  for (const { user, password } of logins)
    expect(accounts).toContain(`user: "${user}", password: "${password}"`);
  expect(new Set(logins.map(({ password }) => password)).size).toBe(logins.length);
}

it('has identities for many pods, and a kustomization whose parts exist', async () => {
  await generate({ image: 'registry.test:5000/team/baton:1', oneNode: true, isolation: 'jail' });
  expect(['worker', 'data-plane'].map((set) => Object.keys(secret(set)).length)).toEqual([64, 16]);
  expectNatsToKnowEveryPod();
  const { resources = [], components = [], images } = kustomization();
  expect(images).toEqual([{ name: 'baton', newName: 'registry.test:5000/team/baton', newTag: '1' }]);
  expect(components.map((path) => path.split('/').at(-1))).toEqual(['jails', 'one-node']);
  expect([...resources, ...components].filter((path) => !existsSync(join(out, path)))).toEqual([]);
  expect(dataPlaneOf(secret('data-plane')['data-plane-9.json'] ?? '').advertiseUrl).toBe(
    'https://127.0.0.1:8080',
  );
});

it('lets a leaving data plane finish a request that waits for a sandbox and then uses its default timeout', async () => {
  await generate({ tls: false });
  expect(dataPlaneOf(secret('data-plane')['data-plane-0.json'] ?? '').drainGraceMs).toBeGreaterThan(90_000);
});

it('changes nothing when it is repeated, also with lower bounds', async () => {
  await generate({ url: 'https://functions.test', set: ['worker.labels.disk=ssd'] });
  writeFileSync(join(out, 'kustomization.yaml'), `${read('kustomization.yaml')}# Ours.\nnamePrefix: a-\n`);
  const names = ['secrets.yaml', 'certificates.yaml', 'secrets-key.yaml', 'kustomization.yaml', 'api-token'];
  const before = names.map(read);
  await generate({ workers: '3' });
  expect(names.map(read)).toEqual(before);
});

it('raises a bound: new pods get the settings of the others and names in the certificate', async () => {
  await generate({ workers: '2', set: ['worker.labels.disk=ssd'] });
  const before = secret('worker');
  await generate({ workers: '256', url: 'https://functions.test' });
  expect(secret('worker')).toMatchObject(before);
  expect(workerOf(secret('worker')['worker-255.json'] ?? '')).toMatchObject({
    worker: 'worker-255',
    host: 'worker-255.worker',
    labels: workerOf(before['worker-0.json'] ?? '').labels,
  });
  expectNatsToKnowEveryPod();
  const names = (set: string): unknown =>
    readKeyPair(filesIn(join(out, 'tls', set)), 'tls').certificate.subjectAltName;
  expect(names('worker')).toContain('worker-255.worker');
  expect(names('data-plane')).toContain('functions.test');
});

it('extends the Secrets of release 0.4, and keeps what was edited in them', async () => {
  await generate({ tls: false });
  const files = siteFiles(kubernetesSite('old', { dataPlanes: 2, workers: 2 }, false));
  const named = (texts: Readonly<Texts>, ending: string): Texts =>
    Object.fromEntries(Object.entries(texts).map(([id, text]) => [id + ending, text]));
  const old = Object.entries({
    nats: named(files.nats, '.conf'),
    'control-plane': named(files.controlPlane, '.json'),
    'data-plane': named(files.dataPlane, '.json'),
    worker: named(files.worker, '.json'),
    'api-token': { token: files.apiToken },
  })
    .map(([name, texts]) => secretManifest(name, 'Opaque', texts))
    .join('---\n')
    .replaceAll('max_pending: 64MB', 'max_pending: 99MB');
  writeFileSync(join(out, 'secrets.yaml'), old);
  await generate({ workers: '3' });
  expect(read('secrets.yaml.previous')).toBe(old);
  expect(secret('control-plane')).toEqual(named(files.controlPlane, '.json'));
  expect(workerOf(secret('worker')['worker-2.json'] ?? '')).toMatchObject({
    cluster: 'old',
    tokens: workerOf(files.worker['worker-0'] ?? '').tokens,
  });
  expect(secret('nats')['control-plane-1.conf']).toMatch(/99MB.*\ninclude accounts\.conf\n$/s);
  expectNatsToKnowEveryPod();
  expect(kustomization()['components']).toEqual(['deploy/kustomize/components/no-tls']);
});

const edit = (name: string, change: (text: string) => string): void =>
  writeFileSync(join(out, name), change(read(name)));
const SMALL = { tls: false, workers: '2', dataPlanes: '1' };

it('reads Secrets that were saved on Windows, or end with a separator', async () => {
  await generate(SMALL);
  const before = read('secrets.yaml');
  edit('secrets.yaml', (text) => `\uFEFF${text}---\n`.replaceAll('\n', '\r\n'));
  await generate();
  expect(read('secrets.yaml')).toBe(before);
});

it('keeps further Secrets, edited metadata, and lines after the accounts of NATS', async () => {
  await generate(SMALL);
  edit('secrets.yaml', (text) =>
    `${text}---\n${secretManifest('registry', 'Opaque', { password: 'ours' })}`
      .replace('  namespace: baton\n', '  namespace: baton\n  annotations: { team: platform }\n')
      .replace('include accounts.conf\n', 'include accounts.conf\n    debug: true\n'),
  );
  await generate({ workers: '3' });
  expect(secret('registry')).toEqual({ password: 'ours' });
  expect(read('secrets.yaml')).toContain('team: platform');
  expect(secret('nats')['control-plane-0.conf']).toMatch(/\ndebug: true\ninclude accounts\.conf\n$/);
});

it('refuses Secrets with a YAML error, instead of replacing the credentials that it cannot read', async () => {
  await generate(SMALL);
  edit('secrets.yaml', (text) => text.replace('  worker-1.json:', '  worker-0.json:'));
  const before = read('secrets.yaml');
  await expect(generate({ workers: '2' })).rejects.toThrow(/secrets\.yaml, line \d+: not valid YAML/);
  expect(read('secrets.yaml')).toBe(before);
});

it('does not replace the key for secrets when its file is missing', async () => {
  await generate(SMALL);
  const before = read('secrets-key.yaml');
  rmSync(join(out, 'keys'), { recursive: true });
  await generate({ workers: '3' });
  expect(read('secrets-key.yaml')).toBe(before);
});

it('writes the Secrets after the certificates, so that a repetition can complete an interrupted run', async () => {
  const generated = generate({ workers: '2' });
  expect(existsSync(join(out, 'secrets.yaml'))).toBe(existsSync(join(out, 'certificates.yaml')));
  await generated;
  for (const name of ['keys', 'secrets-key.yaml', 'kustomization.yaml', 'deploy'])
    rmSync(join(out, name), { recursive: true });
  await generate();
  expect(kustomization()['resources']?.filter((path) => !existsSync(join(out, path)))).toEqual([]);
});

it('sets and removes a key in every pod of a set', async () => {
  const proxies = (): unknown[] =>
    Object.values(secret('data-plane')).map((text) => (JSON.parse(text) as Texts)['trustedProxies']);
  await generate({ tls: false, dataPlanes: '2', set: ['data-plane.trustedProxies=[10.0.0.0/8]'] });
  expect(proxies()).toEqual([['10.0.0.0/8'], ['10.0.0.0/8']]);
  await generate({ set: ['data-plane.trustedProxies-'] });
  expect(proxies()).toEqual([undefined, undefined]);
});

it('takes a label as text, and the removal of one that is not set', async () => {
  const labels = ['gpu=true', 'zone=01', 'rack="7"', 'disk-'];
  await generate({ ...SMALL, set: labels.map((label) => `worker.labels.${label}`) });
  expect(JSON.parse(secret('worker')['worker-1.json'] ?? '')).toHaveProperty('labels', {
    gpu: 'true',
    zone: '01',
    rack: '7',
  });
});

it.each<[Partial<SiteFlags>, string]>([
  [{ cluster: 'another' }, '--cluster: the cluster of this directory is named mine'],
  [{ tls: false }, '--no-tls'],
  [{ image: 'Not An Image' }, '--image'],
  [{ url: 'functions.test/path' }, '--url'],
  [{ set: ['labels.disk=ssd'] }, 'is not a setting'],
  [{ set: ['worker.nats={}'] }, 'baton generate sets worker.nats'],
  [{ set: ['worker.lables.disk=ssd'] }, 'lables: unknown key'],
  [{ set: ['worker.lables.disk-'] }, 'worker.lables.disk: unknown key'],
  [{ set: ['data-plane.caller.port=9000'] }, 'baton generate sets data-plane.caller.port'],
  [{ workers: '256', dataPlanes: '256' }, 'too large for kubectl apply'],
])('%j is refused, and changes nothing', async (flags, message) => {
  await generate({ cluster: 'mine', workers: '2', dataPlanes: '2' });
  const before = read('secrets.yaml');
  await expect(generate(flags)).rejects.toThrow(message);
  expect(read('secrets.yaml')).toBe(before);
});

it('a pod beyond the bound finds a directory, and says that it has no configuration', () => {
  expect(() => loadWorkerFile(join(out, '..'))).toThrow('this process has no configuration');
});

it.each([
  ['https://functions.test:8443', ['functions.test']],
  ['https://192.0.2.1', []],
])('gives the Ingress of %s the hosts %j, also when it is repeated without --url', async (url, hosts) => {
  await generate({ url, tls: false });
  await generate();
  const [ingress] = documents(read('deploy/kustomize/components/ingress/ingress.yaml'));
  const { spec } = ingress as { spec: { tls: { hosts?: string[] }[]; rules: object[] } };
  const [anyHost, ...named] = spec.rules;
  expect(spec.tls[0]?.hosts ?? []).toEqual(hosts);
  expect(named).toEqual(hosts.map((host) => ({ host, ...anyHost })));
});
