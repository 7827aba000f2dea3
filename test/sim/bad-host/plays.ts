/** The faults of the chaos scenario `host-database`, for the short tests and for those with many seeds. */
import { expect } from 'vitest';
import { countedFailures } from '../../../chaos/hosts/failures-before-verdict.ts';
import type { DatabaseFault } from './database.ts';
import { MINIMUMS, MINUTE_MS, Site } from './site.ts';

const FUNCTIONS: typeof MINIMUMS = { ...MINIMUMS, limited: { min: 1, concurrency: 4 } };
/** At one request a second. A verdict waits for two connect timeouts. */
const MOST_FAILURES: Partial<Record<DatabaseFault, number>> = { dropped: 15, 'dropped for 10 s': 25 };

export function assertHostIsLeft(seed: number, fault: DatabaseFault): Promise<void> {
  const site = new Site(seed);
  const names = Object.keys(FUNCTIONS);
  return site.run(FUNCTIONS, async () => {
    await site.callAll(names, 10_000);
    site.database.faults.set(site.victim, fault);
    const failures = Object.entries(FUNCTIONS).map(async ([name, { min = 0 }]) =>
      countedFailures(await site.send(name, 2 * MINUTE_MS), min),
    );
    await site.cluster.sleep(MINUTE_MS);
    expect(await site.problems()).toContain(`(${site.victim})`);
    for (const [name, keys] of Object.entries(FUNCTIONS)) await site.deploy(name, keys);
    await site.deploy('newcomer', { min: 1 });
    expect(Math.max(...(await Promise.all(failures)))).toBeLessThanOrEqual(MOST_FAILURES[fault] ?? 10);
    for (const name of [...names, 'newcomer']) expect(await site.workersOf(name)).not.toContain(site.victim);
    for (const name of names)
      expect(await site.avoidedBy(name)).toEqual([
        expect.stringMatching(`^${site.victim}: .* requests failed`),
      ]);
  });
}

export function assertOutageBlamesNoHost(seed: number, fault: DatabaseFault, ms: number): Promise<void> {
  const site = new Site(seed);
  const functions = fault === 'hanging' ? { one: { min: 1, timeoutMs: 2_000 } } : MINIMUMS;
  const names = Object.keys(functions);
  return site.run(functions, async () => {
    await site.callAll(names, 10_000);
    const before = names.map((name) => site.startsOf(name));
    for (const worker of site.workers) site.database.faults.set(worker, fault);
    void site.callAll(names, ms);
    await site.cluster.sleep(ms);
    site.database.faults.clear();
    expect(await site.callAll(names, 30_000)).toBe(0);
    expect(await site.verdicts()).toEqual([]);
    for (const [at, name] of names.entries())
      expect(site.startsOf(name) - (before[at] ?? 0)).toBeLessThanOrEqual(5);
  });
}

export function assertHostIsUsedAgain(seed: number, fault: DatabaseFault, faultMs: number): Promise<void> {
  const site = new Site(seed);
  const names = ['one', 'three'];
  return site.run(
    { one: { min: 1 }, three: { min: 3 } },
    async () => {
      await site.callAll(names, 10_000);
      site.database.faults.set(site.victim, fault);
      await site.callAll(names, MINUTE_MS);
      // An attempt every few minutes fails a few requests.
      expect(await site.callAll(names, faultMs)).toBeLessThanOrEqual(faultMs / MINUTE_MS);
      expect(await site.problems()).toContain(site.victim);
      site.database.faults.clear();
      const avoided = async (): Promise<string[]> =>
        (await Promise.all(names.map((name) => site.avoidedBy(name)))).flat();
      for (let minute = 0; minute < 15 && (await avoided()).length > 0; minute++)
        expect(await site.callAll(names, MINUTE_MS)).toBe(0);
      await site.cluster.sleep(1_000);
      expect([await avoided(), await site.problems()]).toEqual([[], '']);
      expect(await site.workersOf('three')).toEqual(site.workers);
    },
    faultMs + 20 * MINUTE_MS,
  );
}
