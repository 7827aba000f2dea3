/** The last good revision serves whenever it can, until a newer one has served. */
import { describe, expect, it } from 'vitest';
import type { WrittenDocument } from '../../src/api/resources/documents/spec.ts';
import { sandboxId } from '../../src/lib/ids.ts';
import { CallCluster } from './calls/cluster.ts';
import { drawOptions } from './options.ts';
import type { SimAnswer } from './sim-http.ts';
import type { SimReply } from './sim-sandboxes.ts';

type Keys = Partial<WrittenDocument>;

const SHORT_LIVED = { stableWindowMs: 2_000, scaleToZeroGraceMs: 0, keepPausedMs: 0 };
const EXITS = { env: { VERSION: 'exits' } };
const WORKS = { env: { VERSION: 'works' } };

let cluster: CallCluster;

/** Revision 1 has served when the script begins. */
function history(title: string, keys: Keys, script: () => Promise<void>): void {
  it(`${title} (two data planes)`, async () => {
    cluster = new CallCluster(1, { dataPlanes: 2, timing: drawOptions(1, 'long').timing });
    await cluster.run(async () => {
      await cluster.sleep(4_000);
      await deploy(keys);
      expect(await served()).toEqual([1, 1]);
      await script();
    });
    expect(cluster.world.violations).toEqual([]);
  });
}

async function deploy(keys: Keys): Promise<string[]> {
  return (
    await cluster.deploy('app', { ...SHORT_LIVED, queueTimeoutMs: 8_000, ...keys })
  ).laggards.toSorted();
}

/** For each data plane, the revision that responds, or the status. */
function served(address = 'app'): Promise<number[]> {
  return Promise.all(
    cluster.world.planes.map(async ({ front }) => {
      const { status, body } = await new Promise<SimAnswer>((resolve) =>
        front.send(`/function/${address}`, [], resolve),
      );
      return status === 200 ? (JSON.parse(body) as SimReply).number : status;
    }),
  );
}

const running = (): SimReply[] =>
  Array.from(cluster.world.sandboxes.served.values(), ({ body }) => JSON.parse(body) as SimReply);

const untilZero = (): Promise<void> => cluster.until('scale zero', () => running().length === 0);

function crashSandboxes(): void {
  for (const { sandbox } of running())
    for (const { driver } of cluster.world.workers) driver?.crash(sandboxId(sandbox));
}

/** Restarts the leader, and the data planes: one with its table file, and one without. */
async function restartAll(): Promise<void> {
  const { world } = cluster;
  world.leader()?.process?.kill();
  for (const [i, plane] of world.planes.entries()) {
    plane.process?.kill();
    if (i === 0) plane.tables = undefined;
  }
  cluster.startAll();
  await cluster.until('a new leader', () => world.leader()?.controlPlane?.term().phase === 'reconciled');
  await cluster.sleep(4_000);
}

describe.each<[string, Keys, Keys]>([
  ['exits', { min: 1 }, EXITS],
  ['exits, under a concurrency limit', { concurrency: 2 }, EXITS],
  ['never gets ready', {}, { env: { VERSION: 'hangs' } }],
  ['fits on no worker', {}, { selector: { rack: 'none' } }],
])('while revision 2 %s, revision 1 serves', (_title, keys, fault) => {
  history('after crashes and restarts', keys, async () => {
    const deployed = deploy({ ...keys, ...fault });
    if (fault === EXITS) await expect(deployed).rejects.toThrow('revision 1 still serves');
    else expect(await deployed).toEqual(['dp1', 'dp2']);
    crashSandboxes();
    expect(await served()).toEqual([1, 1]);
    await restartAll();
    expect(await served()).toEqual([1, 1]);
    crashSandboxes();
    await restartAll();
    expect(await served()).toEqual([1, 1]);

    expect(await deploy({ ...keys, ...WORKS })).toEqual([]);
    expect(await served()).toEqual([3, 3]);
    await cluster.until('the end of revision 1', () => running().every(({ number }) => number === 3));
  });

  history('from scale zero', { ...keys, min: 0 }, async () => {
    await untilZero();
    const deployed = deploy({ ...keys, ...fault });
    // Its minimum starts the new revision without a request.
    if (keys.min === 1) await expect(deployed).rejects.toThrow('does not start');
    else await deployed;
    await cluster.sleep(1_000);
    await restartAll();
    expect(await served()).toEqual([1, 1]);
  });
});

describe('a working revision that is deployed at scale zero', () => {
  history('starts at its first request, and is then the last good one', {}, async () => {
    await untilZero();
    const { started } = cluster.world.sandboxes;
    const before = started.size;
    expect(await deploy(WORKS)).toEqual([]);
    await restartAll();
    expect(started.size).toBe(before);
    expect(await served()).toEqual([2, 2]);
    expect(running().map(({ number }) => number)).not.toContain(1);
    await untilZero();
    await deploy(EXITS);
    expect(await served()).toEqual([2, 2]);
  });

  history('starts alone, although a canary with a minimum has run for long', {}, async () => {
    await untilZero();
    await deploy(WORKS);
    await deploy({ env: { VERSION: 'canary' }, min: 1, traffic: 1 });
    await cluster.sleep(10_000);
    const { started } = cluster.world.sandboxes;
    const before = started.size;
    expect(await served()).toEqual([2, 2]);
    await cluster.sleep(500);
    expect(started.size).toBe(before + 1);
  });

  history('keeps its traffic when the earlier one is called by its tag', { tag: 'old' }, async () => {
    await untilZero();
    await deploy(WORKS);
    expect(await served('app--old')).toEqual([1, 1]);
    expect(await served()).toEqual([2, 2]);
  });
});

describe.each<[string, () => Promise<{ readonly laggards: readonly string[] }>]>([
  ['a rollback', () => cluster.api('rollbackFunction', { name: 'app', requestId: '0-back' })],
  [
    'a deployment of a tagged revision',
    () => cluster.deploy('app', { ...SHORT_LIVED, queueTimeoutMs: 8_000 }),
  ],
])('after %s at scale zero, the replaced revision stays out', (_title, goBack) => {
  async function leaveSecond(): Promise<void> {
    await deploy(WORKS);
    expect(await served()).toEqual([2, 2]);
    await untilZero();
    expect((await goBack()).laggards).toEqual([]);
  }

  history('if starts fail, also under a new leader', { tag: 'old' }, async () => {
    await leaveSecond();
    await restartAll();
    let failures = 1;
    cluster.world.sandboxes.failedLoad = () =>
      failures-- > 0 ? Promise.reject(new Error('exit 1')) : undefined;
    expect(await served()).toEqual([1, 1]);
  });

  history('if the next deployment cannot start', { tag: 'old' }, async () => {
    await leaveSecond();
    await untilZero();
    await deploy(EXITS);
    expect(await served()).toEqual([1, 1]);
  });
});
