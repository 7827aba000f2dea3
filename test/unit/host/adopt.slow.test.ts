/**
 * The checks of an adoption, on the files that `baton generate hosts` writes. test/deploy adopts running
 * hosts.
 */
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { generateRenewal, generateSite } from '../../../src/hosting/deployment/generate.ts';
import { demandListed } from '../../../src/hosting/host/setup/adopt.ts';
import { initHost } from '../../../src/hosting/host/setup/init.ts';
import { leaveHost } from '../../../src/hosting/host/leave.ts';
import { hostPaths } from '../../../src/hosting/host/paths.ts';
import { recordFile } from '../../../src/hosting/host/record.ts';
import {
  foundingOf,
  readStaticHost,
  readStaticSite,
  settingsOf,
  type StaticHost,
} from '../../../src/hosting/host/setup/static-files.ts';
import { newHostSecret } from '../../../src/api/client/credentials.ts';
import type { ClusterStatus } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { root, useRoot } from '../provision/machine.ts';
import { put, RECORD, surroundings } from './fixtures.ts';

useRoot();

const HOSTS = ['a.example', 'b.example', 'c.example', 'd.example'];
const generated = mkdtempSync(join(tmpdir(), 'baton-adopt-'));
let [site, own] = ['', ''];

beforeAll(() => generateSite('hosts', HOSTS, { out: join(generated, 'site'), tls: true }));
afterAll(() => rmSync(generated, { recursive: true }));
beforeEach(() => {
  [site, own] = [join(root, 'site'), join(root, 'etc/baton')];
  cpSync(join(generated, 'site'), site, { recursive: true });
  cpSync(join(site, 'a.example'), own, { recursive: true });
});

/** Only its paths are used. */
const SYSTEM = hostPaths(undefined);
const self = (): StaticHost => readStaticHost(SYSTEM, own);
const settings = (host = self()): unknown => settingsOf(SYSTEM, host, RECORD);
const founding = (): ReturnType<typeof foundingOf> =>
  foundingOf(self(), readStaticSite(self(), site), { certificateLifetimeMs: 0, hostSecret: newHostSecret() });

function replace(file: string, before: string, after: string): void {
  put(file, readFileSync(file, 'utf8').replace(before, after));
}

function setKeys(unit: string, keys: object): void {
  const file = join(own, `${unit}.yaml`);
  put(file, JSON.stringify({ ...(JSON.parse(readFileSync(file, 'utf8')) as object), ...keys }));
}

describe('the settings of an adopted host', () => {
  it('are empty for generated files', () => {
    for (const host of readStaticSite(self(), site)) expect(settings(host)).toEqual({});
  });

  it('have the operator’s own keys', () => {
    const worker = { labels: { disk: 'ssd' }, hostPorts: [5432], capacity: { memoryMiB: 2048 } };
    const pair = { cert: join(own, 'tls/nats/tls.crt'), key: join(own, 'tls/nats/tls.key') };
    setKeys('worker', { ...worker, admin: undefined });
    setKeys('data-plane', { domain: 'fn.example', caller: { host: '::', port: 8443, tls: pair } });
    setKeys('control-plane', { queue: { maxMiB: 8192 } });
    expect(settings()).toEqual({
      worker,
      'data-plane': { domain: 'fn.example', caller: { port: 8443, tls: [pair] } },
      'control-plane': { queue: { maxMiB: 8192 } },
    });
  });

  it.each([
    ['control-plane', { dataDir: '/srv/baton' }, 'control-plane.yaml: dataDir has a value'],
    ['control-plane', { secretsKeyFile: '/srv/key' }, 'secretsKeyFile has a value'],
    ['data-plane', { caller: { host: '0.0.0.0', port: 8080 } }, 'caller.tls is missing'],
    ['worker', { worker: 'gpu-1' }, 'worker.yaml: worker is not as'],
    ['worker', { tls: undefined }, 'the cluster has no TLS'],
  ])('refuse %s with %j', (unit, keys, message) => {
    setKeys(unit, keys);
    expect(settings).toThrow(message);
  });

  it.each([
    ['ping_max: 2', 'ping_max: 2\nhttp_port: 8222', 'cannot keep http_port'],
    ['/var/lib/baton/nats', '/srv/nats', 'cannot keep store_dir'],
    ['"worker-w4"', '"monitor"', 'cannot keep the user monitor'],
  ])('refuse a nats.conf in which %s has changed', (before, after, message) => {
    replace(join(own, 'nats.conf'), before, after);
    expect(settings).toThrow(message);
  });
});

describe('the first table of an adopted cluster', () => {
  it('has all hosts, of which only this one is claimed, and the further names', async () => {
    replace(join(site, 'certificates.json'), '"*.', '"lb.example", "*.');
    await generateRenewal(site);
    expect(founding).toThrow('a.example has other keys');
    cpSync(join(site, 'a.example'), own, { recursive: true });
    const { hosts, apiNames, callerNames } = founding();
    expect(hosts.map((one) => [one.address, one.number, one.replica, one.hostSecret !== ''])).toEqual(
      HOSTS.map((address, i) => [address, i + 1, i < 3, i === 0]),
    );
    expect({ apiNames, callerNames }).toEqual({ apiNames: [], callerNames: ['lb.example'] });
  });

  it('needs a directory with this host', () => {
    rmSync(join(site, 'a.example'), { recursive: true });
    expect(founding).toThrow('has no host a.example');
  });

  it.each([
    [{ id: 'w2', state: 'alive', version: '0.11.0' }, 'w2 runs a release before 0.12'],
    [{ id: 'w9', state: 'alive', certificate: {} }, 'w9 runs, but is not in the directory'],
  ])('refuses the worker %j', (worker, message) => {
    const replicas = ['r1', 'r2', 'r3'].map((id) => ({ id, certificate: {} }));
    const status = { replicas, dataPlanes: [], workers: [worker] } as unknown as ClusterStatus;
    expect(() => demandListed(status, readStaticSite(self(), site))).toThrow(message);
  });
});

describe('a refused or interrupted adoption', () => {
  const options = { name: undefined, certificateLifetimeMs: undefined, usesSystemd: true } as const;
  const init = (flags: object): Promise<unknown> => {
    const at = surroundings();
    const machine = { ...at.machine, isExecutable: () => true };
    return initHost({ ...at, machine }, { ...options, address: 'a.example', isolation: 'jail', ...flags });
  };

  it.each([
    [{ address: 'b.example' }, 'address in its files is a.example'],
    [{ isolation: 'none' }, 'runs with jails'],
    [{}, 'baton-nats.service is missing'],
  ])('changes nothing, with %j', async (flags, message) => {
    const before = readdirSync(root, { recursive: true });
    await expect(init({ ...flags, adopt: site })).rejects.toThrow(message);
    expect(readdirSync(root, { recursive: true })).toEqual(before);
  });

  it('is not continued by a plain init, nor erased by leave', async () => {
    const at = surroundings();
    const data = put(join(at.paths.state, 'control-plane/log'), 'data');
    const record = { origin: 'init', stage: 'preparing', address: 'a.example', isAdopted: true } as const;
    recordFile.write(at.paths, { ...RECORD, ...record });
    await expect(init({})).rejects.toThrow('with --adopt');
    await expect(leaveHost(at, false)).rejects.toThrow('not complete');
    expect(existsSync(data)).toBe(true);
  });
});
