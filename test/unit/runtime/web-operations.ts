/**
 * Random programs over requests, responses and headers. They are data, so the same program runs with two sets
 * of classes.
 */
import { inspect } from 'node:util';
import * as fc from 'fast-check';
import type { WebClasses } from '../../../src/runtime/web-classes.ts';

/** The objects that a program has so far. The first request is the caller's. */
export interface World extends WebClasses {
  readonly fetch: typeof fetch;
  /** Of a server that responds with the request that it received. */
  readonly echo: string;
  readonly requests: Request[];
  readonly responses: Response[];
  readonly headers: Headers[];
  readonly iterators: Iterator<unknown>[];
}

/** An argument or an operation. Its label makes a counterexample readable. */
export interface Step<T = unknown> {
  readonly run: (world: World) => T;
  toString(): string;
}

// Programs pass wrong arguments on purpose.
// oxlint-disable-next-line typescript/no-explicit-any
type Any = any;

const step = <T>(label: string, run: (world: World) => T): Step<T> => ({ run, toString: () => label });
const literal = (value: unknown): Step => step(inspect(value), () => value);
const among = (...values: readonly unknown[]): fc.Arbitrary<Step> => fc.constantFrom(...values).map(literal);
const made = (...makers: readonly ((world: World) => unknown)[]): fc.Arbitrary<Step> =>
  fc.constantFrom(...makers).map((make) => step(String(make), make));

/** Mostly the first, because the deferred classes leave odd arguments to Node. */
const mostly = <T>(usual: fc.Arbitrary<T>, ...odd: readonly fc.Arbitrary<T>[]): fc.Arbitrary<T> =>
  fc.oneof({ arbitrary: usual, weight: 7 }, { arbitrary: fc.oneof(...odd), weight: 1 });

function derived(
  label: string,
  parts: readonly fc.Arbitrary<Step>[],
  run: (world: World, ...values: Any[]) => unknown,
): fc.Arbitrary<Step> {
  return fc
    .tuple(...parts)
    .map((steps) =>
      step(`${label}(${steps.join(', ')})`, (world) => run(world, ...steps.map((one) => one.run(world)))),
    );
}

const listOf = (item: fc.Arbitrary<Step>): fc.Arbitrary<Step> =>
  fc
    .array(item, { maxLength: 4 })
    .map((steps) => step(`[${steps.join(', ')}]`, (world) => steps.map((one) => one.run(world))));

const existing = (kind: 'requests' | 'responses' | 'headers' | 'iterators'): fc.Arbitrary<Step> =>
  fc.nat(3).map((at) => step(`${kind}[${at}]`, (world) => world[kind][at % world[kind].length]));

function keep<T>(list: T[], value: T): 'kept' {
  list.push(value);
  return 'kept';
}

export const NAMES: readonly string[] = ['X-A', 'x-a', 'b', '1', 'Cookie', 'Set-Cookie', 'Content-Type'];
/** These concern the framing of a message, so the caller does not send them. */
const FRAMING = ['Content-Length', 'Connection', 'Content-Encoding', 'Date'];
export const VALUES: readonly string[] = ['', 'v', 'a=1, b=2', 'ü\tß', 'application/x-www-form-urlencoded'];
export const TEXTS: readonly string[] = ['', 'a=1', '{"a":["ü€"]}', '\ufeff7', '\ufeff\ufeff7', 'x\ud800'];

const name = mostly(
  among(...NAMES),
  among(...FRAMING),
  among('', 'a b', 'ü', '__proto__', 5, null, undefined, Symbol('s')),
);
const value = mostly(
  among(...VALUES, 7),
  among(' v ', 'v\n', 'a\nb', '€', '\0', '\x7f', null, undefined, ['a', 'b']),
);
const pair = derived('pair', [name, value], (_, ...both) => both);
const request = existing('requests');
const response = existing('responses');
const message = fc.oneof(request, response);
const headers = fc.oneof(
  existing('headers'),
  derived('headersOf', [message], (_, owner) => owner.headers),
);

const headersInit = mostly(
  fc.oneof(
    among(undefined),
    headers,
    listOf(pair),
    derived('record', [listOf(pair)], (_, pairs) => Object.fromEntries(pairs)),
  ),
  among(null, 'text', [['a']], ['ab']),
  derived('map', [listOf(pair)], (_, pairs) => new Map(pairs)),
  derived('spread', [headers], (_, all) => ({ ...all, a: 'b' })),
  made(({ Headers }) =>
    Object.assign(new Headers({ a: 'b' }), { [Symbol.iterator]: () => [pairOf()].values() }),
  ),
);

const pairOf = (): string[] => ['own', 'iterator'];

const body = mostly(
  fc.oneof(
    among(null, undefined, ...TEXTS),
    made(() => Buffer.from('..bytes').subarray(2)),
  ),
  among(5, {}),
  made(
    () => new Uint8Array(),
    () => new Uint16Array([65, 66]),
    () => new Blob(['blob'], { type: 'a/b' }),
    () => new URLSearchParams('a=1'),
    () => ReadableStream.from([Buffer.from('stream')]),
  ),
  derived('bodyOf', [message], (_, owner) => owner.body),
);

const status = mostly(among(undefined, 200, 201, 204, 304, 404, 599), among(199, 600, 200.5, '201', null));
const statusText = mostly(among(undefined, '', 'Fine'), among('ü', 'a\nb', 5, null));
const responseInit = mostly(
  fc.oneof(
    among(undefined),
    response,
    derived('init', [status, statusText, headersInit], (_, ...[code, text, fields]) =>
      Object.freeze({ status: code, statusText: text, headers: fields }),
    ),
  ),
  among(null, 'text'),
  derived('spread', [response], (_, all) => ({ ...all })),
);
const requestInit = fc.oneof(
  among(undefined, {}, null),
  request,
  derived(
    'init',
    [among('POST', 'put', undefined), headersInit, body],
    (_, ...[method, fields, content]) => ({
      method,
      headers: fields,
      body: content,
      duplex: 'half',
    }),
  ),
);
const input = fc.oneof(request, among('http://a.test/b?c#d', 'no url'));

const headerOperations = [
  derived('new Headers', [headersInit], (world, init) => keep(world.headers, new world.Headers(init))),
  derived('call', [headers, among('append', 'set'), name, value], (_, all, key, ...given) =>
    all[key](...given),
  ),
  derived('call', [headers, among('get', 'has', 'delete', 'set'), name], (_, all, key, one) => all[key](one)),
  derived('call', [headers, among('getSetCookie', 'get', 'forEach')], (_, all, key) => all[key]()),
  derived('list', [headers], (_, all) => [...all]),
  derived('forEach', [headers], (_, all: Headers) => {
    const seen: unknown[] = [];
    all.forEach((text, key, self) => seen.push([text, key, self === all, all.delete(key)]));
    return seen;
  }),
  derived('iterate', [headers, among('keys', 'values', 'entries')], (world, all, key) =>
    keep(world.iterators, all[key]()),
  ),
  derived('next', [existing('iterators')], (_, iterator) => [String(iterator), iterator.next()]),
];

const GETTERS = 'method url type status statusText ok redirected bodyUsed mode duplex'.split(' ');

const messageOperations = [
  derived('new Response', [body, responseInit], (world, content, init) => {
    const created = new world.Response(content, init);
    if (content instanceof Uint8Array) content.fill(0);
    return keep(world.responses, created);
  }),
  derived('json', [among({ a: 'ü' }, null, '\ud800', undefined, 1n), responseInit], (world, data, init) =>
    keep(world.responses, world.Response.json(data, init)),
  ),
  derived('redirect', [among('http://a.test/', '/')], (world, url) =>
    keep(world.responses, world.Response.redirect(url, 307)),
  ),
  derived('subclass', [body, responseInit, among(true, false)], (world, content, init, hasOwnBody) => {
    class Own extends world.Response {}
    if (hasOwnBody) Object.defineProperty(Own.prototype, 'body', { value: new Blob(['own']).stream() });
    return keep(world.responses, new Own(content, init));
  }),
  derived('new Request', [input, requestInit], (world, from, init) =>
    keep(world.requests, new world.Request(from, init)),
  ),
  derived('clone', [request], (world, one) => keep(world.requests, one.clone())),
  derived('clone', [response], (world, one) => keep(world.responses, one.clone())),
  derived('getters', [message], (_, one) => GETTERS.map((key) => one[key])),
  derived('signal', [request], (_, one) => [one.signal.aborted, one.signal === one.signal]),
  derived('body', [message], (_, one) => [one.body?.locked, one.body === one.body]),
  derived('read', [message, among('text', 'json', 'arrayBuffer', 'bytes')], (_, one, key) => one[key]()),
  derived('blob', [message], async (_, one) => {
    const blob = await one.blob();
    return [blob.type, await blob.text()];
  }),
  derived('formData', [message], async (_, one) => [...(await one.formData())]),
  derived('read twice', [message], async (_, one) =>
    (await Promise.allSettled([one.text(), one.text()])).map((result) => result.status),
  ),
  derived('reflect', [fc.oneof(message, headers)], (world, one) => [
    [world.Request, world.Response, world.Headers].map((kind) => [
      one instanceof kind,
      one.constructor === kind,
    ]),
    [one.constructor.name, String(one), JSON.stringify(one), Object.keys(one)],
    one.headers === one.headers,
  ]),
  derived('inspect', [headers], (_, all) => inspect(all)),
  derived('fetch', [requestInit, among(true, false)], async (world, init, isRequest) => {
    const { echo, fetch, Request, responses } = world;
    // Node's fetch hangs if the body has another length.
    if (new world.Headers(init?.headers).has('content-length')) return 'skipped';
    const fetched = await (isRequest ? fetch(new Request(echo, init)) : fetch(echo, init));
    keep(responses, fetched.clone());
    return fetched.text();
  }),
];

export const program: fc.Arbitrary<Step[]> = fc.array(fc.oneof(...headerOperations, ...messageOperations), {
  maxLength: 10,
});

/** The response of the handler. */
export const returned: fc.Arbitrary<Step> = fc.oneof(
  response,
  derived('new Response', [body, responseInit], (world, content, init) => {
    world.responses.unshift(new world.Response(content, init));
    return world.responses[0];
  }),
);

/** The result or the error of each step. */
export async function traceOf(steps: readonly Step[], world: World): Promise<unknown[]> {
  const trace: unknown[] = [];
  for (const one of steps)
    try {
      trace.push([String(one), await one.run(world)]);
    } catch (error) {
      trace.push([String(one), 'throws', String(error)]);
    }
  return trace;
}
