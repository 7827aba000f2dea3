/**
 * Keeps a ledger of the responses that callers got, and compares every view with it. The seeded traffic comes
 * in bursts to functions at zero, and one pause outlasts the time after which a revision is idle. It takes
 * seven minutes, and its tests build on each other.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { limits } from '../../src/lib/limits.ts';
import { prng } from '../../src/lib/prng.ts';
import type * as api from '../../src/wire/gen/baton/api/v1/api.ts';
import { dashboardQueries } from '../fixtures/monitoring.ts';
import { Folder } from '../unit/cli/folder.ts';
import { Webhook } from '../upkeep/webhook.ts';
import { http, TestCluster, until, type Answer } from './harness.ts';
import { Prometheus, PROMETHEUS_MISSING } from './prometheus.ts';

const PAUSE_MS = limits.seriesIdleMs + 25_000;
const SLOW_MS = 31_000;
const LAG_MS = 30_000;

/** A schedule has no caller, so the handler reports those calls to a witness. */
const SOURCE = `let calls = 0;
export default async (request, env) => {
  const query = new URL(request.url).searchParams;
  const headers = { 'x-calls': String(++calls) };
  if (env.WITNESS) await fetch(env.WITNESS, { headers });
  await new Promise((done) => setTimeout(done, Number(query.get('ms'))));
  return new Response(null, { status: Number(query.get('status') ?? 200), headers });
};`;

const NAMES = ['shop', 'limited', 'guarded', 'mail', 'report', 'slow'] as const;
type Name = (typeof NAMES)[number];

interface Entry {
  readonly name: Name;
  readonly status: number;
  /** baton's own response. */
  readonly isRefusal: boolean;
  /** It was the first request of its sandbox. */
  readonly isCold: boolean;
}

type Counts = Record<'requests' | 'errors' | 'coldStarts' | 'rateLimited', number>;

const cluster = new TestCluster();
const prometheus = new Prometheus();
const folder = new Folder();
const witness = new Webhook();
const issuer = new Webhook();
const random = prng('ledger');
const called: Entry[] = [];
let beganMs = 0;

const entryOf = (name: Name, { status, headers }: Omit<Answer, 'body'>): Entry => ({
  name,
  status,
  isRefusal: 'x-baton-error' in headers,
  isCold: headers['x-calls'] === '1',
});
const ledger = (): Entry[] => [
  ...called,
  ...witness.requests.map(({ headers }) => entryOf('report', { status: 200, headers })),
];

function countsOf(name: Name, entries: readonly Entry[] = ledger()): Counts {
  const count = (is: (entry: Entry) => boolean): number =>
    entries.filter((one) => one.name === name && is(one)).length;
  return {
    requests: count(({ isRefusal, status }) => !isRefusal || status >= 500),
    errors: count(({ status }) => status >= 500),
    coldStarts: count(({ isCold }) => isCold),
    rateLimited: count(({ isRefusal, status }) => isRefusal && status === 429),
  };
}

function sumOf(
  rows: readonly ({ readonly [Key in keyof Counts]?: number | undefined } | undefined)[],
): Counts {
  const sum = (key: keyof Counts): number => rows.reduce((total, row) => total + (row?.[key] ?? 0), 0);
  return {
    requests: sum('requests'),
    errors: sum('errors'),
    coldStarts: sum('coldStarts'),
    rateLimited: sum('rateLimited'),
  };
}

/**
 * A view may lag by a few seconds. The ledger is read again too, because the schedule may have run meanwhile.
 */
async function differences(
  view: (name: Name) => Promise<unknown>,
  truth: (name: Name) => unknown,
): Promise<unknown[]> {
  for (const endMs = Date.now() + LAG_MS; ; await sleep(1_000)) {
    const rows = await Promise.all(
      NAMES.map(async (name) => ({ name, view: await view(name), ledger: truth(name) })),
    );
    const different = rows.filter((row) => !isDeepStrictEqual(row.view, row.ledger));
    if (different.length === 0 || Date.now() > endMs) return different;
  }
}

const anyDataPlane = (): string => cluster.view.dataPlanes[random.below(2)]?.url ?? '';
const anyStatus = (): number => [200, 200, 200, 200, 204, 302, 404, 500, 503][random.below(9)] ?? 0;

async function call(name: Name, query: string, headers: Record<string, string> = {}): Promise<void> {
  const url = `${anyDataPlane()}/function/${name}?${query}`;
  called.push(entryOf(name, await http(url, { method: 'POST', headers, timeoutMs: 2 * SLOW_MS })));
}

/** More calls than the backlog holds. The result of an accepted one is the response to its only attempt. */
async function submitCalls(): Promise<void> {
  const url = anyDataPlane();
  const accepted: string[] = [];
  for (let refused = 0, n = 0; refused < 4; n++) {
    const options = { method: 'POST', headers: { 'x-baton-delay': '8s' } };
    const answer = await http(`${url}/async-function/mail?status=${n % 2 === 0 ? 200 : 500}`, options);
    if (answer.status === 202) accepted.push(String(answer.headers['location']));
    else {
      called.push(entryOf('mail', answer));
      refused++;
    }
    await sleep(200);
  }
  for (const location of accepted)
    called.push(entryOf('mail', await http(`${url}${location}/result?wait=25s`)));
}

async function burst(): Promise<void> {
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url');
  const token = `${part({ alg: 'RS256', kid: 'a' })}.${part({ iss: issuer.url, aud: 'shop', sub: 'a', exp: 2 ** 32 })}.c2ln`;
  for (let n = 20 + random.below(20); n > 0; n--) await call('shop', `status=${anyStatus()}`);
  for (let n = 8 + random.below(8); n > 0; n--) await call('limited', 'status=200');
  for (let n = 3 + random.below(5); n > 0; n--)
    await call('guarded', '', { authorization: `Bearer ${token}` });
  await submitCalls();
}

async function deploy(name: Name, keys: object = {}): Promise<void> {
  const scale = { max: 1, stableWindow: '10s', scaleToZeroGrace: '2m' };
  folder.write({ [`${name}.yaml`]: JSON.stringify({ name, path: 'f.js', ...scale, ...keys }) });
  await cluster.json('apply', '-f', folder.at(`${name}.yaml`), '--no-trial');
}

async function dashboardApi<Reply>(path: string): Promise<Reply> {
  return JSON.parse((await http(`${cluster.view.replicas[0]?.http}/v1/${path}`)).body) as Reply;
}

/**
 * Runs a query of a shipped panel, with a window that covers the whole test.
 * @returns its series, and the seconds of the window
 */
async function panel(title: string, name: Name, target = 0): Promise<[Map<string, number>, number]> {
  const seconds = Math.ceil((Date.now() - beganMs) / 1_000);
  const rows = await prometheus.query(dashboardQueries(title, `${seconds}s`, name)[target] ?? '');
  const keyOf = (labels: Readonly<Record<string, string>>): string =>
    labels['status'] ?? labels['revision'] ?? '';
  return [new Map(rows.map(({ labels, value }) => [keyOf(labels), value])), seconds];
}

async function panelCount(title: string, name: Name, key = '', target = 0): Promise<number> {
  const [rates, seconds] = await panel(title, name, target);
  return Math.round((rates.get(key) ?? 0) * seconds);
}

const CLASSES = [2, 3, 4, 5];
const classesInPrometheus = (name: Name): Promise<number[]> =>
  Promise.all(CLASSES.map((first) => panelCount('Requests by status', name, `${first}xx`)));
const classesInLedger = (name: Name): number[] =>
  CLASSES.map(
    (first) => ledger().filter((one) => one.name === name && Math.floor(one.status / 100) === first).length,
  );

describe.skipIf(PROMETHEUS_MISSING !== '')(`the views of requests${PROMETHEUS_MISSING}`, () => {
  let lastBurst: Entry[] = [];

  beforeAll(async () => {
    folder.write({ 'f.js': SOURCE });
    issuer.response = { status: 500 };
    await Promise.all([
      witness.open(),
      issuer.open(),
      cluster.up('--replicas', '1', '--workers', '1', '--data-planes', '2'),
    ]);
    await prometheus.start(cluster, 1);
    const ofReport = { env: { WITNESS: witness.url } };
    await deploy('shop');
    await deploy('slow');
    await deploy('limited', { rateLimit: '2/m' });
    await deploy('guarded', { access: 'jwt', jwt: { issuer: issuer.url, audience: 'shop' } });
    await deploy('mail', { async: { maxBacklog: 3, attempts: 1, concurrency: 1 } });
    await deploy('report', ofReport);
    await prometheus.untilScraped();
    beganMs = Date.now();
    await prometheus.untilScraped();
    await deploy('report', { ...ofReport, triggers: [{ every: `${limits.seriesIdleMs + 15_000}ms` }] });

    await burst();
    const slow = call('slow', `ms=${SLOW_MS}`);
    await sleep(PAUSE_MS);
    await slow;
    await until('a call of the schedule', () => witness.requests.length > 0);
    const before = called.length;
    await burst();
    lastBurst = called.slice(before);
  }, 600_000);

  afterAll(async () => {
    await prometheus.stop();
    await cluster.close();
    for (const server of [witness, issuer]) server.close();
    folder.remove();
  });

  it('the ledger has errors, refusals, starts from zero after the pause, and calls of the schedule', () => {
    expect(countsOf('shop')).toMatchObject({ coldStarts: 2 });
    expect(countsOf('shop').errors).toBeGreaterThan(0);
    expect(countsOf('limited').rateLimited).toBeGreaterThan(0);
    expect(countsOf('guarded').errors).toBeGreaterThanOrEqual(6);
    expect(countsOf('mail').errors).toBeGreaterThan(8);
    expect(countsOf('report').requests).toBeGreaterThan(0);
  });

  it('baton top has the last burst, and the totals', async () => {
    const metricsOf = async (name: Name) =>
      (await cluster.json<api.FunctionMetrics[]>('top', name))[0]?.metrics;
    // The schedule may or may not have run in the last minute.
    expect(
      await differences(
        async (name) => name === 'report' || sumOf([(await metricsOf(name))?.recent]),
        (name) => name === 'report' || countsOf(name, lastBurst),
      ),
    ).toEqual([]);
    expect(await differences(async (name) => sumOf([(await metricsOf(name))?.total]), countsOf)).toEqual([]);
  });

  it('baton metrics has every request', async () => {
    expect(
      await differences(
        async (name) => sumOf((await cluster.json<api.GetMetricsHistoryReply>('metrics', name)).rows),
        countsOf,
      ),
    ).toEqual([]);
  });

  const errorsIn = (rows: readonly { readonly status: number }[]): number[] =>
    rows
      .map(({ status }) => status)
      .filter((status) => status >= 500)
      .sort((a, b) => a - b);
  const errorsOf = (name: Name): number[] => errorsIn(ledger().filter((one) => one.name === name));
  /** The reads of results have records too. */
  const withoutReads = (rows: api.ListRequestsReply['rows']) => rows.filter(({ kind }) => kind !== 'status');

  it('baton requests has every error', async () => {
    expect(
      await differences(
        async (name) =>
          errorsIn(withoutReads(await cluster.json('requests', name, '--failed', '-n', '1000'))),
        errorsOf,
      ),
    ).toEqual([]);
  });

  it('the API of the dashboard has the totals, the charts and every error', async () => {
    expect(
      await differences(
        async (name) =>
          sumOf([
            (await dashboardApi<api.ListMetricsReply>(`metrics?function=${name}`)).rows[0]?.metrics?.total,
          ]),
        countsOf,
      ),
    ).toEqual([]);
    expect(
      await differences(
        async (name) =>
          sumOf(
            (await dashboardApi<api.GetMetricsHistoryReply>(`functions/${name}/history?rangeMs=3600000`))
              .rows,
          ),
        countsOf,
      ),
    ).toEqual([]);
    expect(
      await differences(
        async (name) =>
          errorsIn(
            withoutReads(
              (await dashboardApi<api.ListRequestsReply>(`requests?function=${name}&failed=true&limit=1000`))
                .rows,
            ),
          ),
        errorsOf,
      ),
    ).toEqual([]);
  });

  it('the panels of Grafana have every request, cold start and refusal of a rate limit', async () => {
    expect(await differences(classesInPrometheus, classesInLedger)).toEqual([]);
    expect(
      await differences(
        (name) => panelCount('Cold starts', name),
        (name) => countsOf(name).coldStarts,
      ),
    ).toEqual([]);
    expect(
      await differences(
        (name) => panelCount('Requests by status', name, '', 2),
        (name) => countsOf(name).rateLimited,
      ),
    ).toEqual([]);
  });

  it('the panels have the error rate, and a latency above 30 s', async () => {
    const { errors, requests } = countsOf('shop');
    expect((await panel('Error rate', 'shop'))[0].get('1')).toBeCloseTo(errors / requests, 2);
    const p99Seconds = (await panel('Latency', 'slow'))[0].get('1');
    expect(p99Seconds).toBeGreaterThan(SLOW_MS / 1_000);
    expect(p99Seconds).toBeLessThanOrEqual(60);
  });

  it('the panels have the first requests after a restart of the data planes', async () => {
    cluster.kill(...cluster.view.dataPlanes.map(({ pid }) => pid));
    await cluster.start(...cluster.view.dataPlanes.map(({ id }) => id));
    await prometheus.untilScraped();
    // With as many requests as before, a missed zero would look like no restart at all.
    for (let n = 0; n < 80; n++) await call('shop', `status=${anyStatus()}`);
    expect(await differences(classesInPrometheus, classesInLedger)).toEqual([]);
  });
});
