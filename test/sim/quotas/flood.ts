/** Two prefixes with quotas share two workers. One asks for ten times its quota, while leaders are killed. */
import { CallCluster } from '../calls/cluster.ts';
import type { SimReply } from '../sim-sandboxes.ts';

const QUOTA = 4;
const FLOODED = ['loud-a', 'loud-b'];
/** Eight such sandboxes fill the workers. */
const KEYS = { concurrency: 1, resources: { cpuMillis: 16_000 } };

const p99Of = (times: readonly number[]): number =>
  times.toSorted((a, b) => a - b)[Math.ceil(times.length * 0.99) - 1] ?? Number.NaN;

/** @returns the violations */
export async function floodOverFailovers(seed: number, failovers: number): Promise<readonly string[]> {
  const cluster = new CallCluster(seed);
  const { world } = cluster;
  const random = world.random.fork('flood');
  const running = (prefix: string): number =>
    [...world.sandboxes.served.values()].filter(({ body }) =>
      (JSON.parse(body) as SimReply).name.startsWith(prefix),
    ).length;
  world.sandboxes.onOpen = (name) => {
    const count = running(name.slice(0, 'loud-'.length));
    if (count > QUOTA) world.violation(`QT1: ${name} started sandbox ${count} of a quota of ${QUOTA}`);
  };
  let isOver = false;
  const call = async (name: string, takesMs: number, times: number[] = []): Promise<void> => {
    while (!isOver) {
      const sentMs = world.nowMs;
      const { status, text } = await cluster.send(`/function/${name}`, {
        plan: [{ takesMs }],
        patienceMs: 60_000,
      });
      times.push(world.nowMs - sentMs);
      if (status !== 200) world.violation(`${name} got ${status} ${text}`);
      await cluster.sleep(status === 200 ? 0 : 1_000);
    }
  };
  await cluster.run(async () => {
    for (const prefix of ['loud-', 'calm-']) await cluster.setQuota(prefix, { sandboxes: QUOTA });
    for (const name of [...FLOODED, 'calm-a']) await cluster.deploy(name, KEYS);
    const times: number[] = [];
    const callers = Array.from({ length: 2 }, () => call('calm-a', 200, times));
    await cluster.sleep(5_000);
    times.length = 0;
    await cluster.sleep(5_000);
    const aloneMs = p99Of(times.splice(0));
    for (const name of FLOODED) {
      callers.push(...Array.from({ length: 5 * QUOTA }, () => call(name, 800)));
      await cluster.sleep(2_000);
    }
    for (let left = failovers; left > 0; left--) {
      await cluster.until('a leader', () => world.leader());
      // Some leaders are killed before they have reconstructed their state, or while they move a sandbox to
      // the other function.
      await cluster.sleep(random.float() * 4_000);
      world.leader()?.process?.kill();
      await cluster.sleep(500);
      cluster.startAll();
    }
    await cluster.sleep(12_000);
    const shares = FLOODED.map((name) => running(name));
    if (shares.some((share) => share !== QUOTA / 2))
      world.violation(`SH4: the shares are ${shares.join(' and ')}`);
    if (!(p99Of(times) <= 2 * aloneMs))
      world.violation(`the p99 of calm-a rose from ${aloneMs} to ${p99Of(times)} ms`);
    isOver = true;
    await Promise.all(callers);
  });
  return world.violations;
}
