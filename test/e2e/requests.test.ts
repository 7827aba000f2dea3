/** Finding out what happened to a request in a real cluster: its record, its log lines and its trace. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import { createServer as createTcpServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { WebSocket } from 'ws';
import type { Event, GetLogsReply, ListRequestsReply, RequestRecord } from '../../src/api/client/client.ts';
import { OtlpReceiver } from '../fixtures/otlp-receiver.ts';
import { http, ownerHeaders, TestCluster, until, type Answer } from './harness.ts';

const SOURCE = `
import { connect } from 'node:net';
const waiting = [];
let connection;
const pause = (ms) => new Promise((go) => setTimeout(go, ms));
if (process.env.SLOW) { console.log('loading the model'); await pause(1000); }
const meeting = [];
export default async (request, env, ctx) => {
  const { pathname, searchParams } = new URL(request.url);
  switch (pathname) {
    case '/throw': throw new Error('the basket is empty');
    case '/crash': setTimeout(() => { throw new Error('the pool is closed'); }); return pause(60000);
    case '/hang': return pause(60000);
    case '/fetch': console.log('fetching'); return fetch(searchParams.get('url').replace('BATON', env.BATON_URL));
    case '/redirect': return Response.redirect(searchParams.get('to'));
    case '/meet':
      console.log('before ' + ctx.callId);
      await new Promise((go) => { if (meeting.push(go) === 4) meeting.splice(0).forEach((each) => each()); });
      console.error('after ' + ctx.callId + '\\nsecond line of ' + ctx.callId);
      return 'met';
    case '/shared':
      connection ??= connect(searchParams.get('port'), '127.0.0.1').on('data', () => waiting.shift()());
      connection.write('?');
      await new Promise((go) => waiting.push(() => go(console.log('callback of ' + ctx.callId.toUpperCase()))));
      console.log('resumed ' + ctx.callId.toUpperCase());
      return pause(searchParams.has('stay') ? 60000 : 0);
    case '/socket': {
      const { socket, response } = ctx.upgradeWebSocket(request);
      socket.addEventListener('message', ({ data }) => console.log('received ' + data));
      return response;
    }
    default: console.log('in ' + env.BATON_FUNCTION); return request.headers.get('traceparent') ?? '';
  }
};`;

const cluster = new TestCluster();
const collector = new OtlpReceiver();
const api = (): string => cluster.view.replicas[0]?.http ?? '';

function call(
  path: string,
  callId: string,
  headers: Record<string, string> = {},
  plane = 0,
): Promise<Answer> {
  return http(`${cluster.view.dataPlanes[plane]?.url}${path}`, {
    headers: { 'x-call-id': callId, ...headers },
  });
}

/** Prints once the output has the text, since workers and data planes report independently. */
function printed(text: string, ...args: string[]): Promise<string> {
  return until(`${text} in baton ${args.join(' ')}`, async () => {
    const { stdout } = await cluster.run(...args);
    return stdout.includes(text) && stdout;
  });
}

function recordsOf(callId: string, count = 1): Promise<readonly RequestRecord[]> {
  return until(`the records of ${callId}`, async () => {
    const { rows = [] } = JSON.parse(
      (await http(`${api()}/v1/requests?callId=${callId}`)).body,
    ) as Partial<ListRequestsReply>;
    return rows.length >= count && rows;
  });
}

function linesOf(callId: string, count: number): Promise<string[]> {
  return until(`the lines of ${callId}`, async () => {
    const { rows = [] } = JSON.parse(
      (await http(`${api()}/v1/logs?callId=${callId}`)).body,
    ) as Partial<GetLogsReply>;
    const own = rows.filter(({ stream }) => stream !== 'baton');
    return own.length >= count && own.map(({ text }) => text);
  });
}

/** Reads the stream as a browser does, until a reply has the text. */
async function follow(path: string, text: string, act: () => Promise<unknown>): Promise<string> {
  const { body, status } = await fetch(`${api()}${path}`, { headers: ownerHeaders(`${api()}/`) });
  expect(status).toBe(200);
  // Before any wait: fetch cancels a body without a reader when its response is garbage-collected.
  const input = Readable.fromWeb(body as never);
  await act();
  let last = '';
  for await (const line of createInterface({ input })) {
    last = line;
    if (!line.includes(text)) continue;
    input.on('error', () => undefined).destroy();
    return line;
  }
  throw new Error(`the stream ended without ${text}, after ${last}`);
}

beforeAll(async () => {
  vi.stubEnv('OTEL_EXPORTER_OTLP_ENDPOINT', await collector.listen());
  vi.stubEnv('OTEL_EXPORTER_OTLP_PROTOCOL', 'http/json');
  vi.stubEnv('OTEL_LOGS_EXPORTER', 'otlp');
  vi.stubEnv('OTEL_BSP_SCHEDULE_DELAY', '100');
  await cluster.up('--workers', '1', '--data-planes', '2');
  vi.unstubAllEnvs();
  const { digest: artifact, entry } = await cluster.upload(SOURCE);
  const functions = {
    shop: { max: 1 },
    fragile: {},
    hasty: { timeoutMs: 300 },
    model: { env: { SLOW: '1' } },
    limited: { concurrency: 1 },
    stuck: { concurrency: 1, timeoutMs: 300 },
    unborn: { entry: 'missing.mjs', queueTimeoutMs: 300 },
    locked: { access: 'key' },
    resident: { min: 1 },
    front: {},
    back: {},
    night: { async: { attempts: 1 } },
    cache: { max: 1 },
  };
  for (const [name, keys] of Object.entries(functions))
    await until(`the deployment of ${name}`, async () => {
      const { status } = await cluster.put(name, { artifact, entry, ...keys }, 0, '?trial=false');
      return status === 200;
    });
});
afterAll(async () => {
  await cluster.close();
  collector.close();
});

describe('the call id leads to the cause of', () => {
  it('a 500, and nothing keeps the query or a credential', async () => {
    const answer = await call('/function/shop/throw?token=hunter2', 'the-500', {
      authorization: 'Bearer hunter2',
    });
    expect(answer.status).toBe(500);
    expect(await printed('the-500', 'requests', '--call-id', 'the-500')).toMatch(
      /Status: +500 from the function/,
    );
    await printed('Error: the basket is empty', 'logs', '--call-id', 'the-500');
    const [record] = await recordsOf('the-500');
    expect(record).toMatchObject({
      function: 'shop',
      revision: 1,
      path: '/function/shop/throw',
      failed: true,
    });
    const log = await until('the log line', () => {
      const text = readFileSync(join(cluster.dir, cluster.view.dataPlanes[0]?.id ?? '', 'log'), 'utf8');
      return /the-500.*request failed/.test(text) && text;
    });
    expect(log + JSON.stringify(record)).not.toContain('hunter2');
  });

  it('a 502', async () => {
    const url = `${cluster.view.dataPlanes[0]?.url}/function/fragile/crash`;
    const { status, headers } = await http(url, { method: 'POST' });
    expect(status).toBe(502);
    await printed('502 sandbox-crashed', 'requests', '--call-id', String(headers['x-call-id']));
    await printed('Error: the pool is closed', 'logs', '--call-id', String(headers['x-call-id']));
    const [record] = await recordsOf(String(headers['x-call-id']));
    expect(record?.stages.at(-1)).toMatchObject({ name: 'function', failure: 'lost' });
  });

  it('a 504, although the function wrote nothing', async () => {
    expect((await call('/function/hasty/hang', 'the-504')).status).toBe(504);
    expect(await printed('504 function-timeout', 'requests', '--call-id', 'the-504')).toMatch(
      /^ +function .* timeout/m,
    );
    await printed('504 function-timeout: the function did not respond', 'logs', '--call-id', 'the-504');
  });

  it('a slow cold start', async () => {
    expect((await call('/function/model', 'the-cold')).status).toBe(200);
    expect(await printed('with a cold start', 'requests', '--call-id', 'the-cold')).toMatch(
      /^ +(start|queue) +\d{4,} ms/m,
    );
    expect(await printed('loading the model', 'logs', '--call-id', 'the-cold')).toContain(
      'cold start: waited',
    );
    expect(await printed('the-cold', 'requests', 'model', '--slower', '1s')).toContain('cold');
  });
});

describe('the log of a function names the end of a sandbox', () => {
  it('that has crashed', async () => {
    await http(`${cluster.view.dataPlanes[0]?.url}/function/fragile/crash`, { method: 'POST' });
    expect(await printed('baton: the sandbox', 'logs', 'fragile')).toContain('ended: exit 1');
  });

  it('that hangs', async () => {
    await call('/function/stuck/hang', 'the-hang');
    expect(await printed('baton: the sandbox', 'logs', 'stuck')).toContain(
      'is stopped, because an abandoned request',
    );
  });

  it('that did not start', async () => {
    await call('/function/unborn', 'the-start');
    const log = await printed('baton: the sandbox did not start: ', 'logs', 'unborn');
    expect(log).not.toContain('baton: the sandbox ended');
    await cluster.run('delete', 'unborn');
  });
});

describe('records', () => {
  it('say when they begin, if that is later than --since', async () => {
    const warning = async (since: string): Promise<string> =>
      (await cluster.run('requests', 'shop', '--failed', '--since', since)).stderr;
    expect(await warning('12h')).toMatch(
      /complete records begin at \d{4}-.* run baton logs shop --since \d{4}-/,
    );
    expect(await warning('1ms')).not.toContain('records begin');
  });

  it('name the sandbox once, whichever data plane owns the revision', async () => {
    for (const plane of [0, 1]) {
      await call('/function/limited', `hop-${plane}`, {}, plane).then(({ headers }) =>
        expect(Object.keys(headers)).not.toContain('x-baton-report'),
      );
      const records = await recordsOf(`hop-${plane}`);
      expect(records).toMatchObject([{ dataPlane: cluster.view.dataPlanes[plane]?.id, status: 200 }]);
      expect(records[0]?.sandbox).not.toBe('');
    }
  });

  it('include refusals, and a token with a prefix reads only those of its functions', async () => {
    await call('/function/locked', 'refused');
    await call('/function/nobody', 'refused');
    expect((await recordsOf('refused', 2)).map(({ reason }) => reason)).toEqual([
      'missing-credential',
      'unknown-function',
    ]);
    const { token } = await cluster.json<{ token: string }>(
      'token',
      'create',
      'team',
      '--role',
      'view',
      '--prefix',
      'lock',
    );
    const get = (path: string): Promise<Answer> =>
      http(`${api()}${path}`, { headers: { authorization: `Bearer ${token}` } });
    const { rows } = JSON.parse((await get('/v1/requests')).body) as ListRequestsReply;
    expect(rows.map((row) => row.function)).toEqual(['locked']);
    expect(JSON.parse((await get('/v1/logs?callId=the-500')).body)).toMatchObject({ rows: [] });
    const search = async (text: string): Promise<unknown> => {
      const { body } = await get(`/v1/logs?callId=the-500&limit=1&contains=${text}`);
      return (JSON.parse(body) as GetLogsReply).more;
    };
    expect(await search('absent'), 'a search in the lines of others').toBe(await search('e'));
    const probe = async (word: string): Promise<string> =>
      (await get(`/v1/logs?callId=${word}&limit=1`)).body;
    const { cursors, more } = JSON.parse(await probe('not-in-any-line')) as GetLogsReply;
    const ofWorker = cursors.filter(({ worker }) => worker === 'w1');
    expect(JSON.parse(await probe('the-cold')), 'a call id of others').toMatchObject({
      more,
      cursors: expect.arrayContaining(ofWorker) as unknown,
    });
    expect((await get('/v1/requests/follow?function=shop')).status).toBe(403);
  });

  it('include the handshake of a WebSocket, whose later lines keep its call id', async () => {
    const url = `${cluster.view.dataPlanes[0]?.url}/function/shop/socket`;
    const socket = new WebSocket(url, { headers: { 'x-call-id': 'socket' } });
    await once(socket, 'open');
    socket.send('ping');
    expect(await recordsOf('socket')).toMatchObject([{ status: 101, failed: false }]);
    expect(await linesOf('socket', 1)).toEqual(['received ping']);
    socket.close();
  });
});

describe('log lines', () => {
  it('keep the ids of concurrent requests apart', async () => {
    const ids = ['m1', 'm2', 'm3', 'm4'];
    await Promise.all(ids.map((id) => call('/function/shop/meet', id)));
    for (const id of ids)
      expect(await linesOf(id, 3)).toEqual([`before ${id}`, `after ${id}`, `second line of ${id}`]);
    const found = await printed('m3', 'logs', 'shop', '--grep', '^after m[23]', '--since', '1h');
    expect(found.trimEnd().split('\n')).toHaveLength(2);
    expect((await cluster.run('logs', 'shop', '--since', '2999-01-01')).stdout).toBe('');
  });

  it('from a connection that requests share have no id rather than that of the request which opened it', async (test) => {
    const echo = createTcpServer((socket) =>
      socket
        .on('error', () => undefined)
        .pipe(socket)
        .unref(),
    );
    await once(echo.listen(0, '127.0.0.1'), 'listening');
    test.onTestFinished(() => void echo.close());
    const path = `/function/cache/shared?port=${(echo.address() as AddressInfo).port}`;
    const leave = new AbortController();
    const first = { headers: { 'x-call-id': 'opener' }, signal: leave.signal };
    fetch(`${cluster.view.dataPlanes[0]?.url}${path}&stay`, first).catch(() => undefined);
    await linesOf('opener', 2);
    await call(path, 'second');
    await printed('resumed SECOND', 'logs', 'cache');
    const { rows } = JSON.parse((await http(`${api()}/v1/logs?function=cache`)).body) as GetLogsReply;
    leave.abort();
    expect(rows.map(({ text, callId }) => [text, callId])).toEqual([
      ['callback of OPENER', 'opener'],
      ['resumed OPENER', 'opener'],
      ['callback of SECOND', undefined],
      ['resumed SECOND', 'second'],
    ]);
  });

  it('stay with a dead letter after a purge, which later searches report', async () => {
    const { body } = await until('the queue', async () => {
      const answer = await call('/async-function/night/throw', 'doomed');
      return answer.status === 202 && answer;
    });
    const { id } = JSON.parse(body) as { id: string };
    await printed('failed', 'calls', 'show', id);
    await printed('the basket is empty', 'logs', 'night', '--revision', '1');
    expect(await cluster.run('logs', 'night', '--purge')).toMatchObject({ code: 0 });
    const { stdout, stderr } = await cluster.run('logs', 'night');
    expect(stdout).toBe('');
    expect(stderr).toMatch(/^worker w1 discarded \d+ lines of night from .*: they were purged\n$/);
    expect((await cluster.run('calls', 'show', id)).stdout).toContain('  Error: the basket is empty');
  });

  it('and requests can be followed over HTTP', async () => {
    const lines = follow('/v1/logs/follow?function=shop', 'live-1', () => call('/function/shop', 'live-1'));
    expect(await lines).toContain('in shop');
    const fail = (): Promise<Answer> => call('/function/shop/throw', 'live-2');
    expect(await follow('/v1/requests/follow?failed=true', 'live-2', fail)).toContain('"status":500');
  });
});

describe('the id and the trace', () => {
  const traceparent = (traceId: string): Record<string, string> => ({
    traceparent: `00-${traceId}-${'1'.repeat(16)}-01`,
  });
  const traced = (traceId: string, path: RegExp): Promise<unknown> =>
    until(`the span ${path}`, () => collector.paths(traceId).find((found) => path.test(found)));

  it('reach a second function', async () => {
    const traceId = 'a'.repeat(32);
    const { body } = await call(
      '/function/front/fetch?url=BATON/function/back',
      'chain',
      traceparent(traceId),
    );
    expect(body).toContain(traceId);
    expect(await linesOf('chain', 2)).toEqual(['fetching', 'in back']);
    const records = await recordsOf('chain', 2);
    expect(records).toMatchObject([{ traceId }, { traceId }]);
    expect(
      records
        .map(({ callId }) => callId)
        .toSorted()
        .join(),
    ).toMatch(/^chain,chain\.[0-9a-f]{12}$/);
    await traced(traceId, /^GET front > attempt > GET back > attempt$/);
    const exported = await until('the exported line', () =>
      collector.logs.find((line) => line.traceId === traceId && line.body.stringValue === 'fetching'),
    );
    expect(
      Object.fromEntries(exported.attributes.map(({ key, value }) => [key, value.stringValue])),
    ).toMatchObject({
      'faas.name': 'front',
      'faas.version': '1',
      'baton.call_id': 'chain',
    });
  });

  it('do not reach another host, not even by a redirect', async () => {
    const seen: IncomingHttpHeaders[] = [];
    const outside = createServer((request, response) => response.end(`${seen.push(request.headers)}`));
    await once(outside.listen(0, '127.0.0.1'), 'listening');
    const url = `http://127.0.0.1:${(outside.address() as AddressInfo).port}/`;
    for (const first of [url, `BATON/function/back/redirect?to=${url}`])
      await call(
        `/function/front/fetch?url=${encodeURIComponent(first)}`,
        'private',
        traceparent('b'.repeat(32)),
      );
    outside.close();
    expect(seen.map((headers) => headers['x-call-id'] ?? headers['traceparent'])).toEqual([
      undefined,
      undefined,
    ]);
  });

  it('continue in the attempts of an asynchronous call', async () => {
    const traceId = 'c'.repeat(32);
    const { body } = await until('the queue', async () => {
      const answer = await call('/async-function/back', 'submitted', traceparent(traceId));
      return answer.status === 202 && answer;
    });
    const { id } = JSON.parse(body) as { id: string };
    expect((await recordsOf(id, 2)).map(({ kind }) => kind)).toEqual(['submission', 'attempt']);
    expect(await linesOf(id, 1)).toEqual(['in back']);
    await traced(traceId, /^GET back > process back > attempt$/);
  });
});

it('events survive a change of leader, also for a stream over HTTP', async () => {
  const events = (): Promise<Event[]> => cluster.json<Event[]>('events', '--function', 'locked');
  const before = await events();
  expect(before).not.toEqual([]);
  await follow('/v1/events/follow?function=locked&limit=0', '"kind":"deleted"', async () => {
    await until('a transfer', async () => (await cluster.run('transfer-leadership')).code === 0);
    await until('the deletion', async () => (await cluster.run('delete', 'locked')).code === 0);
  });
  await expect
    .poll(async () => (await events()).slice(0, before.length), { timeout: 20_000 })
    .toEqual(before);
});

it('names a data plane that does not answer', async () => {
  const [, lost] = cluster.view.dataPlanes;
  await until(
    'the leader to know it',
    async () => (await cluster.json<object[]>('get', 'data-planes')).length === 2,
  );
  cluster.kill(lost?.pid ?? 0);
  const { stdout, stderr } = await cluster.run('requests', '--failed');
  expect(stdout).toContain('the-504');
  expect(stderr).toContain(`data plane ${lost?.id} did not answer`);
});

it('names a worker that is down, also to a leader that has never heard it', async () => {
  cluster.kill(cluster.view.workers[0]?.pid ?? 0);
  const notes = async (): Promise<string> => (await cluster.run('logs', 'shop')).stderr;
  await expect.poll(notes, { timeout: 20_000 }).toContain('worker w1 does not answer');
  await until('a transfer', async () => (await cluster.run('transfer-leadership')).code === 0);
  await expect.poll(notes, { timeout: 20_000 }).toContain('worker w1 does not answer');
});

it('logs the end of the sandboxes that the killed worker had, once it is back', async () => {
  await cluster.start('w1');
  expect(await printed('baton: the sandbox', 'logs', 'resident')).toContain('ended: its worker was killed');
});
