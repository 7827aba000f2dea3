/**
 * The deferred `Request`, `Response` and `Headers` behave as Node's own. Run this file on each supported
 * version of Node.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { connect, type AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { inspect } from 'node:util';
import * as fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { keep } from '../../../src/runtime/caller-signal.ts';
import { DEFERRED, installClasses } from '../../../src/runtime/deferred/globals.ts';
import { nodeClasses } from '../../../src/runtime/node-classes.ts';
import { toRequest } from '../../../src/runtime/server/to-request.ts';
import { useClasses, type WebClasses } from '../../../src/runtime/web-classes.ts';
import { sendFailure, sendResponse } from '../../../src/runtime/web-handler.ts';
import { NAMES, program, returned, TEXTS, traceOf, VALUES, type Step, type World } from './web-operations.ts';

const nodeFetch = fetch;
installClasses({});
const NODE = nodeClasses();

async function listening(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  afterAll(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

async function echoRequest(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
  const body = await buffer(incoming);
  response.sendDate = false;
  response.end(JSON.stringify([incoming.method, incoming.rawHeaders, body.toString('latin1')]));
}

const echoServer = createServer((incoming, response) => {
  echoRequest(incoming, response).catch(() => response.destroy());
});
const echo = `http://127.0.0.1:${await listening(echoServer)}/`;
const server = createServer();
const port = await listening(server);

const sent = fc.record({
  method: fc.constantFrom('GET', 'POST', 'POST', 'DELETE'),
  host: fc.constantFrom('a.test', 'A.Test:80', '[::1]:8'),
  path: fc.constantFrom('/', '//x/../%7e?q="1"#f'),
  fields: fc.array(fc.tuple(fc.constantFrom(...NAMES), fc.constantFrom(...VALUES)), { maxLength: 4 }),
  body: fc.oneof(
    fc.constantFrom(...TEXTS).map((text) => Buffer.from(text)),
    fc.uint8Array({ min: 0x7f, maxLength: 6 }).map((bytes) => Buffer.from(bytes)),
  ),
});
type Sent = typeof sent extends fc.Arbitrary<infer T> ? T : never;

const fieldsOf = ({ host, fields, body }: Sent): [string, string][] => [
  ['Host', host],
  ...fields,
  ...(body.length > 0 ? [['Content-Length', `${body.length}`] satisfies [string, string]] : []),
  ['Connection', 'close'],
];

/** The reference is built at once, and not by the runtime. */
function nodeRequest(request: Sent, incoming: IncomingMessage): Request {
  const { method, host, path } = request;
  const hasBody = method !== 'GET' && request.body.length > 0;
  const start = (controller: ReadableStreamDefaultController): void => {
    incoming.on('data', (chunk) => controller.enqueue(chunk));
    incoming.on('end', () => controller.close());
  };
  const body = hasBody ? new ReadableStream({ start }) : null;
  return new NODE.Request(`http://${host}${path}`, {
    method,
    headers: fieldsOf(request),
    body,
    duplex: 'half',
  });
}

/** One call: operations, a response, and more operations after it was sent. */
async function exchange(
  classes: WebClasses,
  request: Sent,
  [before, result, after]: readonly [Step[], Step, Step[]],
): Promise<unknown> {
  const isNode = classes === NODE;
  useClasses(classes);
  const lines = fieldsOf(request).map(([name, value]) => `${name}: ${value}\r\n`);
  const head = Buffer.from(`${request.method} ${request.path} HTTP/1.1\r\n${lines.join('')}\r\n`, 'latin1');
  const caller = connect(port, '127.0.0.1');
  caller.write(Buffer.concat([head, request.body]));
  const [incoming, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse];
  response.sendDate = false;
  const world: World = {
    ...classes,
    fetch: isNode ? nodeFetch : fetch,
    echo,
    requests: [isNode ? nodeRequest(request, incoming) : toRequest(incoming, response)],
    responses: [new classes.Response('first')],
    headers: [new classes.Headers()],
    iterators: [[].values()],
  };
  // As for any caller's request. Its clones then read ahead, which decides whether a response is chunked.
  if (isNode) response.once('close', keep(world.requests[0] as Request));
  const early = await traceOf(before, world);
  await nextTurn();
  let failure = '';
  try {
    await sendResponse(result.run(world), response);
  } catch (error) {
    failure = String(error);
    sendFailure(error, response);
  }
  const received = await buffer(caller).then((bytes) => bytes.toString('latin1'), String);
  return { early, failure, received: partsOf(received), late: await traceOf(after, world) };
}

/** Only lines with the same name have an order. */
function partsOf(message: string): unknown {
  const end = message.indexOf('\r\n\r\n');
  const nameOf = (line: string): string => line.split(':', 1)[0] ?? '';
  const lines = message.slice(0, end).split('\r\n');
  return [lines.toSorted((a, b) => nameOf(a).localeCompare(nameOf(b))), message.slice(end)];
}

test('any sequence of operations gives the same results, errors and bytes as Node’s classes', async () => {
  await fc.assert(
    fc.property(sent, fc.tuple(program, returned, program), async (request, steps) => {
      expect(await exchange(DEFERRED, request, steps)).toEqual(await exchange(NODE, request, steps));
    }),
    {
      seed: Number(process.env['SEED'] ?? 77),
      numRuns: Number(process.env['RUNS'] ?? 400),
      plugins: [fc.timeout(10_000)],
    },
  );
});

/** Node's `Request` has a property `attribute` without a value. */
function membersOf(owner: object): unknown {
  return Object.entries(Object.getOwnPropertyDescriptors(owner))
    .filter(([key]) => key !== 'attribute' && key !== 'length')
    .map(([key, one]) => [
      key,
      Object.entries(one).map(([field, value]) => [field, value === true || typeof value]),
    ])
    .toSorted(([a], [b]) => (a as string).localeCompare(b as string));
}

test.each(['Request', 'Response', 'Headers'] as const)('%s has the members of Node’s class', (name) => {
  expect(globalThis[name].name).toBe(name);
  expect(membersOf(globalThis[name])).toEqual(membersOf(NODE[name]));
  expect(membersOf(globalThis[name].prototype)).toEqual(membersOf(NODE[name].prototype));
});

test('requests and responses are printed as Node’s', () => {
  const printed = ({ Request, Response }: WebClasses): string[] =>
    [new Request('http://a.test/'), new Response('a', { status: 404 })].map((one) => inspect(one));
  expect(printed(DEFERRED)).toEqual(printed(NODE));
});

test('a member that a library adds or replaces applies to fetched responses too', async () => {
  const added = Symbol('added');
  Object.assign(Headers.prototype, { [added]: 'present' });
  const fetched = await fetch(echo);
  expect(Object.getPrototypeOf(fetched)).toBe(Response.prototype);
  expect(Reflect.get(fetched.headers, added)).toBe('present');
});

test('a proxy of a request works as the request, as in Node 20', async () => {
  const proxy = new Proxy(new Request(echo, { method: 'POST', body: 'hi' }), {});
  expect(proxy.method).toBe('POST');
  expect(await (await fetch(proxy)).json()).toEqual(['POST', expect.anything(), 'hi']);
});

test('WebAssembly compiles a response', async () => {
  const { compileStreaming } = Reflect.get(globalThis, 'WebAssembly') as {
    compileStreaming: (source: Promise<Response>) => Promise<unknown>;
  };
  const empty = Buffer.from('\0asm\x01\0\0\0');
  const source = Promise.resolve(new Response(empty, { headers: { 'content-type': 'application/wasm' } }));
  expect(String(await compileStreaming(source))).toBe('[object WebAssembly.Module]');
});

test('Object.assign copies only the properties that a function has added', async () => {
  const old = Object.assign(new DEFERRED.Request('http://a.test/old'), { user: 'ann' });
  const { url, user } = Object.assign(new DEFERRED.Request('http://a.test/new'), old);
  const response = Object.assign(new DEFERRED.Response('masked'), new DEFERRED.Response('original'));
  expect([url, user, await response.text()]).toEqual(['http://a.test/new', 'ann', 'masked']);
});
