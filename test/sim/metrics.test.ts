/** Requests through two data planes, as the API and the data planes' `/metrics` report them. */
import { expect, it } from 'vitest';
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
    await cluster.deploy('shaky', { initial: 0, concurrency: 1 });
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
    expect(text).not.toContain('asleep');
    const leader = cluster.world.leader()?.controlPlane;
    expect(leader?.functionSeries('')).toContain('{function="busy",revision="1",state="ready"} 1');
    expect(leader?.functionSeries('sh')).not.toContain('busy');

    // These data planes have no admin listener, so callers read their metrics.
    await cluster.deploy('busy', { initial: 0, access: 'internal' });
    expect(await scrape()).not.toContain('busy');

    await cluster.sleep(320_000);
    expect(await scrape()).not.toContain('function="');
    expect((await list({ function: 'shaky' })).rows[0]).toMatchObject({
      state: 'idle',
      metrics: { rate: 0, recent: { requests: 0 }, total: { requests: 8, errors: 2 } },
    });
  });
});
