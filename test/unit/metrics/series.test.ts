/** The revisions for which a data plane exports series, and when. */
import { expect, it } from 'vitest';
import { systemClock } from '../../../src/os/clock.ts';
import { RequestMeter } from '../../../src/core/metrics/request-meter.ts';
import type { RoutedFunction } from '../../../src/core/model/function.ts';
import { FunctionSeries, type SeriesSources } from '../../../src/data-plane/monitoring/function-series.ts';
import { DataPlaneMetrics } from '../../../src/data-plane/monitoring/metrics.ts';
import { revisionId } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';

class Plane {
  readonly meter = new RequestMeter();
  nowMs = 0;
  readonly #functions = new Map<string, RoutedFunction>();
  readonly #revisions = new Map<number, { name: string; revision: { number: number } }>();
  readonly #series = new FunctionSeries({
    meter: this.meter,
    dispatcher: { presentLoads: () => [] },
    specs: {
      functions: () => this.#functions.values(),
      find: (name: string) => this.#functions.get(name),
      revision: (id: number) => this.#revisions.get(id),
    },
    isPublic: false,
  } as unknown as SeriesSources);

  constructor(functions: number) {
    for (let i = 0; i < functions; i++) this.deploy(`f${i}`);
  }

  deploy(name: string): void {
    const id = this.#revisions.size + 1;
    const earlier = this.#functions.get(name)?.revisions ?? [];
    const revision = { id, number: earlier.length + 1 };
    const routing = { routes: [{ revision: id }], tags: [], revisions: [...earlier, revision] };
    this.#revisions.set(id, { name, revision });
    this.#functions.set(name, { name, specIndex: id, ...routing } as unknown as RoutedFunction);
  }

  call(name: string, status: number, ms = 1): void {
    this.meter.ended(revisionId(this.#functions.get(name)?.routes[0]?.revision ?? 0), status, ms, this.nowMs);
  }

  /** @returns by series, without their common prefix */
  async scrape(): Promise<Map<string, number>> {
    const clock = Object.create(systemClock, { now: { value: () => this.nowMs } }) as typeof systemClock;
    const lines = (await this.#series.text(clock)).matchAll(/^baton_function_(\S+) (\S+)$/gm);
    return new Map(Array.from(lines, ([, series = '', value]) => [series, Number(value)]));
  }
}

const requests = (name: string, status: string, revision = 1): string =>
  `requests_total{function="${name}",revision="${revision}",status="${status}"}`;

it('every counter exists before the first request, and keeps its value through a pause', async () => {
  const plane = new Plane(1);
  const before = await plane.scrape();
  for (const status of [101, 200, 302, 404, 500]) plane.call('f0', status, 3_000_000);
  const after = await plane.scrape();
  const counters = [...after].filter(([series]) => !/^(in_flight|queued)/.test(series));
  expect(counters.map(([series]) => [series, 0])).toEqual([...before]);
  expect(after.get('request_seconds_bucket{function="f0",revision="1",le="3600"}')).toBe(5);
  plane.nowMs += 100 * limits.seriesIdleMs;
  expect([...(await plane.scrape())]).toEqual(counters);
});

it('a replaced revision loses its series once it is idle', async () => {
  const plane = new Plane(1);
  plane.call('f0', 200);
  plane.deploy('f0');
  expect((await plane.scrape()).get(requests('f0', '2xx'))).toBe(1);
  plane.nowMs += 2 * limits.seriesIdleMs;
  const series = await plane.scrape();
  expect([1, 2].map((revision) => series.get(requests('f0', '2xx', revision)))).toEqual([undefined, 0]);
});

it('of 5,000 functions, the 50 busy ones and a new one have all series, and the others their errors', async () => {
  const plane = new Plane(5_000);
  await plane.scrape();
  const busy = Array.from({ length: 50 }, (_, i) => `f${100 * i}`);
  for (const name of busy) plane.call(name, 200);
  plane.deploy('new');
  const series = await plane.scrape();
  expect(busy.filter((name) => series.get(requests(name, '2xx')) !== 1)).toEqual([]);
  expect(series.get(requests('new', '2xx'))).toBe(0);
  expect([...series.keys()].filter((one) => /"f\d+".*5xx/.test(one))).toHaveLength(5_000);
  const ofProcess = new DataPlaneMetrics().render({} as never).split('\n').length;
  expect(series.size + ofProcess).toBeLessThan(19_800);
});

it('a revision that loses its series to busier ones keeps its count of errors', async () => {
  const plane = new Plane(1 + limits.revisionSeries);
  plane.call('f0', 500);
  plane.nowMs += 2 * limits.seriesIdleMs;
  for (let i = 1; i <= limits.revisionSeries; i++) plane.call(`f${i}`, 200);
  const ofIdle = [...(await plane.scrape())].filter(([series]) => series.includes('"f0"'));
  expect(ofIdle).toEqual([[requests('f0', '5xx'), 1]]);
});
