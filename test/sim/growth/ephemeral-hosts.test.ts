/**
 * The removal of dead ephemeral hosts, by the real leader. Hosts join through its API, and their agents only
 * poll.
 */
import { assert, expect, it } from 'vitest';
import type { HostsBackend } from '../../../src/api/server/hosts-backend.ts';
import { ROOT } from '../../../src/core/model/cluster/token.ts';
import type { HostCrypto } from '../../../src/ports/host-crypto.ts';
import * as api from '../../../src/wire/gen/baton/api/v1/api.ts';
import { keysOf } from '../../unit/hosts/world.ts';
import { HostsCluster, numberOf } from './cluster.ts';

const EPHEMERAL_MS = 30_000;
/** With the time until its agent counts as silent. */
const GONE_MS = EPHEMERAL_MS + 12_000;
const FINGERPRINT = `sha256:${'a'.repeat(64)}`;
const FAR_MS = Date.UTC(2100, 0);
const NO_BYTES = new Uint8Array();

/** Real signatures would not run in virtual time. */
const PLAIN_CRYPTO: Partial<HostCrypto> = {
  seal: (_context, text) => text,
  open: (_context, text) => text,
  newSecret: () => 'secret',
  secretsKeys: () => [],
  factsOf: () => ({ fingerprint: FINGERPRINT, expiresMs: FAR_MS }),
};

class Group extends HostsCluster {
  #token = '';

  /** The two hosts after those of the replicas are ephemeral. */
  constructor(replicas: number) {
    super(replicas + 2, { replicas });
    this.world.hostCrypto = PLAIN_CRYPTO as HostCrypto;
  }

  get #hosts(): HostsBackend {
    const hosts = this.world.leader()?.controlPlane?.hosts;
    assert(hosts !== undefined);
    return hosts;
  }

  override play(script: () => Promise<void>): Promise<void> {
    return super.play(async () => {
      const { replicas, workers } = this.world;
      const hosts = replicas.map((_, i) => ({
        number: i + 1,
        address: `h${i + 1}`,
        isReplica: true,
        secretHash: `h${i + 1}`,
        keys: keysOf(`h${i + 1}`, true),
        passwords: api.HostPasswords.decode(NO_BYTES),
      }));
      const credentials = {
        tokens: api.ClusterTokens.decode(NO_BYTES),
        systemPassword: '',
        routePassword: '',
        secretsKeys: [],
      };
      const authority = { cert: '', key: '' };
      await this.#hosts.init(
        { authority, credentials, hosts, certificateLifetimeMs: 86_400_000, apiNames: [], callerNames: [] },
        ROOT,
      );
      const request = { replica: false, lifetimeMs: 0, uses: 5_000, ephemeralMs: EPHEMERAL_MS };
      this.#token = (await this.api('createJoinToken', request)).token;
      for (const { id } of workers.slice(replicas.length)) await this.join(`h${numberOf(id)}`);
      for (const { id } of workers) void this.#poll(id);
      await this.sleep(6_000);
      await script();
    });
  }

  /** The agent beside this worker. It needs a link to the leader, but no bus. */
  async #poll(worker: string): Promise<void> {
    const request = {
      ...api.SyncHostRequest.decode(NO_BYTES),
      certificateIssuer: FINGERPRINT,
      certificateExpiresMs: FAR_MS,
    };
    for (let version = ''; ; await this.sleep(1_000)) {
      const leader = this.world.leader();
      if (leader === undefined || this.world.network.isCut(worker, leader.id)) continue;
      void this.#hosts
        .sync(`h${numberOf(worker)}`, { ...request, knownVersion: version, appliedVersion: version })
        .then(
          ({ config }) => (version = config?.version ?? version),
          () => undefined,
        );
    }
  }

  join(address: string, machine = address, isDryRun = false): Promise<api.JoinHostReply> {
    const keys = keysOf(machine, false);
    return this.#hosts.join({
      token: this.#token,
      address,
      secretHash: machine,
      isReplica: false,
      isDryRun,
      keys,
    });
  }

  async numbers(): Promise<number[]> {
    return (await this.api('listHosts', {})).rows.map(({ number }) => number);
  }
}

function play(replicas: number, script: (group: Group) => Promise<void>): Promise<void> {
  const group = new Group(replicas);
  return group.play(() => script(group));
}

it('removes a dead host after its time, and leaves no problem', () =>
  play(1, async (group) => {
    group.unplug(3);
    await group.sleep(EPHEMERAL_MS);
    expect(await group.numbers()).toEqual([1, 2, 3]);
    await group.sleep(GONE_MS - EPHEMERAL_MS);
    expect(await group.numbers()).toEqual([1, 2]);
    expect((await group.api('getStatus', { allProblems: true })).problems).toEqual([]);
  }));

it('gives the address of a dead host to the next machine, but not that of a live one', () =>
  play(1, async (group) => {
    group.unplug(3);
    await group.sleep(18_000);
    await expect(group.join('h2', 'next')).rejects.toThrow('h2 is already a member');
    await group.join('h3', 'next', true);
    await expect(group.join('h3', 'h2')).rejects.toThrow('has already joined');
    expect(await group.numbers(), 'neither a dry run nor a refused join removes it').toEqual([1, 2, 3]);
    expect((await group.join('h3', 'next')).host).toMatchObject({ number: 4, ephemeralMs: EPHEMERAL_MS });
    expect(await group.numbers()).toEqual([1, 2, 4]);
  }));

it('keeps a replica host, and a host with volumes that has never reported to the present leader', () => {
  const group = new Group(3);
  group.world.volumes.set('w4', [
    {
      name: 'data',
      id: 'a'.repeat(32),
      path: '/data',
      fault: '',
      allowed: ['shop'],
      freeBytes: 2 ** 36,
      totalBytes: 2 ** 37,
    },
  ]);
  return group.play(async () => {
    const leader = numberOf(group.world.leader()?.id);
    group.unplug(leader, 4, 5);
    await group.sleep(GONE_MS + 5_000);
    expect(await group.numbers()).toEqual([1, 2, 3, 4]);
    for (const number of [leader, 4])
      await expect(group.join(`h${number}`, 'next')).rejects.toThrow('already a member');
  });
});

const OUTAGES: Record<string, (group: Group, isOn: boolean) => void> = {
  NATS: ({ world }, isOn) => world.network.setAway(isOn),
  'the leader': ({ world }, isOn) => world.replicas[0]?.process?.[isOn ? 'pause' : 'resume'](),
  'the leader’s link': (group, isOn) => {
    if (isOn) return group.unplug(1);
    group.world.network.heal();
    group.unplug(3);
  },
};

it.each(Object.entries(OUTAGES))(
  'an outage of %s removes nobody, and restarts the time of a silent host',
  (_name, set) =>
    play(1, async (group) => {
      group.unplug(3);
      await group.sleep(10_000);
      set(group, true);
      await group.sleep(GONE_MS);
      set(group, false);
      await group.sleep(EPHEMERAL_MS - 5_000);
      expect(await group.numbers()).toEqual([1, 2, 3]);
      await group.sleep(15_000);
      expect(await group.numbers()).toEqual([1, 2]);
    }),
);

it('refuses a token for replica hosts, and a time in which an agent may only be reconnecting', () =>
  play(1, async (group) => {
    const create = (replica: boolean, ephemeralMs: number): Promise<unknown> =>
      group.api('createJoinToken', { replica, ephemeralMs, lifetimeMs: 0, uses: 0 });
    await expect(create(true, EPHEMERAL_MS)).rejects.toThrow(
      'ephemeralMs: only an operator removes a replica host',
    );
    await expect(create(false, 0)).rejects.toThrow('ephemeralMs: out of range');
  }));
