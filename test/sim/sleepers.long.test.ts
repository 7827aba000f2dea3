/**
 * Random events hit revisions in long sleeps. The other histories have windows of two seconds, in which a
 * revision hardly sleeps.
 */
import { expect, it } from 'vitest';
import type { WrittenDocument } from '../../src/api/resources/documents/spec.ts';
import { sandboxId } from '../../src/lib/ids.ts';
import { MINUTE_MS, Site } from './bad-host/site.ts';

type Keys = Partial<WrittenDocument>;
type Pick = <T>(among: readonly T[]) => T;

const EVENTS = 30;
const FUNCTIONS: Readonly<Record<string, Keys>> = {
  plain: {},
  limited: { concurrency: 1, max: 4 },
  delayed: { scaleDownDelayMs: 20_000, target: 1, max: 4 },
  one: { min: 1, concurrency: 2, max: 4 },
  two: { min: 2 },
};
const NAMES = Object.keys(FUNCTIONS);

const deploy = ({ cluster }: Site, name: string, version: string): Promise<unknown> =>
  cluster.deploy(name, {
    stableWindowMs: 20_000,
    scaleToZeroGraceMs: 10_000,
    env: { VERSION: version, AT: `${cluster.world.nowMs}` },
    ...FUNCTIONS[name],
  });

/** A deployment without a trial fails if the function runs, and its code does not start. */
function demandStored(error: Error): void {
  expect(error.message).toMatch(/: the change is stored, but revision \d+ does not start/);
}

function eventsOf(site: Site, pick: Pick): (() => unknown)[] {
  const { cluster, database, workers } = site;
  const { world } = cluster;
  return [
    () => site.callAll(NAMES, 1_000),
    () => site.callAll([...NAMES, ...NAMES, ...NAMES], 4_000),
    () => deploy(site, pick(NAMES), 'works'),
    () => deploy(site, pick(NAMES), pick(['exits', 'hangs'])).catch(demandStored),
    // That of a broken revision times out.
    () =>
      Promise.allSettled([world.leader()?.service?.call('restartFunction', { name: pick(NAMES) }, false)]),
    () => pick([...world.replicas, ...world.planes, ...world.workers]).process?.kill(),
    async () => {
      database.faults.set(pick(workers), 'refused');
      await site.callAll(NAMES, 6_000);
      database.faults.clear();
    },
    async () => {
      const worker = pick(workers);
      await cluster.api('drainWorker', { worker });
      await cluster.sleep(2_000);
      await cluster.api('setCordon', { worker, on: false });
    },
    async () => {
      const { driver } = pick(world.workers);
      for (const { id } of (await cluster.api('listSandboxes', {})).rows) driver?.crash(sandboxId(id));
    },
  ];
}

it.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])(
  'the invariants hold, and each function ends at its minimum (seed %i)',
  async (seed) => {
    const site = new Site(seed);
    const { cluster } = site;
    const { world } = cluster;
    const random = world.random.fork('sleepers');
    const pick: Pick = (among) => among[random.below(among.length)] as never;
    const events = eventsOf(site, pick);
    const rest = async (ms: number): Promise<void> => {
      for (let restedMs = 0; restedMs < ms; restedMs += 500) {
        world.leader()?.controlPlane?.checkInvariants();
        await cluster.sleep(500);
      }
    };
    const script = async (): Promise<void> => {
      for (const name of NAMES) await deploy(site, name, 'works');
      await site.callAll(NAMES, 1_000);
      for (let n = 0; n < EVENTS; n++) {
        await pick(events)();
        await rest(random.below(6_000));
        cluster.startAll();
        await rest(3_000);
      }
      // The last good revision keeps its sandboxes while a broken one is to replace it.
      for (const name of NAMES) {
        const { spec } = await cluster.api('getFunction', { name });
        if (spec?.env['VERSION'] !== 'works') await deploy(site, name, 'works');
      }
      // An attempt on an avoided host may begin 30 s after the last request, and lasts up to two minutes.
      await rest(3 * MINUTE_MS);
      const { rows } = await cluster.api('listSandboxes', {});
      const ready = rows.filter(({ state }) => state === 'ready').map((row) => row.function);
      expect(ready.sort()).toEqual(['one', 'two', 'two']);
    };
    await site.run({}, script, 30 * MINUTE_MS);
  },
);
