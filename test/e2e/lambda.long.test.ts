/**
 * Applications behind serverless-http and Mangum get the same requests twice: through baton, and as events in
 * API Gateway's form. For Python, AWS's runtime client delivers those. The packages come from npm and PyPI.
 */
import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { runtimeClient } from '../fixtures/originals/runtime-api.ts';
import { callerOf, project } from '../unit/packaging/served.ts';
import { TestCluster } from './harness.ts';

type Format = '2.0' | '1.0';
type Invoke = (event: object) => Promise<Result>;

interface Result {
  readonly statusCode: number;
  readonly headers?: Record<string, string>;
  readonly multiValueHeaders?: Record<string, string[]>;
  readonly cookies?: string[];
  readonly body: string;
  readonly isBase64Encoded: boolean;
}

const EXPRESS = `const express = require('express');
const app = express().use(express.raw({ type: '*/*' }));
app.use((request, response) => {
  response.cookie('a', '1', { expires: new Date(0) }).cookie('b', '2').append('x-out', ['1', '2']);
  if (request.path === '/binary') return response.type('image/png').send(request.body);
  const { method, path, query, headers } = request;
  response.status(path === '/private' ? 401 : 200);
  response.json({ method, path, query, many: headers['x-many'], cookie: headers.cookie, body: String(request.body) });
});
exports.handler = require('serverless-http')(app, { binary: ['image/png'] });`;

const STARLETTE = `from mangum import Mangum
from starlette.requests import Request
from starlette.responses import JSONResponse, Response

async def echo(scope, receive, send):
    request = Request(scope, receive)
    body, path = await request.body(), scope["path"]
    if path == "/binary":
        response = Response(body, media_type="image/png")
    else:
        seen = [request.method, path, request.query_params.multi_items(), request.headers.getlist("x-many")]
        response = JSONResponse([*seen, request.cookies, body.decode()], 401 if path == "/private" else 200)
    response.set_cookie("a", "1", expires="Thu, 01 Jan 1970 00:00:00 GMT")
    response.set_cookie("b", "2")
    for value in "12":
        response.headers.append("x-out", value)
    await response(scope, receive, send)

handler = Mangum(echo, lifespan="off")
`;

const BYTES = Buffer.from(Array.from({ length: 70_000 }, (_, at) => at % 256));
const REQUESTS = [
  { method: 'GET', path: '/private', type: 'text/plain', body: Buffer.alloc(0) },
  { method: 'POST', path: '/caf%C3%A9', type: 'application/json', body: Buffer.from('{"name":"Zoë"}') },
  { method: 'PUT', path: '/binary', type: 'image/png', body: BYTES },
];
const QUERY = 'q=1&q=a%20b';

const cluster = new TestCluster();
const run = promisify(execFile);

beforeAll(() => cluster.up('--replicas', '1', '--workers', '1', '--data-planes', '1'));
afterAll(() => cluster.close());

/** https://docs.aws.amazon.com/apigateway/latest/developerguide/http-api-develop-integrations-lambda.html */
function eventOf(format: Format, { method, path, type, body }: (typeof REQUESTS)[number]): object {
  const isBase64Encoded = type === 'image/png';
  const content = {
    isBase64Encoded,
    ...(body.length > 0 && { body: body.toString(isBase64Encoded ? 'base64' : 'utf8') }),
  };
  const common = { host: 'api.example', 'content-type': type };
  if (format === '2.0')
    return {
      ...{
        version: '2.0',
        routeKey: '$default',
        rawPath: path,
        rawQueryString: QUERY,
        cookies: ['one=1', 'two=2'],
      },
      ...{ headers: { ...common, 'x-many': 'a,b' }, queryStringParameters: { q: '1,a b' }, ...content },
      requestContext: { http: { method, path, sourceIp: '192.0.2.1' }, requestId: 'id', stage: '$default' },
    };
  const headers = { ...common, cookie: 'one=1; two=2', 'x-many': 'b' };
  const single = Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, [value]]));
  return {
    ...{
      resource: '/{proxy+}',
      path,
      httpMethod: method,
      headers,
      multiValueHeaders: { ...single, 'x-many': ['a', 'b'] },
    },
    ...{
      queryStringParameters: { q: 'a b' },
      multiValueQueryStringParameters: { q: ['1', 'a b'] },
      body: null,
      ...content,
    },
    requestContext: { identity: { sourceIp: '192.0.2.1' }, requestId: 'id', stage: 'test' },
  };
}

async function assertSameResults(name: string, directory: string, reference: Invoke): Promise<void> {
  for (const format of ['2.0', '1.0'] as const) {
    await cluster.json('deploy', directory, '--name', name, '--set', `lambda.event=${format}`);
    const call = callerOf(`${cluster.view.dataPlanes[0]?.url}/function/${name}`);
    for (const request of REQUESTS) {
      const { method, path, type, body } = request;
      const headers = { 'content-type': type, cookie: 'one=1; two=2', 'x-many': ['a', 'b'] };
      const reply = await call(`${path}?${QUERY}`, { method, headers, body });
      const result = await reference(eventOf(format, request));
      // API Gateway merges both maps, without equal values.
      const sent = (field: string): unknown[] => [
        ...new Set([result.multiValueHeaders?.[field] ?? [], result.headers?.[field] ?? []].flat()),
      ];
      expect(reply.status, `${format} ${path}: ${reply.text.slice(0, 200)}`).toBe(
        path === '/private' ? 401 : 200,
      );
      expect(reply.status).toBe(result.statusCode);
      expect(reply.bytes.toString('latin1')).toBe(
        Buffer.from(result.body, result.isBase64Encoded ? 'base64' : 'utf8').toString('latin1'),
      );
      expect(reply.bytes.equals(BYTES)).toBe(path === '/binary');
      expect(reply.headers['set-cookie']).toHaveLength(2);
      expect(reply.headers['set-cookie']).toEqual(result.cookies ?? sent('set-cookie'));
      for (const field of ['x-out', 'content-type'])
        expect([reply.headers[field]].flat()).toEqual(sent(field));
    }
  }
}

it(
  'Express behind serverless-http responds as it does to API Gateway’s events',
  { timeout: 300_000 },
  async () => {
    const dependencies = { express: '^5', 'serverless-http': '^4' };
    const directory = project({ 'index.js': EXPRESS, 'package.json': JSON.stringify({ dependencies }) });
    await run('npm', ['install', '--no-audit', '--no-fund'], { cwd: directory });
    const { handler } = createRequire(import.meta.url)(join(directory, 'index.js')) as {
      handler: (event: object, context: object) => Promise<Result>;
    };
    await assertSameResults('node', directory, (event) => handler(event, {}));
  },
);

it(
  'Starlette behind Mangum responds as it does under AWS’s runtime client',
  { timeout: 300_000 },
  async () => {
    const directory = project({ 'lambda_function.py': STARLETTE });
    const python = join(directory, '.venv/bin/python');
    await run('python3', ['-m', 'venv', '--without-pip', '.venv'], { cwd: directory });
    await run('python3', [
      '-m',
      'pip',
      '--python',
      python,
      'install',
      '--no-compile',
      'mangum',
      'starlette',
      'awslambdaric',
    ]);
    const invoke = await runtimeClient([python, '-m', 'awslambdaric', 'lambda_function.handler'], directory);
    await assertSameResults('python', directory, async (event) => JSON.parse(await invoke(event)) as Result);
  },
);
