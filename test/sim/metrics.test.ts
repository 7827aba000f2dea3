/** Requests through two data planes, as the API and the data planes' `/metrics` report them. */
import { expect, it } from 'vitest';
import { assert } from '../../src/lib/assert.ts';
import type { ListMetricsRequest } from '../../src/wire/gen/baton/api/v1/api.ts';
import { CallCluster } from './calls/cluster.ts';

const ALL: ListMetricsRequest = { function: '', search: '', order: '', history: false };

it('counts each request once, ranks failing functions first, and forgets idle ones', async () => {
  const cluster = new CallCluster(1, { replicas: 1, lyingDisks: false });
  const list = (request: Partial<ListMetricsRequest> = {}) =>
    cluster.api('listMetrics', { ...ALL, ...request });
  const scrape = async (): Promise<string> => {
    const answers = await Promise.all(cluster.world.planes.map((via) => cluster.send('/metrics', { via })));
    return answers.map(({ text }) => text).join('');
  };
  const sumOf = (text: string, series: string): number =>
    text
      .split('\n')
      .filter((line) => line.startsWith(series))
      .reduce((sum, line) => sum + Number(line.split(' ')[1]), 0);

  await cluster.run(async () => {
    for (const name of ['asleep', 'busy', 'dormant']) await cluster.deploy(name, { initial: 0 });
    // One data plane forwards its requests to the other.
    await cluster.deploy('shaky', { initial: 0, concurrency: 1, scaleToZeroGraceMs: 30_000 });
    for (let i = 0; i < 20; i++) await cluster.send('/function/busy');
    for (const status of [200, 200, 200, 200, 200, 404, 500, 503])
      await cluster.send('/function/shaky', { plan: [{ status }] });
    await cluster.submit('dormant', { headers: { 'x-baton-delay': '1h' } });
    await cluster.sleep(6_000);

    const { rows, summary } = await list({ history: true });
    expect(rows.map(({ name, state, backlog }) => [name, state, backlog])).toEqual([
      ['shaky', 'failing', 0],
      ['busy', 'active', 0],
      ['dormant', 'active', 1],
      ['asleep', 'idle', 0],
    ]);
    expect(summary).toMatchObject({ functions: 4, failing: 1, active: 2, idle: 1, requests: 28, errors: 2 });
    const { recent, ready, history } = rows[0]?.metrics ?? {};
    expect({ ready, ...recent }).toMatchObject({ ready: 1, requests: 8, errorRate: 0.25, coldStarts: 1 });
    expect(history?.errors.reduce((sum, count) => sum + count)).toBe(2);

    for (const order of ['state', 'name']) {
      const names = [];
      for (let pageToken: string | undefined = ''; pageToken !== undefined;) {
        const page = await list({ order, pageSize: 1, pageToken });
        names.push(...page.rows.map(({ name }) => name));
        pageToken = page.nextPageToken;
      }
      const ranked = rows.map(({ name }) => name);
      expect(names).toEqual(order === 'name' ? ranked.toSorted() : ranked);
    }
    expect((await list({ search: 'us' })).rows.map(({ name }) => name)).toEqual(['busy']);
    await expect(list({ function: 'nobody' })).rejects.toMatchObject({ code: 'not-found' });
    await expect(list({ pageToken: 'x' })).rejects.toThrow('pageToken');

    const text = await scrape();
    const shaky = 'baton_function_requests_total{function="shaky",revision="1",status=';
    expect(['2xx', '4xx', '5xx'].map((status) => sumOf(text, `${shaky}"${status}"`))).toEqual([5, 1, 2]);
    expect(sumOf(text, 'baton_function_request_seconds_count{function="busy"')).toBe(20);
    expect(text).toContain('baton_function_requests_total{function="asleep",revision="1",status="2xx"} 0');
    const leader = cluster.world.leader()?.controlPlane;
    expect(await leader?.functionSeries('')).toContain('{function="busy",revision="1",state="ready"} 1');
    expect(await leader?.functionSeries('sh')).not.toContain('busy');

    // These data planes have no admin listener, so callers read their metrics.
    await cluster.deploy('busy', { initial: 0, access: 'internal' });
    expect(await scrape()).not.toContain('function="busy"');

    await cluster.sleep(320_000);
    const idle = await scrape();
    expect(['2xx', '4xx', '5xx'].map((status) => sumOf(idle, `${shaky}"${status}"`))).toEqual([5, 1, 2]);
    expect((await list({ function: 'shaky' })).rows[0]).toMatchObject({
      state: 'idle',
      metrics: { rate: 0, recent: { requests: 0 }, total: { requests: 8, errors: 2 } },
    });
  });
});

it('counts a full backlog as errors of the function, a rate limit apart, and neither for a revision', async () => {
  const cluster = new CallCluster(1, { replicas: 1, dataPlanes: 1, lyingDisks: false });
  const metricsOf = async (name: string) =>
    (await cluster.api('listMetrics', { ...ALL, function: name })).rows[0];
  const refusedOf = async (path: string, status: number): Promise<number> => {
    let refused = 0;
    for (let i = 0; i < 12; i++) {
      const answer = await cluster.send(path, { method: 'POST', headers: { 'x-baton-delay': '1h' } });
      if (answer.status === status) refused++;
      await cluster.sleep(500);
    }
    expect(refused).toBeGreaterThan(5);
    return refused;
  };
  await cluster.run(async () => {
    await cluster.deploy('mail', { async: { maxBacklog: 2 } });
    await cluster.deploy('api', { rateLimit: { requests: 1, windowMs: 60_000, per: 'function' } });
    const errors = await refusedOf('/async-function/mail', 503);
    const rateLimited = await refusedOf('/function/api', 429);
    await cluster.sleep(11_000);
    expect(await metricsOf('mail')).toMatchObject({
      state: 'failing',
      metrics: { recent: { requests: errors, errors } },
      revisions: [{ metrics: { total: { requests: 0, errors: 0 } } }],
    });
    expect((await metricsOf('api'))?.metrics?.recent).toMatchObject({ errors: 0, rateLimited });
    const { rows } = await cluster.api('getMetricsHistory', { name: 'mail', rangeMs: 0 });
    expect(rows.reduce((sum, row) => sum + (row.errors ?? 0), 0)).toBe(errors);
    expect((await cluster.api('getStatus', {})).queue?.fullFunctions).toEqual(['mail']);
  });
});

it('keeps the history over a failover, which changes no scale, and has gaps for what no data plane knows', async () => {
  const cluster = new CallCluster(2, { lyingDisks: false });
  const { world } = cluster;
  const history = async (rangeMs = 0) =>
    (await cluster.api('getMetricsHistory', { name: 'steady', rangeMs })).rows;
  const load = async (seconds: number): Promise<void> => {
    for (let i = 0; i < 4 * seconds; i++)
      await Promise.all([cluster.send('/function/steady'), cluster.sleep(250)]);
  };

  await cluster.run(async () => {
    await cluster.deploy('steady');
    await load(30);
    world.leader()?.process?.kill();
    await load(20);
    const rows = await history();
    expect(rows[0]).toEqual({ startMs: expect.any(Number), coverage: 'unknown' });
    for (const { rate = 0, coverage } of rows.slice(-8))
      expect([coverage, Math.abs(rate - 4) < 0.5]).toEqual(['complete', true]);
    expect((await history(86_400_000)).reduce((sum, { requests = 0 }) => sum + requests, 0)).toBe(200);
    const { rows: events } = await cluster.api('listEvents', {
      after: 0,
      afterTerm: 0,
      kinds: ['scaled'],
      function: '',
    });
    expect(events.filter(({ term }) => term === world.leader()?.controlPlane?.raft().term)).toEqual([]);

    for (const [at, plane] of world.planes.entries()) {
      plane.process?.kill();
      world.startPlane(plane);
      await load(15);
      // The leader's own counts fill in only for its term.
      const before = (await history()).find(({ startMs }) => startMs === rows.at(-7)?.startMs);
      expect(before?.coverage).toBe(at === 0 ? 'partial' : 'unknown');
    }
    expect((await history()).slice(-6).map(({ coverage }) => coverage)).toEqual(Array(6).fill('complete'));
  });
});

it.each(['is removed', 'stops before an election'])(
  'has gaps, not zeros, for the time of a data plane that %s',
  async (end) => {
    const cluster = new CallCluster(2, { lyingDisks: false });
    const [via] = cluster.world.planes;
    assert(via !== undefined, 'there is a data plane');
    const history = async () =>
      (await cluster.api('getMetricsHistory', { name: 'a', rangeMs: 600_000 })).rows;

    await cluster.run(async () => {
      await cluster.deploy('a');
      await cluster.send('/function/a', { via });
      await cluster.sleep(10_000);
      const served = (await history()).find(({ requests }) => requests === 1);
      expect(served?.coverage).toBe('complete');
      via.process?.kill();
      if (end === 'is removed') await cluster.api('forgetProcesses', { ids: [via.id] });
      else await cluster.api('transferLeadership', { to: '' });
      await cluster.sleep(80_000);
      const rows = await history();
      expect(rows.find(({ startMs }) => startMs === served?.startMs)?.coverage).toBe('unknown');
      expect(rows.at(-1)).toMatchObject({ coverage: 'complete', requests: 0 });
    });
  },
);
