/** Scripted histories in which a data plane misses a change of routes, and the next revision cannot start. */
import { expect, it } from 'vitest';
import { writtenToWire } from '../../src/api/resources/documents/document.ts';
import type { WrittenDocument } from '../../src/api/resources/documents/spec.ts';
import { CallCluster } from './calls/cluster.ts';
import { ARTIFACT } from './clients.ts';
import type { SimDataPlane } from './members.ts';
import type { SimAnswer } from './sim-http.ts';
import type { SimReply } from './sim-sandboxes.ts';

const CANNOT_START = { selector: { rack: 'none' } };
/** A revision with a tag keeps its sandbox when it loses its traffic. */
const TAGGED = { tag: 'old' };

let cluster: CallCluster;
/** The data plane that misses changes. */
let late: SimDataPlane;

function history(title: string, script: () => Promise<void>, dataPlanes = 2): void {
  it(`${title} (R8)`, async () => {
    cluster = new CallCluster(1, { dataPlanes });
    late = cluster.world.planes[0] as SimDataPlane;
    await cluster.run(script);
    expect(cluster.world.violations).toEqual([]);
  });
}

const keysOf = (revision: number): Partial<WrittenDocument> => ({
  env: { VERSION: `${revision}` },
  min: 1,
  stableWindowMs: 600_000,
});

async function deploy(revision: number, keys: Partial<WrittenDocument> = {}): Promise<readonly string[]> {
  return (await cluster.deploy('app', { ...keysOf(revision), ...keys })).laggards;
}

/** Until it serves, and the table file has it. */
async function begin(keys: Partial<WrittenDocument> = {}): Promise<void> {
  await cluster.sleep(4_000);
  await deploy(1, keys);
  expect(await served()).toBe(1);
  await cluster.sleep(2_000);
}

/** The revision that responds through the late data plane, or the error. */
async function served(): Promise<number | string> {
  const { status, body } = await new Promise<SimAnswer>((resolve) =>
    late.front.send('/function/app', [], resolve),
  );
  return status === 200 ? (JSON.parse(body) as SimReply).number : `${status} ${body}`;
}

function running(): number[] {
  const bodies = Array.from(cluster.world.sandboxes.served.values(), ({ body }) => body);
  return bodies.map((body) => (JSON.parse(body) as SimReply).number).toSorted((a, b) => a - b);
}

function lose(isLost: (from: string, to: string, subject: string) => boolean): void {
  cluster.world.network.fateOf = (...message) => ({
    isLost: isLost(...message),
    lateMs: 0,
    keepsOrder: true,
    againMs: undefined,
  });
}

const cutOff = (): void => lose((from, to) => from === late.id || to === late.id);

/** It still receives beacons and functions, and the leader receives its reports and demands. */
const loseEndpoints = (): void =>
  lose((from, to, subject) => (from === late.id || to === late.id) && /\.(endpoints|pull)\./.test(subject));

async function reconnect(): Promise<void> {
  lose(() => false);
  cluster.startAll();
  await cluster.sleep(3_000);
}

async function failOver(): Promise<void> {
  cluster.world.leader()?.process?.kill();
  await cluster.until(
    'a new leader',
    () => cluster.world.leader()?.controlPlane?.term().phase === 'reconciled',
  );
}

history('a data plane leaves a retired revision that its queued requests have started again', async () => {
  await begin();
  cutOff();
  await deploy(2);
  await cluster.until('the end of revision 1', () => !running().includes(1));
  const queued = served();
  lose((_from, to) => to === late.id);
  await cluster.until('the restart of revision 1', () => running().includes(1));
  await deploy(3, CANNOT_START);
  await reconnect();
  expect(await queued).toBeTypeOf('number');
  await cluster.sleep(20_000);
  expect(await served()).toBe(2);
});

history('the settled routes outlast a leader that dies right after its reply', async () => {
  await begin(TAGGED);
  cutOff();
  await deploy(2);
  // The next leader gets revision 3 before it could settle revision 2 itself.
  cluster.world.leader()?.process?.kill();
  await deploy(3, CANNOT_START);
  await reconnect();
  expect(await served()).toBe(2);
});

history('a new leader settles a change whose client has left', async () => {
  await begin(TAGGED);
  cutOff();
  const document = writtenToWire({ name: 'app', artifact: ARTIFACT, entry: 'index.mjs', ...keysOf(2) });
  const request = { function: document, trial: false, requestId: '0-left', ifGeneration: undefined };
  void cluster.world.leader()?.service?.call('putFunction', request, false);
  await cluster.until('the start of revision 2', () => running().includes(2));
  await failOver();
  await cluster.sleep(1_000);
  await deploy(3, CANNOT_START);
  await reconnect();
  expect(await served()).toBe(2);
});

history('a data plane adopts a rollback that it missed', async () => {
  await begin();
  await deploy(2, TAGGED);
  cutOff();
  const rollback = { name: 'app', to: undefined, requestId: '0-back', ifGeneration: undefined };
  await cluster.api('rollbackFunction', rollback);
  await deploy(3, CANNOT_START);
  await reconnect();
  expect(await served()).toBe(1);
});

history(
  'a data plane replaces the routes of an old table file, and restarts with the settled ones without a leader',
  async () => {
    await begin(TAGGED);
    late.process?.kill();
    await deploy(2);
    await deploy(3, CANNOT_START);
    await reconnect();
    expect(await served()).toBe(2);

    for (const { process } of [late, ...cluster.world.replicas]) process?.kill();
    cluster.world.startPlane(late);
    await cluster.until('its start', () => late.plane?.isReady);
    expect(await served()).toBe(2);
  },
);

history(
  'a data plane without a table file serves the first revision while the second cannot start',
  async () => {
    await begin();
    await deploy(2, CANNOT_START);
    late.process?.kill();
    late.tables = undefined;
    await reconnect();
    expect(await served()).toBe(1);
  },
);

history(
  'a live data plane that gets no endpoints keeps serving, and adopts the settled routes afterwards',
  async () => {
    await begin();
    loseEndpoints();
    expect(await deploy(2)).toEqual([late.id]);
    await deploy(3, CANNOT_START);
    expect(await served()).toBe(1);
    await reconnect();
    expect(await served()).toBe(2);
  },
);

history(
  'without a live data plane, only routes with sandboxes settle',
  async () => {
    await begin();
    cutOff();
    await cluster.sleep(4_000);
    await deploy(2);
    await deploy(3, CANNOT_START);
    expect(await served()).toBe(1);
    await reconnect();
    expect(await served()).toBe(2);
  },
  1,
);

history('a new leader that hears no worker and no data plane settles nothing', async () => {
  await begin();
  await deploy(2, CANNOT_START);
  const others = [...cluster.world.planes, ...cluster.world.workers];
  lose((from, to) => others.some(({ id }) => id === from || id === to));
  await failOver();
  await cluster.sleep(7_000);
  const state = await cluster.world.leader()?.controlPlane?.read();
  expect(state?.list()).toMatchObject([{ settled: { specIndex: 0 } }]);
  expect(await served()).toBe(1);
});

history('a deployment commits two entries before its reply, and requests commit none', async () => {
  await begin();
  const applied = (): number => cluster.world.leader()?.controlPlane?.appliedIndex() ?? 0;
  const before = applied();
  await deploy(2);
  expect(applied()).toBe(before + 2);
  expect(await served()).toBe(2);
  await cluster.sleep(2_000);
  expect(applied()).toBe(before + 2);
});
