/** Whatever a handler returns: its callers get what it means, or a 500 whose cause is in the log. */
import { createServer, get } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from 'node:zlib';
import { runInNewContext } from 'node:vm';
import * as undici from 'undici';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { FUNCTION_ERROR } from '../../../src/runtime/web-handler.ts';
import { call, serving } from './serving.ts';

const abc = new Uint8Array([97, 98, 99]);
const form = new FormData();
form.append('a', '1');

class Account {
  readonly name = 'ada';
}

/** Undefined for `return` alone. */
async function typeAndBody(value: unknown): Promise<[string | undefined, string]> {
  const { head, body } = await call({ port: await serving(() => value) });
  expect(head.statusCode).toBe(200);
  return [head.headers['content-type'], body];
}

describe('a handler’s value', () => {
  test.each<[string, () => unknown, string | undefined, string]>([
    ['an ArrayBuffer', () => abc.slice().buffer, undefined, 'abc'],
    ['a part of a buffer', () => new DataView(abc.buffer, 1, 2), undefined, 'bc'],
    ['numbers of 16 bits', () => new Uint16Array([0x6261]), undefined, 'ab'],
    ['bytes of another realm', () => runInNewContext('new Uint8Array([97, 98])'), undefined, 'ab'],
    ['a Blob', () => new Blob([abc], { type: 'image/x' }), 'image/x', 'abc'],
    [
      'URLSearchParams',
      () => new URLSearchParams('a=1'),
      'application/x-www-form-urlencoded;charset=UTF-8',
      'a=1',
    ],
    ['a web stream', () => new Blob([abc]).stream(), undefined, 'abc'],
    ['a Node stream of bytes', () => Readable.from([Buffer.from(abc)]), undefined, 'abc'],
    ['a Node stream of text', () => Readable.from(['a', 'é']), undefined, 'aé'],
    [
      'a generator',
      function* () {
        yield 'a';
        yield abc;
      },
      undefined,
      'aabc',
    ],
    [
      'an async generator',
      async function* () {
        yield await Promise.resolve('a');
        yield abc.slice().buffer;
      },
      undefined,
      'aabc',
    ],
    ['a list', () => [1, { a: null }], 'application/json', '[1,{"a":null}]'],
    ['an object with a class', () => new Account(), 'application/json', '{"name":"ada"}'],
    ['an object with its own form', () => new Date(0), 'application/json', '"1970-01-01T00:00:00.000Z"'],
    ['an object without a prototype', () => Object.create(null), 'application/json', '{}'],
    ['a truth', () => false, 'application/json', 'false'],
    ['a number', () => 0, 'application/json', '0'],
  ])('%s is sent as what it is', async (_name, make, type, body) => {
    expect(await typeAndBody(make())).toEqual([type, body]);
  });

  test('FormData is sent with its boundary', async () => {
    const [type = '', body] = await typeAndBody(form);
    const read = await new Response(body, { headers: { 'content-type': type } }).formData();
    expect([...read]).toEqual([['a', '1']]);
  });

  test.each<[string, () => unknown, string]>([
    ['a function', () => () => 'x', 'a function'],
    ['a symbol', () => Symbol('x'), 'a symbol'],
    ['a bigint', () => 1n, 'a bigint'],
    ['not a number', () => Number.NaN, 'NaN'],
    ['a Map', () => new Map([['a', 1]]), 'an object of class Map'],
    ['a Request', () => new Request('http://x/'), 'an object of class Request'],
    ['a server', () => createServer(), 'an object of class Server'],
    ['an error', () => new RangeError('secret'), 'a RangeError instead of throwing it'],
    ['a stream of objects', () => Readable.from([{ a: 1 }]), 'an object of class Object'],
  ])('%s is a failure that says so in the log', async (_name, make, said) => {
    const failed = vi.fn<(error: unknown) => void>();
    const { head, body } = await call({ port: await serving(make, failed) });
    expect([head.statusCode, head.headers[FUNCTION_ERROR], body]).toEqual([
      500,
      'TypeError',
      'Internal Server Error\n',
    ]);
    expect(failed).toHaveBeenCalledWith(expect.objectContaining({ message: expect.stringContaining(said) }));
  });

  test('a Response that was read already is a failure, not an empty answer', async () => {
    const port = await serving(async () => {
      const answer = new Response('x');
      await answer.text();
      return answer;
    });
    expect((await call({ port })).head.statusCode).toBe(500);
  });
});

describe('a Response of another library', () => {
  /** As node-fetch has it: a Node stream, and one line for all cookies. */
  class OtherResponse {
    readonly status = 201;
    readonly headers = new Map([
      ['x-own', 'yes'],
      ['set-cookie', 'a=1; Expires=Wed, 21 Oct 2015 07:28:00 GMT, b=2'],
    ]);
    readonly body: unknown = Readable.from([Buffer.from(abc)]);
    arrayBuffer(): Promise<ArrayBuffer> {
      return Promise.resolve(abc.slice().buffer);
    }
  }
  /** As the oldest polyfills have it. */
  class BodilessResponse extends OtherResponse {
    override readonly body = undefined;
  }
  const headers = new undici.Headers({ 'x-own': 'yes' });
  headers.append('set-cookie', 'a=1; Expires=Wed, 21 Oct 2015 07:28:00 GMT');
  headers.append('set-cookie', 'b=2');

  test.each([
    ['undici', () => new undici.Response('abc', { status: 201, headers })],
    ['node-fetch', () => new OtherResponse()],
    ['a polyfill without streams', () => new BodilessResponse()],
  ])('%s keeps its status, headers, cookies and body', async (_name, make) => {
    const { head, body } = await call({ port: await serving(make) });
    expect([head.statusCode, head.headers['x-own'], body]).toEqual([201, 'yes', 'abc']);
    expect(head.headers['set-cookie']).toEqual(['a=1; Expires=Wed, 21 Oct 2015 07:28:00 GMT', 'b=2']);
  });
});

describe('a content-encoding', () => {
  const text = 'plain text '.repeat(300);
  const codings: [string, (text: string) => Buffer][] = [
    ['gzip', gzipSync],
    ['deflate', deflateSync],
    ['deflate', deflateRawSync],
    ['br', brotliCompressSync],
  ];

  test.each(codings)('%s that was copied from a decoded answer goes', async (encoding, encode) => {
    const origin = createServer((_incoming, response) => {
      response.setHeader('content-encoding', encoding).end(encode(text));
    });
    await new Promise<void>((ready) => origin.listen(0, '127.0.0.1', ready));
    onTestFinished(() => void origin.close());
    const { port: from } = origin.address() as AddressInfo;
    const port = await serving(async (received) => {
      const fetched = await fetch(`http://127.0.0.1:${from}/`);
      return received.url.endsWith('/text')
        ? new Response(await fetched.text(), fetched)
        : new Response(fetched.body, { headers: new Headers(fetched.headers) });
    });
    for (const path of ['/text', '/stream']) {
      const { head, body } = await call({ port, path });
      expect([head.statusCode, head.headers['content-encoding'], body]).toEqual([200, undefined, text]);
    }
  });

  test('zstd goes if this version of Node decodes it, and stays if not', async () => {
    const frame = Buffer.concat([Buffer.from('28b52ffd2005290000', 'hex'), Buffer.from('plain')]);
    const origin = createServer((_incoming, response) => {
      response.setHeader('content-encoding', 'zstd').end(frame);
    });
    await new Promise<void>((ready) => origin.listen(0, '127.0.0.1', ready));
    onTestFinished(() => void origin.close());
    const url = `http://127.0.0.1:${(origin.address() as AddressInfo).port}/`;
    const isDecoded = (await (await fetch(url)).text()) === 'plain';
    const { headers } = (await call({ port: await serving(() => fetch(url)) })).head;
    expect(headers['content-encoding']).toBe(isDecoded ? undefined : 'zstd');
  });

  test.each(codings)('%s of a body that the function has encoded stays', async (encoding, encode) => {
    for (const plain of ['', 'x', text]) {
      const bytes = encode(plain);
      const port = await serving(() => new Response(bytes, { headers: { 'content-encoding': encoding } }));
      const { headers } = (await call({ port })).head;
      expect([headers['content-encoding'], headers['content-length']]).toEqual([encoding, `${bytes.length}`]);
    }
  });
});

describe('a content-length that was copied from a fetched answer', () => {
  const text = 'plain text '.repeat(30_000);

  test.each<[string, (fetched: Response) => ReadableStream<Uint8Array> | null, string | undefined, string]>([
    ['stays with its body', ({ body }) => body, `${text.length}`, text],
    [
      'goes where the function has changed the body',
      ({ body }) =>
        (body as ReadableStream<Uint8Array>).pipeThrough(
          new TransformStream<Uint8Array, Uint8Array>({
            flush: (controller) => controller.enqueue(new TextEncoder().encode('and more')),
          }),
        ),
      undefined,
      `${text}and more`,
    ],
  ])('%s', async (_name, bodyOf, length, expected) => {
    const origin = createServer((_incoming, response) => {
      response.setHeader('content-length', text.length).end(text);
    });
    await new Promise<void>((ready) => origin.listen(0, '127.0.0.1', ready));
    onTestFinished(() => void origin.close());
    const url = `http://127.0.0.1:${(origin.address() as AddressInfo).port}/`;
    const port = await serving(async () => {
      const fetched = await fetch(url);
      return new Response(bodyOf(fetched), fetched);
    });
    const { head, body } = await call({ port });
    expect([head.headers['content-length'], body === expected]).toEqual([length, true]);
  });
});

test('what http.get() gave is passed on with its status, headers and encoding', async () => {
  const origin = createServer((_incoming, response) => {
    response.writeHead(203, { 'content-encoding': 'gzip', 'set-cookie': ['a=1', 'b=2'] });
    response.end(gzipSync('abc'));
  });
  await new Promise<void>((ready) => origin.listen(0, '127.0.0.1', ready));
  onTestFinished(() => void origin.close());
  const { port } = origin.address() as AddressInfo;
  const relay = await serving(() => new Promise((resolve) => get({ host: '127.0.0.1', port }, resolve)));
  const answer = await fetch(`http://127.0.0.1:${relay}/`);
  expect([answer.status, answer.headers.getSetCookie(), await answer.text()]).toEqual([
    203,
    ['a=1', 'b=2'],
    'abc',
  ]);
});
