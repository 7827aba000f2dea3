/** curl calls one floating address while hosts fail (docs/operate/high-availability.md). */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, assert, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { HostTestbed, obstacleToHosts, SWITCH_ADDRESS } from '../../cluster/testbed/hosts/host-testbed.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { distribution } from '../../cluster/testbed/latencies.ts';
import { systemClock } from '../../src/os/clock.ts';
import { sleep, until } from '../../src/lib/waiting.ts';
import { Pebble } from '../https/pebble.ts';
import {
  balancerSettings,
  FLOATING_ADDRESS,
  hasApt,
  holdsAddress,
  installPackages,
  startBalancer,
} from './balancer.ts';

const DOMAIN = 'shop.example.com';
const CALL_EVERY_MS = 40;
const FAULT_MS = 8_000;
const PATIENCE = { everyMs: 250, timeoutMs: 90_000 };
const LONG_MS = 600_000;
/** The roles of the failing host. */
const VICTIMS = [
  { hasAddress: true, leads: true },
  { hasAddress: true, leads: false },
  { hasAddress: false, leads: true },
  { hasAddress: false, leads: false },
  { hasAddress: true, leads: true },
];

const obstacle = hasApt ? obstacleToHosts() : 'there is no apt-get';
const lines: string[] = [];
let bed: HostTestbed;
let pebble: Pebble | undefined;

const log = (text: string): void => void lines.push(`${new Date().toISOString()} ${text}`);
const inBed = (name: string): string => join(bed.directory, name);

/** Without retries. @returns the body; undefined: it failed */
function curl(...requests: readonly string[]): Promise<string | undefined> {
  const options = `--silent --show-error --fail --noproxy '*' --max-time 3 --cacert ${inBed('root.crt')} --resolve ${DOMAIN}:443:${FLOATING_ADDRESS}`;
  return bed
    .shell(`exec curl --fail-early ${requests.map((one) => `${options} ${one}`).join(' --next ')}`)
    .catch((error: Error) => {
      log(error.message.replace(/.* failed: /, ''));
      return undefined;
    });
}

const PAGE = `https://${DOMAIN}/`;
/**
 * A cut-off host may serve the page from its own sandbox, so the same connection also asks which kind of host
 * it has reached.
 */
const CONNECTED = `--header 'Host: localhost' 'https://${DOMAIN}/readyz?connected'`;

const passes = async ({ address }: HostMachine, path: string): Promise<boolean> =>
  (await curl(`'http://${address}:7400${path}'`)) !== undefined;

/** @returns the time until the first response after which no call failed; Infinity: the last one failed */
async function recoveryMs(forMs: number, ...requests: readonly string[]): Promise<number> {
  const beganMs = performance.now();
  const elapsedMs = (): number => Math.round(performance.now() - beganMs);
  const calls: Promise<number | undefined>[] = [];
  while (elapsedMs() < forMs) {
    calls.push(
      curl(...requests).then((body) => (body?.startsWith(SWITCH_ADDRESS) ? elapsedMs() : undefined)),
    );
    await sleep(systemClock, CALL_EVERY_MS);
  }
  const ends = await Promise.all(calls);
  return Math.min(...ends.slice(ends.lastIndexOf(undefined) + 1).map(Number));
}

async function hostsWithSandbox(): Promise<HostMachine[]> {
  const rows = JSON.parse(await bed.baton(['get', 'sandboxes', '--json'])) as {
    worker: string;
    state: string;
  }[];
  return bed.hosts.filter((host) =>
    rows.some(({ worker, state }) => worker === host.worker && state === 'ready'),
  );
}

/**
 * Waits until all hosts are connected, and the function runs on several.
 * @returns the only holder of the address
 */
function settled(): Promise<HostMachine> {
  const attempt = async (): Promise<HostMachine | undefined> => {
    for (const host of bed.hosts) if (!(await passes(host, '/readyz?connected'))) return undefined;
    const { length: spread } = await hostsWithSandbox();
    // The leader would wait a minute before it uses a host that has returned.
    if (spread < bed.hosts.length) await bed.baton(['restart', 'shop']);
    if (spread < 2) return undefined;
    if ((await recoveryMs(2_000, PAGE, CONNECTED)) > 1_000) return undefined;
    const holds = await Promise.all(bed.hosts.map(holdsAddress));
    const holders = bed.hosts.filter((_, i) => holds[i]);
    return holders.length === 1 ? holders[0] : undefined;
  };
  return until(systemClock, attempt, { what: 'a sound cluster', ...PATIENCE });
}

const otherThan = (host: HostMachine): HostMachine => bed.hosts[host === bed.hosts[0] ? 1 : 0];

/** @param fault returns its repair @returns the median time to recover */
async function medianAfter(
  name: string,
  fault: (host: HostMachine) => Promise<() => Promise<unknown>>,
): Promise<number> {
  const times: number[] = [];
  for (const { hasAddress, leads } of VICTIMS) {
    const holder = await settled();
    const victim = hasAddress ? holder : otherThan(holder);
    const transfer = ['transfer-leadership', (leads ? victim : otherThan(victim)).replica];
    await expect.poll(() => bed.baton(transfer), { timeout: PATIENCE.timeoutMs }).toBeDefined();
    log(`${name}: ${victim.name}`);
    const repair = await fault(victim);
    times.push(await recoveryMs(FAULT_MS, PAGE, CONNECTED));
    log(`repair; curl had recovered after ${times.at(-1)} ms`);
    await repair();
  }
  console.log(`${name}: curl succeeds again after ${times.join(', ')} ms`);
  expect(Math.max(...times)).toBeLessThan(FAULT_MS);
  return distribution(times).p50;
}

describe.skipIf(obstacle !== undefined)(
  `one address${obstacle ? `: ${obstacle}` : ''}`,
  { timeout: LONG_MS },
  () => {
    beforeAll(async () => {
      bed = new HostTestbed(mkdtempSync(join(tmpdir(), 'baton-one-address-')));
      installPackages();
      await bed.start({ settings: balancerSettings() });
      for (const host of bed.hosts) await startBalancer(host, log);
      const ports = [14_000, 14_001, 14_002, 14_003];
      pebble = await Pebble.open({ host: SWITCH_ADDRESS, ports, httpPort: 80, prefix: bed.prefix });
      await pebble.point(DOMAIN, FLOATING_ADDRESS);
      writeFileSync(inBed('root.crt'), await pebble.root());
      const { directory, caFile, resolver } = pebble;
      await bed.baton(['https', 'enable', '--directory', directory, '--ca', caFile, '--resolver', resolver]);
      writeFileSync(
        inBed('shop.mjs'),
        `export default { fetch: ({ headers }) => new Response(headers.get('x-forwarded-for')) };`,
      );
      const keys = [`routes=${DOMAIN}`, 'min=3', 'placement=round-robin'];
      await bed.baton(['deploy', inBed('shop.mjs'), ...keys.flatMap((key) => ['--set', key])]);
    }, LONG_MS);

    afterAll(async () => {
      await pebble?.close();
      await bed.close();
      rmSync(bed.directory, { recursive: true, force: true });
    });

    beforeEach(({ onTestFailed }) => onTestFailed(() => console.log(lines.join('\n'))));

    it('gets its certificate through the balancer, and callers keep their addresses', async () => {
      await settled();
      expect(await curl(`--header 'X-Forwarded-For: 203.0.113.7' ${PAGE}`)).toBe(SWITCH_ADDRESS);
      expect(
        await curl(`--write-out '%{redirect_url}' --header 'Host: ${DOMAIN}' http://${FLOATING_ADDRESS}`),
      ).toBe(PAGE);
    });

    it('keeps the address on a host that pauses for under 2 s', async () => {
      const holder = await settled();
      const since = lines.length;
      holder.freeze();
      await sleep(systemClock, 1_900);
      holder.thaw();
      expect((await settled()).name).toBe(holder.name);
      expect(lines.slice(since).join()).not.toContain('MASTER');
    });

    it('serves again within 4 s of a silent host', async () => {
      const medianMs = await medianAfter('silent host', async (host) => {
        await host.silence();
        return () => host.wake();
      });
      expect(medianMs).toBeLessThan(4_000);
    });

    it('serves again within 4 s of a cut-off host, which fails only /readyz?connected, within 2 s', async () => {
      const noticed: number[] = [];
      const medianMs = await medianAfter('cut-off host', async (host) => {
        const repair = await bed.cut(host);
        const cutMs = performance.now();
        const hasNoticed = async (): Promise<number | false> =>
          !(await passes(host, '/readyz?connected')) && Math.round(performance.now() - cutMs);
        const noticing = until(systemClock, hasNoticed, { ...PATIENCE, everyMs: 100 });
        return async () => {
          noticed.push(await noticing);
          expect(await passes(host, '/readyz')).toBe(true);
          await repair();
        };
      });
      console.log(`/readyz?connected fails after ${noticed.join(', ')} ms`);
      expect(distribution(noticed).p50).toBeLessThan(2_000);
      expect(medianMs).toBeLessThan(4_000);
    });

    it('serves warm functions from the last host', async () => {
      const holder = await settled();
      const survivor = (await hostsWithSandbox()).find((host) => host !== holder);
      assert(survivor !== undefined);
      await Promise.all(bed.othersThan(survivor).map((host) => host.silence()));
      const tookMs = await recoveryMs(30_000, PAGE);
      console.log(`two dead hosts: curl succeeds again after ${tookMs} ms`);
      expect(tookMs).toBeLessThan(10_000);
      expect(await passes(survivor, '/readyz?connected')).toBe(false);
    });
  },
);
