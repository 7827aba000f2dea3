/** Asynchronous calls in a real cluster with JetStream, and in `baton dev`. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Folder } from '../unit/cli/folder.ts';
import { DevProcess } from './dev-process.ts';
import { http, until, type Answer } from './harness.ts';
import { sharedCluster } from './shared.ts';
import { MIB } from '../../src/lib/quantities.ts';

const JOB = `export default async (request, env, ctx) => {
  const { pathname } = new URL(request.url);
  const body = await request.text();
  if (pathname === '/large') return body + body;
  if (pathname === '/flaky' && ctx.attempt <= 2) return new Response('not yet', { status: 503 });
  return Response.json({ id: ctx.callId, attempt: ctx.attempt, caller: ctx.caller, body }, { status: 201, headers: { 'x-job': 'done' } });
};`;
const PROJECT = `functions:
  - name: async-job
    path: ./job.js
    routes: [async.example.com]
    async: { attempts: 2, backoff: 50ms, onFailure: async-alert }
  - { name: async-alert, path: ./job.js, access: internal }
  - { name: async-keyed, path: ./job.js, access: key, concurrency: 1 }
  - { name: async-doomed, path: ./job.js }
`;

interface Row {
  readonly id: string;
  readonly state: string;
  readonly result?: { readonly body: string };
}

const cluster = sharedCluster();
const folder = new Folder();
const plane = (at: number): string => cluster.view.dataPlanes[at]?.url ?? '';
const post = (path: string, body: string, headers: Record<string, string> = {}): Promise<Answer> =>
  http(plane(0) + path, { method: 'POST', body, headers });
/** At the other data plane. */
const located = ({ headers }: Answer, rest: string, sent: Record<string, string> = {}): Promise<Answer> =>
  http(`${plane(1)}${String(headers['location'])}${rest}`, { headers: sent, timeoutMs: 60_000 });

async function run(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await cluster.run(...args);
  expect(code, stderr).toBe(0);
  return stdout;
}

beforeAll(async () => {
  folder.write({ 'job.js': JOB, 'baton.yaml': PROJECT });
  await run('deploy', folder.at('baton.yaml'));
});
afterAll(() => folder.remove());

it('accepts a call on a routed host, and replays its result there', async () => {
  const host = { host: 'async.example.com' };
  const headers = { ...host, 'x-baton-async': '1', 'idempotency-key': 'order-7' };
  const accepted = await post('/', 'seven', headers);
  expect(accepted.status, accepted.body).toBe(202);
  const { id } = JSON.parse(accepted.body) as Row;
  const result = await located(accepted, '/result?wait=50s', host);
  expect([result.status, result.headers['x-job']]).toEqual([201, 'done']);
  expect(JSON.parse(result.body)).toMatchObject({ id, body: 'seven' });
  expect((await located(accepted, '/result', { host: 'async-doomed.baton.localhost' })).status).toBe(404);
  expect((await post('/', 'seven', headers)).body).toBe(accepted.body);
  expect((await post('/', 'eight', headers)).status).toBe(422);
});

it('takes a body of 1 MiB, gives an error for a larger result, and refuses a larger body', async () => {
  const accepted = await post('/async-function/async-job/large', 'x'.repeat(MIB));
  const result = await located(accepted, '/result?wait=50s');
  expect([result.status, result.headers['x-baton-error']]).toEqual([410, 'result-not-kept']);
  const { id } = JSON.parse(accepted.body) as Row;
  const call = JSON.parse(await run('calls', 'show', id, '--json')) as object;
  expect(call).toMatchObject({
    state: 'succeeded',
    attempts: 1,
    resultError: expect.stringContaining('too large to keep') as string,
  });
  expect(call).not.toHaveProperty('result');
  expect(await run('calls', 'show', id)).toContain('error: the result was too large to keep');
  for (const headers of [{}, { 'transfer-encoding': 'chunked' }] as Record<string, string>[])
    expect((await post('/async-function/async-job', 'x'.repeat(MIB + 1), headers)).status).toBe(413);
});

it("applies the function's access rules to the submit and to the Location", async () => {
  const key = { 'x-api-key': (await run('key', 'create', 'async-keyed', 'billing')).trim() };
  expect((await post('/async-function/async-keyed', '')).status).toBe(401);
  const accepted = await until('the key', async () => {
    const answer = await post('/async-function/async-keyed', '', key);
    return answer.status === 202 && answer;
  });
  expect((await located(accepted, '')).status).toBe(401);
  const result = await located(accepted, '/result?wait=50s', key);
  expect(JSON.parse(result.body)).toMatchObject({ caller: { kind: 'key', name: 'billing' } });
});

it('keeps a dead letter, calls onFailure with it, and runs it again on request', async () => {
  const accepted = await post('/async-function/async-job/flaky', '');
  const { id } = JSON.parse(accepted.body) as Row;
  expect(JSON.parse((await located(accepted, '?wait=50s')).body)).toMatchObject({
    state: 'failed',
    attempts: 2,
  });
  expect(await run('calls', 'async-job', '--failed')).toMatch(
    new RegExp(`^${id} +async-job +failed +2 `, 'm'),
  );
  const alert = await until('onFailure', async () =>
    (await cluster.json<Row[]>('calls', 'async-alert')).find(({ state }) => state === 'succeeded'),
  );
  const { result } = await cluster.json<Row>('calls', 'show', alert.id);
  const outcome: unknown = JSON.parse((JSON.parse(result?.body ?? '') as { body: string }).body);
  expect(outcome).toMatchObject({ id, state: 'failed', response: { status: 503, body: 'not yet' } });
  expect(await run('calls', 'retry', '--failed', 'async-job')).toBe(
    'queued 1 dead letter of async-job again\n',
  );
  expect(JSON.parse((await located(accepted, '/result?wait=50s')).body)).toMatchObject({ attempt: 3 });
});

it('shows a backlog, and cancels it with its function', async () => {
  await run('calls', 'pause', 'async-doomed');
  const id = (await run('invoke', 'async-doomed', '--async', '--delay', '1h')).trim();
  await Promise.all([1, 2].map(() => post('/async-function/async-doomed', '')));
  expect(await run('calls', 'cancel', id)).toBe(`cancelled ${id}\n`);
  await until('the backlog', async () =>
    /backlog 2 .*oldest .*paused/.test(await run('describe', 'async-doomed')),
  );
  expect(await run('delete', 'async-doomed')).toBe('deleted async-doomed, and cancelled 2 calls\n');
});

it('works in baton dev', async () => {
  const dev = new DevProcess([folder.at('job.js'), '--port', '0']);
  try {
    const [url = ''] = await dev.urls(1);
    const { headers } = await http(url, { method: 'POST', headers: { 'x-baton-async': '1' } });
    const result = await http(`${new URL(url).origin}${String(headers['location'])}/result?wait=25s`);
    expect(JSON.parse(result.body)).toMatchObject({ attempt: 1 });
  } finally {
    await dev.stop();
  }
});
