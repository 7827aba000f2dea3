/** Leaders that are alive, with a disk or links that are much worse than a follower's. */
import { describe, expect, it, vi } from 'vitest';
import type { RelayUpload } from '../../src/api/server/backend.ts';
import { controlPlaneDefaults } from '../../src/control-plane/config.ts';
import { digest } from '../../src/lib/ids.ts';
import { limits } from '../../src/lib/limits.ts';
import { prng } from '../../src/lib/prng.ts';
import { CallCluster } from './calls/cluster.ts';
import { ARTIFACT } from './clients.ts';
import type { SimReplica } from './members.ts';
import { drawOptions } from './options.ts';

const { electionTimeoutMs, heartbeatMs, tickMs } = controlPlaneDefaults;
const SEED = 1;
const HANDOVER_MS = 4_500;
const HUNG_MS = 1e7;
const NEW = digest('e'.repeat(64));

interface Scene {
  readonly cluster: CallCluster;
  /** It leads at first. */
  readonly a: SimReplica;
  readonly b: SimReplica;
  readonly c: SimReplica;
  /** Waits, and returns the number of terms since the beginning. */
  readonly termsAfter: (ms: number) => Promise<number>;
}

async function play(script: (scene: Scene) => Promise<void>, replicas = 3): Promise<void> {
  const timing = { ...drawOptions(SEED).timing, electionTimeoutMs, heartbeatMs, tickMs };
  const parts = { replicas, dataPlanes: 1, workers: 1, hasKeepAlives: true, hasDiskProbes: true } as const;
  const cluster = new CallCluster(SEED, { timing, ...parts });
  const { world } = cluster;
  const term = (): number => Math.max(...world.replicas.map((one) => one.controlPlane?.raft().term ?? 0));
  await cluster.run(async () => {
    const a = world.leader();
    const [b, c] = world.replicas.filter((replica) => replica !== a);
    if (a === undefined || b === undefined || c === undefined) throw new Error('no leader');
    await cluster.sleep(500);
    const first = term();
    await script({ cluster, a, b, c, termsAfter: (ms) => cluster.sleep(ms).then(() => term() - first) });
  });
  expect(world.violations).toEqual([]);
}

function syncIn(ms: number, ...replicas: (SimReplica | undefined)[]): void {
  for (const replica of replicas) if (replica) replica.disk.drive.slowness = ms;
}

function cut({ world }: CallCluster, one: SimReplica, other: SimReplica): void {
  world.network.cut(one.id, other.id);
  world.network.cut(other.id, one.id);
}

/** TCP delivers a lost packet after its shortest timeout, and those behind it no sooner. */
function losePackets({ world }: CallCluster, { id }: SimReplica): void {
  const random = prng(SEED);
  world.network.fateOf = (from, to) => {
    const lateMs = (from === id || to === id) && random.float() < 0.2 ? 200 : 0;
    return { lateMs, isLost: false, keepsOrder: true, againMs: undefined };
  };
}

async function handovers(cluster: CallCluster): Promise<string[]> {
  const query = { after: 0, afterTerm: 0, function: '', kinds: ['transferred'] };
  return (await cluster.api('listEvents', query)).rows.map(({ message }) => message);
}

async function* content(): AsyncGenerator<Uint8Array> {
  yield await Promise.resolve(new Uint8Array(1));
}

describe('a leader hands over, and the event names it', () => {
  it.each([1_000, HUNG_MS])('if its disk needs %i ms', (ms) =>
    play(async ({ cluster, a, termsAfter }) => {
      syncIn(ms, a);
      expect(await termsAfter(HANDOVER_MS)).toBe(1);
      expect(await handovers(cluster)).toEqual([expect.stringContaining(`the disk of ${a.id} on`)]);
    }),
  );

  it('if its disk is full', () =>
    play(async ({ cluster, a, termsAfter }) => {
      await cluster.sleep(2 * HANDOVER_MS);
      a.disk.drive.full = true;
      expect(await termsAfter(HANDOVER_MS)).toBe(1);
      expect(await handovers(cluster)).toEqual([expect.stringContaining(`the disk of ${a.id} on`)]);
    }));

  it('to the follower that has stored an artifact for which it has no room, also twice in a minute', () =>
    play(async ({ cluster, a, b, c, termsAfter }) => {
      for (const [full, sound] of [
        [a, c],
        [c, b],
      ] as const) {
        full.disk.artifacts.delete(NEW);
        full.disk.artifactFault = 'no-room';
        await expect(full.controlPlane?.uploadArtifact(content(), NEW)).rejects.toMatchObject({
          code: 'io',
          message: expect.stringMatching(`^${full.id} on .*the disk is full`),
        });
        sound.disk.artifacts.set(NEW, { digest: NEW, bytes: 1 });
        const replicated = full.controlPlane?.replicateArtifact(NEW, sound.controlPlane?.self.http ?? '');
        await expect(replicated).rejects.toMatchObject({ code: 'not-leader' });
        await termsAfter(HANDOVER_MS);
        expect(cluster.world.leader()?.id).toBe(sound.id);
      }
    }));

  it('if no follower can fetch an artifact from it', () =>
    play(async ({ cluster, a, termsAfter }) => {
      a.disk.artifactFault = 'closed-port';
      await expect(a.controlPlane?.uploadArtifact(content(), NEW)).rejects.toThrow(
        new RegExp(`^${a.id} on .* cannot be sent`),
      );
      expect(await termsAfter(500)).toBe(1);
      expect(await handovers(cluster)).toEqual([expect.stringMatching(`${a.id} on .* links`)]);
    }));

  it.each([3, 5])('if its host loses packets, among %i replicas', (replicas) =>
    play(async ({ cluster, a, termsAfter }) => {
      losePackets(cluster, a);
      expect(await termsAfter(HANDOVER_MS)).toBe(1);
      expect(await handovers(cluster)).toEqual([expect.stringMatching(`${a.id} on .* links`)]);
    }, replicas),
  );

  it('to the replica that reaches both ends of a broken link', () =>
    play(async ({ cluster, a, b, c, termsAfter }) => {
      cut(cluster, a, b);
      expect(await termsAfter(HANDOVER_MS)).toBe(1);
      expect([a, b].map(({ controlPlane }) => controlPlane?.raft().leader)).toEqual([c.id, c.id]);
      expect(await handovers(cluster)).toEqual([expect.stringMatching(`${a.id} on .* links`)]);
    }));
});

it('a leader whose large packets are lost is replaced before a deployment needs them', () =>
  play(async ({ cluster, a, b, c, termsAfter }) => {
    const { network } = cluster.world;
    // TCP delivers nothing behind a packet that never arrives.
    network.onMessage = (from, subject, { length }) => {
      const to = [b, c].find(({ id }) => subject.endsWith(`.raft.${id}.${a.id}`));
      if (to !== undefined && length > 9_000) network.cut(from, to.id);
    };
    await termsAfter(HANDOVER_MS);
    expect([b.id, c.id]).toContain(cluster.world.leader()?.id);
  }));

it('a second handover waits for a minute, and the leader knows meanwhile that it is sick', () =>
  play(async ({ cluster, a, b, c, termsAfter }) => {
    cut(cluster, a, b);
    expect(await termsAfter(HANDOVER_MS)).toBe(1);
    cluster.world.network.heal();
    cut(cluster, c, a);
    expect(await termsAfter(limits.handoverPauseMs - HANDOVER_MS)).toBe(1);
    expect(c.controlPlane?.raft().sickness).toBe('links');
    expect(await termsAfter(HANDOVER_MS)).toBe(2);
    expect(cluster.world.leader()?.id).toBe(b.id);
  }));

it('a follower with a hung disk stores no upload, and relays it to the leader', () =>
  play(async ({ a, termsAfter }) => {
    syncIn(HUNG_MS, a);
    await termsAfter(HANDOVER_MS);
    await expect(a.controlPlane?.uploadArtifact(content(), ARTIFACT)).rejects.toMatchObject({
      code: 'not-leader',
      message: expect.stringContaining(`the disk of ${a.id}`),
    });
    const relay = vi.fn<RelayUpload>().mockResolvedValue({ digest: ARTIFACT, bytes: 1 });
    await a.controlPlane?.uploadArtifact(content(), ARTIFACT, relay);
    expect(relay.mock.calls.map(([{ id }]) => id)).toEqual([a.controlPlane?.raft().leader]);
  }));

it('the status does not wait for a silent replica', () =>
  play(async ({ cluster, a, b, c }) => {
    b.process?.pause();
    await cluster.until('its silence', () => a.controlPlane?.raft().reachable.length === 2);
    const status = await Promise.race([a.service?.call('getStatus', {}, false), cluster.sleep(200)]);
    expect(status).toMatchObject({
      replicas: expect.arrayContaining([
        expect.objectContaining({ id: b.id, role: 'unreachable' }),
        expect.objectContaining({ id: c.id, role: 'follower' }),
      ]),
    });
  }));

it('the first read of events does not wait for a silent replica', () =>
  play(async ({ cluster, a, b }) => {
    b.process?.pause();
    await cluster.until('its silence', () => a.controlPlane?.raft().reachable.length === 2);
    const all = { after: 0, afterTerm: 0, kinds: [], function: '' };
    const page = await Promise.race([a.service?.call('listEvents', all, false), cluster.sleep(100)]);
    expect(page).toHaveProperty('rows');
  }));

it('a sound cluster sends nothing between its followers', () =>
  play(async ({ cluster, b, c }) => {
    const subjects = new Set<string>();
    await cluster.sleep(2 * HANDOVER_MS);
    cluster.world.network.onMessage = (_from, subject) => void subjects.add(subject);
    await cluster.sleep(HANDOVER_MS);
    const ofRaft = [...subjects].filter((subject) => subject.includes('.raft.'));
    expect(ofRaft).toHaveLength(4);
    expect(ofRaft).not.toContain(`baton.sim.raft.${b.id}.${c.id}`);
  }));

const HARMLESS: Record<string, (scene: Scene) => unknown> = {
  'all disks are slow': ({ a, b, c }) => syncIn(1_500, a, b, c),
  'the disk of a follower hangs': ({ b }) => syncIn(HUNG_MS, b),
  'no majority could store its votes': ({ a, b }) => syncIn(HUNG_MS, a, b),
  'the followers have no room for an artifact': async ({ a, b, c }) => {
    for (const { disk } of [b, c]) disk.artifactFault = 'no-room';
    await a.controlPlane?.uploadArtifact(content(), NEW).catch(() => undefined);
  },
  'a follower is dead': ({ b }) => b.process?.kill(),
  'a follower loses packets': ({ cluster, b }) => losePackets(cluster, b),
  'the link between the followers is broken': ({ cluster, b, c }) => cut(cluster, b, c),
  'the follower with better links has a hung disk': ({ cluster, a, b, c }) => {
    syncIn(HUNG_MS, c);
    cut(cluster, a, b);
  },
  'its disk stalls once': async ({ cluster, a }) => {
    syncIn(1_500, a);
    await cluster.sleep(1_200);
    syncIn(1, a);
  },
  'it is short of CPU': async ({ cluster, a }) => {
    for (let pauses = 0; pauses < 30; pauses++) {
      a.process?.pause();
      await cluster.sleep(290);
      a.process?.resume();
      await cluster.sleep(10);
    }
  },
};

it.each(Object.entries(HARMLESS))('a leader stays if %s', (_name, fault) =>
  play(async (scene) => {
    await fault(scene);
    expect(await scene.termsAfter(2 * HANDOVER_MS)).toBe(0);
  }),
);
