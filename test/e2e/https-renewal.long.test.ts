/**
 * Renewals under load while leaders are killed, and by the authority's advice. BATON_TEST_HTTPS_SECONDS sets
 * the length of the first test.
 */
import { describe, expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../src/os/clock.ts';
import { sleep } from '../../src/lib/waiting.ts';
import { hasPebble } from '../https/pebble.ts';
import { LOOPBACK, Site } from '../https/site.ts';
import { http, until } from './harness.ts';

const LOAD_MS = 1_000 * Number(process.env['BATON_TEST_HTTPS_SECONDS'] ?? 600);
const HOSTS = ['a', 'b', 'c'].map((name) => `${name}.example.com`);
/**
 * The leader is killed at each of these requests in turn. At the first, its order is created and the response
 * is lost.
 */
const KILL_AT = ['/order-plz', '/chalZ/', '/finalize-order/', '/certZ/'];
/** Between the first orders of two hosts, so that each order and renewal finds a leader to kill. */
const STAGGER_MS = 25_000;
/** Between two requests of one caller. */
const PACE_MS = 40;

async function openSite(size: readonly string[], validitySeconds: number): Promise<Site> {
  const site = new Site();
  onTestFinished(() => site.close());
  await site.open(size, { validitySeconds });
  for (const host of HOSTS) await site.pebble.point(host, LOOPBACK);
  return site;
}

/** Kills the leader at the next request of the list, and restarts it. @returns the number of kills so far */
async function killLeaders({ cluster, gate }: Site, signal: AbortSignal): Promise<number> {
  let kills = 0;
  while (!signal.aborted) {
    const leader = await until(
      'a leader',
      async () => {
        const { leader: id, replicas } = await cluster.status();
        return (
          replicas.every(({ role }) => role !== 'unreachable') &&
          cluster.view.replicas.find((one) => one.id === id)
        );
      },
      60_000,
    );
    const before = kills;
    gate.onRequest = (path) => {
      if (kills > before || signal.aborted || !path.startsWith(KILL_AT[kills % KILL_AT.length] ?? '')) return;
      kills++;
      cluster.kill(leader.pid);
    };
    await until('the next order', () => kills > before || signal.aborted, 2 * LOAD_MS);
    if (kills === before) break;
    await cluster.baton('stop', leader.id);
    await cluster.start(leader.id);
  }
  return kills;
}

describe.runIf(hasPebble)('renewal', () => {
  it(
    'of two-minute certificates fails no handshake, and a killed leader costs at most one order',
    { timeout: LOAD_MS + 240_000 },
    async () => {
      const site = await openSite(['--replicas', '3', '--data-planes', '2'], 120);
      await site.enable();
      const end = new AbortController();
      onTestFinished(() => end.abort());
      const killing = killLeaders(site, end.signal);
      const [serials, failures] = [new Set<string>(), [] as string[]];
      let handshakes = 0;
      const endMs = Date.now() + LOAD_MS;
      const call = async (host: string, dataPlane: number): Promise<void> => {
        await site.untilServed(host, dataPlane);
        for (; Date.now() < endMs; handshakes++) {
          const visit = await site
            .visit(host, dataPlane)
            .catch((error: unknown) => void failures.push(`${host}: ${String(error)}`));
          if (visit !== undefined) serials.add(visit.serial);
          if (visit !== undefined && visit.status !== 200)
            failures.push(`${host}: ${visit.status} ${visit.body}`);
          await sleep(systemClock, PACE_MS);
        }
      };
      const callers: Promise<void>[] = [];
      for (const [i, host] of HOSTS.entries()) {
        await sleep(systemClock, i === 0 ? STAGGER_MS / 5 : STAGGER_MS);
        await site.cluster.json(
          'deploy',
          'examples/hello.ts',
          '--name',
          `site-${i}`,
          '--min',
          '1',
          '--set',
          `routes=${host}`,
        );
        callers.push(call(host, 0), call(host, 1));
      }
      await Promise.all(callers);
      end.abort();
      const kills = await killing;
      // Orders that are open now are no extra ones.
      const isSettled = async (): Promise<boolean> =>
        (await site.rows()).every(({ nextAttemptMs = 0 }) => nextAttemptMs > Date.now());
      await until('the open orders', isSettled, 60_000);
      const { orders } = site.pebble;
      const issued = site.pebble.log.match(/Issued certificate serial/g)?.length ?? 0;
      const due = HOSTS.length * Math.ceil((Date.now() - endMs + LOAD_MS) / 78_000);
      console.log({ handshakes, failures: failures.length, kills, orders, issued, served: serials.size });

      expect(failures).toEqual([]);
      expect(serials.size).toBeGreaterThanOrEqual(HOSTS.length * Math.floor(LOAD_MS / 100_000));
      expect(kills).toBeGreaterThan(1);
      expect(issued).toBeLessThanOrEqual(due);
      expect(orders - issued).toBeLessThanOrEqual(kills);
    },
  );

  it(
    'follows the authority’s advice, and a failing one keeps the certificate and is reported',
    { timeout: 180_000 },
    async () => {
      const site = await openSite(['--replicas', '1', '--data-planes', '1'], 60);
      const [host = ''] = HOSTS;
      site.gate.window = { start: new Date(0), end: new Date(1_000) };
      await site.enable();
      await site.route('shop', [host]);
      const { serial } = await site.untilServed(host);
      const { id, expiresMs = 0 } = await site.untilState(host, 'valid');
      site.gate.limitedUntilMs = expiresMs - 30_000;

      expect(await site.untilState(host, 'renewal-failing')).toMatchObject({ id });
      // Without advice it would be due with 20 s left.
      expect(expiresMs - Date.now()).toBeGreaterThan(25_000);
      expect((await site.visit(host)).serial).toBe(serial);
      const metrics = (await http(`${site.cluster.view.replicas[0]?.http}/metrics`)).body;
      expect(metrics).toContain('baton_https_certificates{state="renewal-failing"} 1');
      expect(metrics).toContain('baton_problems{kind="certificate"} 1');

      await until('the renewal', async () => (await site.visit(host)).serial !== serial, 60_000);
      const { replaces } = JSON.parse(
        site.gate.requests.findLast(({ path }) => path === '/order-plz')?.payload ?? '',
      ) as { replaces: string };
      expect(site.gate.requests.map(({ path }) => path)).toContain(`/renewal-info/${replaces}`);
      expect(BigInt(`0x${Buffer.from(replaces.split('.')[1] ?? '', 'base64url').toString('hex')}`)).toBe(
        BigInt(`0x${serial}`),
      );
    },
  );
});
