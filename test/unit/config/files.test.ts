/** Configuration files: what is wrong is named by its key, in one line, before anything starts. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { loadControlPlaneFile } from '../../../src/config/control-plane.ts';
import { loadDataPlaneFile } from '../../../src/config/data-plane.ts';
import { fleetIds, loadWorkerFile } from '../../../src/config/worker.ts';

const directory = mkdtempSync(join(tmpdir(), 'baton-config-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const SECRET = 'a-secret-of-some-length';
const loopback = { host: '127.0.0.1', port: 7100 };
const nats = { servers: ['nats://127.0.0.1:4222'], user: 'u', password: SECRET };
const member = (n: number): object => ({ id: `r${n}`, grpc: `10.0.0.${n}:7100`, http: `10.0.0.${n}:7101` });

const controlPlane = {
  cluster: 'prod',
  replica: 'r1',
  dataDir: 'data',
  members: [member(1), member(2), member(3)],
  nats,
  grpc: loopback,
  http: { ...loopback, port: 7101 },
  tokens: { replica: SECRET, worker: SECRET, dataPlane: SECRET },
};
const dataPlane = {
  cluster: 'prod',
  dataPlane: 'dp1',
  stateDir: 'state',
  nats,
  caller: loopback,
  peer: { ...loopback, port: 7101 },
  tokens: { dataPlane: SECRET },
};
const worker = { cluster: 'prod', worker: 'w1', stateDir: 'state', nats, tokens: { worker: SECRET } };

function file(content: unknown): string {
  const path = join(directory, 'file.json');
  writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content));
  return path;
}

describe('a control plane’s file', () => {
  it('is filled up with defaults and read relative to itself', () => {
    const loaded = loadControlPlaneFile(file(controlPlane));
    expect(loaded.dataDir).toBe(join(directory, 'data'));
    expect(loaded.raft).toEqual({
      electionTimeoutMs: 500,
      heartbeatMs: 100,
      probeMs: 25,
      hints: ['advisory', 'probe'],
    });
    expect(loaded.tokens.api).toBeUndefined();
    expect(Object.isFrozen(loaded.members[0])).toBe(true);
  });

  it('has shorter heartbeats by default if the election timeout is short', () => {
    const heartbeatMs = (electionTimeoutMs: number): number =>
      loadControlPlaneFile(file({ ...controlPlane, raft: { electionTimeoutMs } })).raft.heartbeatMs;
    expect([150, 300, 5_000].map(heartbeatMs)).toEqual([50, 60, 100]);
  });

  it('gives a trial as long as its callers wait, and no longer', () => {
    const within = (trialTimeoutMs: number): object => ({ ...controlPlane, leader: { trialTimeoutMs } });
    expect(loadControlPlaneFile(file(within(45_000))).leader.trialTimeoutMs).toBe(45_000);
    expect(() => loadControlPlaneFile(file(within(60_000)))).toThrow('leader.trialTimeoutMs');
  });

  it('says where functions start that choose nothing', () => {
    expect(loadControlPlaneFile(file(controlPlane)).placement).toBe('least-allocated');
    const packing = { ...controlPlane, placement: 'artifact-locality' };
    expect(loadControlPlaneFile(file(packing)).placement).toBe('artifact-locality');
    expect(() => loadControlPlaneFile(file({ ...packing, placement: 'tetris' }))).toThrow(
      'placement: not an allowed value',
    );
  });

  it.each([
    ['an unknown key', { ...controlPlane, colour: 'red' }, 'colour: unknown key'],
    ['a missing key', { ...controlPlane, members: undefined }, 'members: missing'],
    ['a name that is none', { ...controlPlane, cluster: 'Prod!' }, 'cluster: not a valid name'],
    [
      'too many replicas',
      { ...controlPlane, members: [1, 2, 3, 4, 5, 6, 7, 8].map(member) },
      'members: 8 replicas',
    ],
    [
      'a replica that is no member',
      { ...controlPlane, replica: 'r9' },
      'replica: r9 is not among the members',
    ],
    [
      'an address twice',
      { ...controlPlane, members: [member(1), { ...member(1), id: 'r2' }, member(3)] },
      'members[1].grpc',
    ],
    [
      'an address that is none',
      { ...controlPlane, members: [{ ...member(1), grpc: 'here' }, member(2), member(3)] },
      'members[0].grpc: not an address',
    ],
    [
      'a secret that is none',
      { ...controlPlane, nats: { ...nats, password: 'short' } },
      'nats.password: not a valid secret',
    ],
    [
      'heartbeats that are too slow',
      { ...controlPlane, raft: { heartbeatMs: 200 } },
      'raft.heartbeatMs: too long',
    ],
    [
      'a suspicion that is too short',
      { ...controlPlane, leader: { suspicionMs: 1_000 } },
      'leader.suspicionMs: too short',
    ],
  ])('names %s', (_what, content, message) => {
    expect(() => loadControlPlaneFile(file(content))).toThrow(message);
  });

  it('demands a token where others can reach the API', () => {
    const open = { ...controlPlane, http: { host: '0.0.0.0', port: 7101 } };
    expect(() => loadControlPlaneFile(file(open))).toThrow(
      'tokens.api: required because http listens on 0.0.0.0',
    );
    const guarded = { ...open, tokens: { ...controlPlane.tokens, api: SECRET } };
    expect(loadControlPlaneFile(file(guarded)).tokens.api).toBe(SECRET);
  });

  it('makes client certificates optional only with TLS and a token', () => {
    const optional = { ...controlPlane, clientCertificates: 'optional' };
    const tls = { ca: 'ca.crt', cert: 'tls.crt', key: 'tls.key', peers: 'peers' };
    const tokens = { ...controlPlane.tokens, api: SECRET };
    expect(() => loadControlPlaneFile(file({ ...optional, tokens }))).toThrow('optional requires tls');
    expect(() => loadControlPlaneFile(file({ ...optional, tls }))).toThrow('optional requires tokens.api');
    expect(loadControlPlaneFile(file({ ...optional, tls, tokens })).tls?.peers).toBe(
      join(directory, 'peers'),
    );
  });

  it('names a file that is not there, and one that is neither JSON nor YAML', () => {
    expect(() => loadControlPlaneFile(join(directory, 'nothing.json'))).toThrow('cannot read');
    expect(() => loadControlPlaneFile(file('{ "cluster": '))).toThrow('neither JSON nor YAML');
    expect(() => loadControlPlaneFile(file('a: 1\na: 2\n'))).toThrow(/line 2.*neither JSON nor YAML/);
  });

  it('refuses a repeated key in JSON too', () => {
    expect(() => loadControlPlaneFile(file('{\n  "a": 1,\n  "a": 2\n}\n'))).toThrow(/line 3/);
  });
});

describe('a data plane’s file', () => {
  it('is filled up with defaults', () => {
    expect(loadDataPlaneFile(file(dataPlane))).toMatchObject({
      domain: 'baton.localhost',
      lookupTimeoutMs: 10_000,
      callerIdleMs: 30_000,
      sandboxIdleMs: 30_000,
    });
  });

  it('gives each listener an address of its own', () => {
    expect(() => loadDataPlaneFile(file({ ...dataPlane, peer: loopback }))).toThrow(
      'peer.port: same as caller.port',
    );
  });

  it('refuses the PROXY protocol without a trusted proxy', () => {
    expect(() => loadDataPlaneFile(file({ ...dataPlane, proxyProtocol: true }))).toThrow(
      'proxyProtocol: no proxy is trusted',
    );
  });
});

describe('a worker’s file', () => {
  it('has labels, and the command line has others or more', () => {
    const labelled = file({ ...worker, labels: { zone: 'a', disk: 'hdd' } });
    expect(loadWorkerFile(labelled, ['disk=ssd', 'gpu=']).labels).toEqual([
      { name: 'disk', value: 'ssd' },
      { name: 'gpu', value: '' },
      { name: 'zone', value: 'a' },
    ]);
    expect(() => loadWorkerFile(labelled, ['disk'])).toThrow('--label: "disk" is not a label');
    expect(() => loadWorkerFile(labelled, ['disk=a b'])).toThrow('--label: disk: not a valid label value');
  });

  it('takes this machine for its capacity', () => {
    const { capacity, runtime, stemCells, startTimeoutMs } = loadWorkerFile(file(worker));
    expect([runtime, stemCells, startTimeoutMs]).toEqual(['process', undefined, 10_000]);
    expect(capacity.cpuMillis).toBeGreaterThanOrEqual(1_000);
  });

  it('runs more than one worker in a process only where nothing real runs', () => {
    const fleet = { ...worker, fleet: 3 };
    expect(() => loadWorkerFile(file(fleet))).toThrow('fleet: requires the simulated runtime');
    expect(loadWorkerFile(file({ ...fleet, runtime: 'simulated' })).fleet).toBe(3);
    expect(() => loadWorkerFile(file({ ...fleet, runtime: 'simulated', fleet: 1_000_000 }))).toThrow('fleet');
    expect(fleetIds('w1', 3)).toEqual(['w1-1', 'w1-2', 'w1-3']);
  });

  it.each([
    [undefined, { only: [] }],
    [[5432], { only: [5432] }],
    [{ except: [22] }, { except: [22, 4222, 4333, 6222, 7100, 7200, 7300, 8080, 8081, 9090] }],
    [{ except: [22], exact: true }, { except: [22, 4333, 9090] }],
    ['all', { except: [4222, 4333, 6222, 7100, 7200, 7300, 8080, 8081, 9090] }],
  ])('opens no port of baton with hostPorts %j', (hostPorts, open) => {
    const nats = { ...worker.nats, servers: ['nats://127.0.0.1:4333'] };
    const keys = { hostPorts, nats, callerUrl: 'http://127.0.0.1:9090' };
    expect(loadWorkerFile(file({ ...worker, ...keys })).hostPorts).toEqual(open);
  });

  it.each([
    [{ runtime: 'docker' }, 'runtime: not an allowed value'],
    [{ ports: { from: 30_000, to: 20_000 } }, 'ports: not a valid port range'],
    [{ capacity: { sandboxes: 1_000_000 } }, 'capacity.sandboxes'],
    [{ startTimeoutMs: 0 }, 'startTimeoutMs'],
    [{ isolation: 'docker' }, 'isolation: not an allowed value'],
    [{ isolation: 'jail', runtime: 'simulated' }, 'isolation: simulated sandboxes have no jails'],
    [{ hostPorts: [0] }, 'hostPorts: not a list of up to 256 ports'],
    [{ hostPorts: 5432 }, 'hostPorts: not a list'],
    [{ hostNetworks: ['fd00::/8'] }, 'hostNetworks[0]: not an IPv4 address or range'],
    [{ sandboxNetwork: '10.1.2.0/24' }, 'sandboxNetwork: not a /16'],
    [{ ociRuntime: 'bin/crun' }, 'ociRuntime: not a program'],
    [{ listenHost: '10.0.0.7' }, 'listenHost: requires host'],
    [{ labels: { '-disk': 'ssd' } }, 'labels.-disk'],
    [{ labels: { disk: 'a b' } }, 'labels.disk: not a valid label value'],
  ])('refuses %j', (keys, message) => {
    expect(() => loadWorkerFile(file({ ...worker, ...keys }))).toThrow(message);
  });
});
