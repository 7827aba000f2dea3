/**
 * The path of a browser: TLS to port 443 of a host, and a jailed Node server on that host or on another.
 * Caddy is the baseline; nginx and Traefik take part if they are installed. It needs root. Not measured: a
 * network's delay, since all hosts share this machine.
 */
import { join } from 'node:path';
import { obstacleToHosts } from '../../../cluster/testbed/hosts/host-testbed.ts';
import { BatonError } from '../../../src/lib/errors.ts';
import { distribution, median, round } from '../../lib/figures.ts';
import { cpuUs } from '../../lib/machine.ts';
import type { Bench } from '../../lib/program.ts';
import { pathOf } from '../../lib/programs.ts';
import { comparedWith } from '../../lib/releases.ts';
import type { AccessOptions } from '../access.ts';
import { timeSmallRequests, visit, type Visits } from './h2load.ts';
import { REFERENCES } from './references.ts';
import type { BrowserResult, LatencyRow, RateRow } from './report.ts';
import { Stage, type Proxy } from './stage.ts';

interface Load extends Visits {
  readonly name: string;
}

const PICTURE: Load = { name: 'picture of 1 MiB', path: '/picture', connections: 8 };
const COMPRESSED: Load = {
  name: 'page, gzip accepted',
  path: '/page',
  connections: 32,
  flags: ['-H', 'accept-encoding: gzip'],
};
const LOADS: readonly Load[] = [
  { name: 'small, HTTP/2', path: '/small', connections: 32 },
  { name: 'small, HTTP/1.1', path: '/small', connections: 32, flags: ['--h1'] },
  { name: 'page of 30 kB', path: '/page', connections: 32 },
  COMPRESSED,
  PICTURE,
  { name: 'new connections', path: '/small', connections: 400, isOnce: true },
];

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

export async function measureBrowser(bench: Bench, options: AccessOptions): Promise<BrowserResult> {
  const releases = comparedWith(options.before);
  const obstacle = obstacleToHosts();
  if (obstacle !== undefined) throw new BatonError('unsupported', `cannot create hosts: ${obstacle}`);
  const stage = new Stage(bench);
  await stage.open();
  bench.say('browser: starting the hosts');
  const batons: Proxy[] = [];
  for (const { name, program } of releases)
    batons.push(...(await stage.startBaton(name === 'now' ? 'baton' : name, program)));
  const references = await stage.startReferences(REFERENCES.filter(({ name }) => pathOf(name) !== ''));
  bench.say(`browser: warming up for ${options.warmUp} s each`);
  // The references share one shop, which needs a warm-up too.
  await warmUp([...batons, ...references.slice(0, 1)], options.warmUp);
  const rates: RateRow[] = [];
  const latencies: LatencyRow[] = [];
  for (const place of ['same host', 'other host']) {
    const isThere = ({ sandbox }: Proxy): boolean => sandbox === place;
    for (const load of LOADS) {
      bench.say(`browser: ${load.name}, ${place}`);
      rates.push(...(await compareRates([...batons, ...references].filter(isThere), load, options)));
    }
    for (const load of [PICTURE, COMPRESSED])
      latencies.push(...(await compareLatencies(bench, batons.filter(isThere), load, options)));
  }
  return { rates, latencies };
}

async function warmUp(proxies: readonly Proxy[], seconds: number): Promise<void> {
  for (let spent = 0; spent < seconds; spent++)
    for (const proxy of proxies) await visit(proxy, LOADS[spent % LOADS.length] ?? PICTURE, 1);
}

/** Every second round has the reverse order, so that a drift of the machine favours none. */
async function inTurns<Turn>(
  proxies: readonly Proxy[],
  rounds: number,
  run: (proxy: Proxy) => Promise<Turn>,
): Promise<{ readonly proxy: Proxy; readonly turns: Turn[] }[]> {
  const all = proxies.map((proxy) => ({ proxy, turns: [] as Turn[] }));
  for (let at = 0; at < rounds; at++)
    for (const { proxy, turns } of at % 2 === 0 ? all : all.toReversed()) turns.push(await run(proxy));
  return all;
}

async function compareRates(
  proxies: readonly Proxy[],
  load: Load,
  { rounds, seconds }: AccessOptions,
): Promise<RateRow[]> {
  const all = await inTurns(proxies, rounds, async (proxy) => {
    const beforeUs = sum(proxy.pids.map(cpuUs));
    const served = await visit(proxy, load, seconds);
    return { cpuUsPerReq: (sum(proxy.pids.map(cpuUs)) - beforeUs) / served.requests, ...served };
  });
  const caddy = all.find(({ proxy }) => proxy.name === 'caddy')?.turns ?? [];
  return all.map(({ proxy, turns }) => ({
    name: load.name,
    sandbox: proxy.sandbox,
    proxy: proxy.name,
    rps: Math.round(median(turns.map(({ rps }) => rps))),
    ratioToCaddy: round(median(turns.map(({ rps }, at) => rps / (caddy[at]?.rps ?? Number.NaN)))),
    cpuUsPerReq: Math.round(median(turns.map(({ cpuUsPerReq }) => cpuUsPerReq))),
    bodyBytes: Math.round(median(turns.map(({ bodyBytes }) => bodyBytes))),
    failed: sum(turns.map(({ failed }) => failed)),
  }));
}

async function compareLatencies(
  bench: Bench,
  proxies: readonly Proxy[],
  load: Load,
  { rounds, seconds }: AccessOptions,
): Promise<LatencyRow[]> {
  const log = join(bench.directory, 'latencies.tsv');
  const all = await inTurns(proxies, rounds, (proxy) =>
    Promise.all([timeSmallRequests(proxy, log, seconds), visit(proxy, load, seconds)]),
  );
  const rows = all.map(({ proxy, turns }) => ({
    name: `small, beside ${load.name}`,
    sandbox: proxy.sandbox,
    proxy: proxy.name,
    latencyMs: distribution(turns.flatMap(([small]) => small.latenciesMs)),
    failed: sum(turns.flat().map(({ failed }) => failed)),
  }));
  const before = rows.find(({ proxy }) => proxy === 'before')?.latencyMs;
  return rows.map((row) => ({ ...row, p99RatioToBefore: before && round(row.latencyMs.p99 / before.p99) }));
}
