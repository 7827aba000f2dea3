/** The S3 client, against scripted responses that a sound store does not give, and through a proxy. */
import { createHash, randomBytes } from 'node:crypto';
import { createServer, type RequestListener, type ServerResponse } from 'node:http';
import { Readable, type Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { openBucket } from '../../../src/adapters/s3/s3.ts';
import { callWebhook } from '../../../src/adapters/webhooks/webhooks.ts';
import type { Bucket } from '../../../src/ports/bucket.ts';
import { listenOnLoopback } from '../../upkeep/webhook.ts';

const EMPTY_LIST = '<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>';

/** 127.0.0.1 as an IPv6 address, which stands for another host. */
const MAPPED = '[::ffff:7f00:1]';
const remote = (url: string): string => url.replace('127.0.0.1', MAPPED);

function serve(listener: RequestListener, server = createServer()): Promise<string> {
  onTestFinished(() => server.close().closeAllConnections());
  return listenOnLoopback(server.on('request', listener));
}

function bucketAt(endpoint: string): Bucket {
  const controller = new AbortController();
  onTestFinished(() => controller.abort());
  return openBucket(
    { endpoint, region: 'us-east-1', bucket: 'backups', prefix: '' },
    { accessKeyId: 'key', secretAccessKey: 'password', sessionToken: '' },
    controller.signal,
  );
}

const refuse = (response: ServerResponse, status: number, code: string): void =>
  void response.writeHead(status).end(`<Error><Code>${code}</Code><Message>its own words</Message></Error>`);

/** A server that is also the proxy in `variable`. It serves a tunnel itself, unless `onTunnel` is given. */
async function behindProxy(
  variable: string,
  onTunnel?: (socket: Duplex) => void,
): Promise<{ url: string; tunnels: string[] }> {
  const tunnels: string[] = [];
  const server = createServer().on('connect', ({ url = '' }, socket) => {
    tunnels.push(url);
    if (onTunnel !== undefined) return onTunnel(socket);
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    server.emit('connection', socket);
  });
  const url = await serve((_request, response) => response.end(EMPTY_LIST), server);
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv(variable, url).stubEnv('no_proxy', '');
  return { url, tunnels };
}

it('tells a web page from an empty bucket', async () => {
  const bodies = ['<!doctype html><html><body>console</body></html>', EMPTY_LIST];
  const bucket = bucketAt(await serve((_request, response) => response.end(bodies.shift())));
  await expect(bucket.list('')).rejects.toThrow('is not an S3 API');
  expect(await bucket.list('')).toEqual([]);
});

it('quotes the store in an error', async () => {
  const bucket = bucketAt(await serve((_request, response) => refuse(response, 403, 'AccessDenied')));
  await expect(bucket.list('')).rejects.toThrow('may not list bucket backups (AccessDenied: its own words)');
});

it('outlasts SlowDown, sends the checksum for Object Lock, and notices versions', async () => {
  const checksums: unknown[] = [];
  const url = await serve(({ headers }, response) => {
    if (checksums.push(headers['content-md5']) <= 3) refuse(response, 503, 'SlowDown');
    else response.writeHead(200, { 'x-amz-version-id': '1' }).end();
  });
  expect(await bucketAt(url).write('key', Readable.from([Buffer.from('content')]))).toEqual({
    isVersioned: true,
  });
  expect(checksums.at(-1)).toBe(createHash('md5').update('content').digest('base64'));
});

it('completes a download although every connection is lost after 1 MB', async () => {
  const content = randomBytes(9_500_000);
  const url = await serve(({ headers, socket }, response) => {
    const [from = 0, to = 0] = headers.range?.match(/\d+/g)?.map(Number) ?? [];
    const range = content.subarray(from, to + 1);
    response.writeHead(206, {
      'content-length': range.length,
      'content-range': `bytes ${from}-${from + range.length - 1}/${content.length}`,
    });
    response.write(range.subarray(0, 1_000_000), () => socket.end());
  });
  expect(content.equals(await buffer(bucketAt(url).read('key')))).toBe(true);
});

/** Responds with the header of a range that is a whole object of this size. */
const beginRange = (response: ServerResponse, bytes: number): ServerResponse =>
  response.writeHead(206, { 'content-length': bytes, 'content-range': `bytes 0-${bytes - 1}/${bytes}` });

it('passes on the start of a range before the store has sent its end', async () => {
  let finish = (): unknown => undefined;
  const url = await serve((_request, response) => {
    beginRange(response, 8).write('half');
    finish = () => response.end('rest');
  });
  const pieces: string[] = [];
  for await (const piece of bucketAt(url).read('key'))
    if (pieces.push(Buffer.from(piece).toString()) === 1) finish();
  expect(pieces).toEqual(['half', 'rest']);
});

it('repeats a range that breaks before its first byte', async () => {
  let requests = 0;
  const url = await serve(({ socket }, response) => {
    const range = beginRange(response, 5);
    if (++requests > 1) range.end('whole');
    else {
      range.flushHeaders();
      socket.end();
    }
  });
  expect(String(await buffer(bucketAt(url).read('key')))).toBe('whole');
});

it('ends a download that only trickles', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const url = await serve((_request, response) => {
    beginRange(response, 1_000_000);
    const timer = setInterval(() => {
      vi.advanceTimersByTime(14_000);
      response.write('x');
    }, 1);
    response.on('close', () => clearInterval(timer));
  });
  await expect(buffer(bucketAt(url).read('key'))).rejects.toThrow('no response in time');
});

it('outlasts a store that closes the connection while the reader is behind', async () => {
  const content = randomBytes(4_000_000);
  let isClosed = false;
  const url = await serve(({ socket }, response) => {
    socket.on('close', () => (isClosed = true));
    beginRange(response.setHeader('connection', 'close'), content.length).end(content);
  });
  const pieces: Uint8Array[] = [];
  for await (const piece of bucketAt(url).read('key')) {
    pieces.push(piece);
    await expect.poll(() => isClosed).toBe(true);
  }
  expect(content.equals(Buffer.concat(pieces))).toBe(true);
});

it('reads a large object from a store that ignores ranges', async () => {
  const content = Buffer.alloc(70_000_000);
  const url = await serve((_request, response) => response.end(content));
  let bytes = 0;
  for await (const piece of bucketAt(url).read('key')) bytes += piece.length;
  expect(bytes).toBe(content.length);
});

it('sends backups and alerts through the proxy, except to the hosts and ranges in NO_PROXY', async () => {
  const { url, tunnels } = await behindProxy('http_proxy');
  for (const exempt of ['10.0.0.0/8,::/999', MAPPED, 'other.test, ::ffff:0:0/96']) {
    vi.stubEnv('no_proxy', exempt);
    expect(await bucketAt(remote(url)).list('')).toEqual([]);
    expect(await callWebhook(remote(url), undefined)).toBeUndefined();
    expect(tunnels).toHaveLength(2);
  }
});

it.each(['127.0.0.1', 'localhost'])('reaches %s without the proxy', async (host) => {
  const { url } = await behindProxy('http_proxy', (socket) => socket.end());
  const local = url.replace('127.0.0.1', host);
  expect(await bucketAt(local).list('')).toEqual([]);
  expect(await callWebhook(local, undefined)).toBeUndefined();
});

it('does not use HTTP_PROXY for an https: URL', async () => {
  const { url, tunnels } = await behindProxy('http_proxy');
  vi.stubEnv('https_proxy', '').stubEnv('HTTPS_PROXY', '');
  await callWebhook(remote(url).replace('http', 'https'), undefined);
  expect(tunnels).toEqual([]);
});

it.each([
  ['HTTP/1.1 407 Login\r\n\r\n', 'status 407'],
  ['', 'ECONNRESET'],
])('names a proxy that responds with %j', async (response, cause) => {
  const { url } = await behindProxy('https_proxy', (socket) => socket.end(response));
  const secure = remote(url).replace('http', 'https');
  const reason = `the proxy ${url} opens no tunnel (${cause})`;
  await expect(bucketAt(secure).list('')).rejects.toThrow(reason);
  expect(await callWebhook(secure, undefined)).toMatchObject({ reason });
});
