/** Counts of requests in a data plane and in the leader. */
import { describe, expect, it } from 'vitest';
import { systemClock } from '../../../src/os/clock.ts';
import { functionSeries } from '../../../src/control-plane/monitoring/function-series.ts';
import { RequestHistory } from '../../../src/core/metrics/request-history.ts';
import { RequestMeter } from '../../../src/core/metrics/request-meter.ts';
import { functionName, revisionId } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import { SLICE_ROWS } from '../../../src/lib/slices.ts';

const ONE = revisionId(1);
const ids = (count: number) => Array.from({ length: count }, (_, i) => revisionId(i + 1));

describe('a data plane', () => {
  it('notices an idle revision behind an older one that is in use', () => {
    const meter = new RequestMeter();
    meter.refresh(ids(2), 0);
    meter.refresh([ONE], limits.seriesIdleMs);
    expect([...meter.totals.recent.keys()]).toEqual([ONE]);
  });

  it('sums the revisions beyond the limit, and still reports each to the leader', () => {
    const meter = new RequestMeter();
    for (const id of ids(limits.revisionSeries + 30)) meter.ended(id, 500, 1, 0);
    const { recent, shared } = meter.totals;
    expect([recent.size, shared.byClass[4]]).toEqual([limits.revisionSeries, 30]);
    const reports = [meter.take(0), meter.take(0), meter.take(0)].map(({ length }) => length);
    expect(reports).toEqual([
      limits.reportedRevisions,
      limits.revisionSeries + 30 - limits.reportedRevisions,
      0,
    ]);
  });

  it('gives the series of idle revisions to others, and keeps those with a request in flight', () => {
    const meter = new RequestMeter();
    const late = revisionId(9_999);
    for (const id of [...ids(limits.revisionSeries), late]) meter.ended(id, 500, 1, 0);
    meter.refresh([ONE], limits.seriesIdleMs);
    meter.ended(late, 200, 1, limits.seriesIdleMs);
    const { recent, idle } = meter.totals;
    expect([[...recent.keys()], idle.size]).toEqual([[ONE, late], limits.revisionSeries - 2]);
    expect(meter.totals.errorsOf(revisionId(2))).toBe(1);
  });

  it('reports errors and rate limits apart from the results of a revision, and other refusals not at all', () => {
    const meter = new RequestMeter();
    meter.refused(ONE, 401, 1, 0);
    expect(meter.take(0)).toEqual([]);
    for (const status of [429, 429, 503]) meter.refused(ONE, status, 1, 0);
    expect([...(meter.totals.recent.get(ONE)?.byClass ?? [])]).toEqual([0, 0, 0, 3, 1]);
    expect(meter.take(0)).toMatchObject([
      { requests: 0, errors: 0, refusals: { errors: 1, rateLimited: 2 } },
    ]);
  });
});

describe('the leader', () => {
  /** 100 requests a second, of which two fail and take 400 ms. */
  function historyOf(seconds: number): RequestHistory {
    const [meter, history] = [new RequestMeter(), new RequestHistory()];
    for (let nowMs = 0; nowMs < seconds * 1_000; nowMs += 1_000) {
      for (let i = 0; i < 100; i++) meter.ended(ONE, i < 2 ? 502 : 200, i < 2 ? 400 : 10, nowMs);
      for (const counts of meter.take(nowMs)) history.add(counts, nowMs);
    }
    return history;
  }

  it.each([3, 42, 400])('has the rate and the percentiles after %i s', (seconds) => {
    const history = historyOf(seconds);
    const { requests, errors, p50Ms, p99Ms } = RequestHistory.window([history], seconds * 1_000);
    expect([history.recent(seconds * 1_000).rate, errors / requests]).toEqual([100, 0.02]);
    expect(Math.max(Math.abs(p50Ms / 10 - 1), Math.abs(p99Ms / 400 - 1))).toBeLessThan(0.1);
  });

  it('has a history with zeroes for the time without requests', () => {
    const series = RequestHistory.series([historyOf(400)], 410_000);
    expect(series?.requests).toEqual([...Array.from({ length: limits.metricsSlots - 2 }, () => 500), 0, 0]);
    expect(series?.p99Ms[0]).toBeGreaterThan(360);
  });

  it('caps its series too, and reads one slice of the revisions in a turn', async () => {
    const count = limits.revisionSeries + 2_000;
    let read = 0;
    function* usage() {
      while (read < count)
        yield { name: functionName('f'), number: ++read, ready: 2, starting: 0, memoryMiB: read };
    }
    const text = functionSeries(systemClock, usage(), '');
    expect(read).toBe(SLICE_ROWS);
    const lines = (await text).split('\n');
    expect(lines.filter((line) => line.includes('state="ready"'))).toHaveLength(limits.revisionSeries + 1);
    expect(lines).toContain('baton_function_sandboxes{function="f",revision="2001",state="ready"} 2');
    expect(lines).toContain('baton_function_sandboxes{function="(other)",revision="",state="ready"} 4000');
  });
});
