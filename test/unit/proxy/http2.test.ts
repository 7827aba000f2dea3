/** Callers that speak HTTP/2, over TLS and without it; and the certificates of a listener. */
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect, constants, type ClientHttp2Session, type IncomingHttpHeaders } from 'node:http2';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import { SocketFront, type FrontOptions } from '../../../src/proxy/server/front.ts';
import { Certificates } from '../../../src/proxy/server/tls.ts';
import type { ByteSink } from '../../../src/ports/byte-stream.ts';
import type { InboundRequest } from '../../../src/ports/http-front.ts';
import { certify as sign, issue, newAuthority } from '../../../src/tls/authority.ts';
import { eventually } from '../../fixtures/eventually.ts';
import { quiet } from '../system/quiet-logger.ts';

const LONG_MS = 10_000;
const MEBIBYTE = 1 << 20;
const POST = { ':method': 'POST', ':authority': 'a' };

let directory: string;
const fronts: SocketFront[] = [];
const sessions: ClientHttp2Session[] = [];

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'baton-tls-'));
  for (const name of ['a.example', 'b.example']) await certify(name);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));
afterEach(async () => {
  for (const session of sessions.splice(0)) session.destroy();
  await Promise.all(fronts.splice(0).map((front) => front.close(0)));
});

const files = (name: string): { cert: string; key: string } => ({
  cert: join(directory, `${name}.pem`),
  key: join(directory, `${name}.key`),
});

async function certify(name: string, as = name): Promise<void> {
  const { cert, key } = await issue(await newAuthority(name), {
    id: name,
    role: 'data-plane',
    hosts: [name],
  });
  writeFileSync(files(as).cert, cert);
  writeFileSync(files(as).key, key);
}

async function listen(
  handler: (request: InboundRequest) => void,
  options: Partial<FrontOptions> = {},
): Promise<number> {
  const front = new SocketFront({ lastCallMs: 0, ...options });
  fronts.push(front);
  return (await front.listen({ host: '127.0.0.1', port: 0 }, handler)).port;
}

function open(url: string): ClientHttp2Session {
  const session = connect(url, { rejectUnauthorized: false, maxSessionMemory: 100 });
  session.on('error', () => undefined);
  sessions.push(session);
  return session;
}

interface Answer {
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  readonly code: number;
}

function ask(session: ClientHttp2Session, headers: object, body?: Buffer): Promise<Answer> {
  return new Promise((resolve) => {
    const stream = session.request({ ':path': '/', ...headers }, { endStream: body === undefined });
    let answered: IncomingHttpHeaders = {};
    const chunks: Buffer[] = [];
    stream.on('response', (heard) => (answered = heard));
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.on('error', () => undefined);
    stream.on('close', () =>
      resolve({ headers: answered, body: Buffer.concat(chunks), code: stream.rstCode }),
    );
    if (body !== undefined) stream.end(body);
  });
}

/** Answers with what it was told, and with the body that it got. */
function echo(request: InboundRequest): void {
  const { method, target, host, headers, isEncrypted, body } = request;
  const told = {
    method,
    target,
    host,
    isEncrypted,
    cookie: headers.find(([name]) => name === 'cookie')?.[1],
  };
  request.respond(
    200,
    [
      ['x-told', JSON.stringify(told)],
      ['set-cookie', 'a=1'],
      ['set-cookie', 'b=2'],
    ],
    body,
  );
}

it.each([204, 205])(
  'drops the length of a %i, which a client would take for a broken stream',
  async (status) => {
    const port = await listen((request) =>
      request.respond(status, [['content-length', '2']], Buffer.from('{}')),
    );
    const { headers, code } = await ask(open(`http://127.0.0.1:${port}`), { ':method': 'DELETE' });
    expect([headers[':status'], headers['content-length'], code]).toEqual([
      status,
      undefined,
      constants.NGHTTP2_NO_ERROR,
    ]);
  },
);

it.each(['http', 'https'] as const)('speaks HTTP/2 by %s', async (scheme) => {
  const certificates = scheme === 'https' ? new Certificates([files('a.example')], quiet) : undefined;
  const port = await listen(echo, { certificates });
  const session = open(`${scheme}://127.0.0.1:${port}`);
  const sent = Buffer.alloc(MEBIBYTE, 'x');
  const headers = {
    ':method': 'POST',
    ':path': '/a?b',
    ':authority': 'Ant.example:8080',
    cookie: ['c=1', 'd=2'],
  };
  const answers = await Promise.all(Array.from({ length: 20 }, () => ask(session, headers, sent)));
  for (const { headers: heard, body } of answers) {
    expect(JSON.parse(String(heard['x-told']))).toEqual({
      ...{ method: 'POST', target: '/a?b', host: 'ant.example', isEncrypted: scheme === 'https' },
      cookie: 'c=1; d=2',
    });
    expect(heard['set-cookie']).toEqual(['a=1', 'b=2']);
    expect(body.equals(sent)).toBe(true);
  }
});

it.for([
  ['no upload', undefined],
  ['an unfinished upload', Buffer.alloc(4 * MEBIBYTE)],
] as const)('a response without a body that is given at once arrives, with %s', async ([, upload]) => {
  const session = open(`http://127.0.0.1:${await listen((request) => request.respond(204, [], undefined))}`);
  for (let round = 0; round < 3; round++) {
    const { headers } = await ask(session, { ':authority': 'a', ':method': 'POST' }, upload);
    expect(headers[':status']).toBe(204);
  }
});

it('a body that fails as it starts is reset after its head', async () => {
  const failing = { start: (sink: ByteSink) => sink.fail(new Error('broken')), resume() {}, cancel() {} };
  const session = open(`http://127.0.0.1:${await listen((request) => request.respond(200, [], failing))}`);
  for (let round = 0; round < 3; round++) {
    const { headers, code } = await ask(session, { ':authority': 'a' });
    expect([headers[':status'], code]).toEqual([200, constants.NGHTTP2_INTERNAL_ERROR]);
  }
});

it('a request that HTTP/1.1 could not say is refused, and the connection goes on', async () => {
  const session = open(`http://127.0.0.1:${await listen(echo)}`);
  const refused = await ask(session, { ':authority': 'a', ':method': 'DIG' });
  expect([refused.headers[':status'], refused.headers['x-baton-error']]).toEqual([501, 'unsupported']);
  expect((await ask(session, { ':authority': 'a' })).headers[':status']).toBe(200);
});

it('an answer with headers that HTTP/2 cannot say arrives without them, and repeated ones are joined', async () => {
  const port = await listen((request) =>
    request.respond(
      200,
      [
        ['http2-settings', 'x'],
        ['content-type', 'text/plain'],
        ['content-type', 'text/html'],
        ['constructor', 'me'],
      ],
      Buffer.from('hi'),
    ),
  );
  const { headers, body } = await ask(open(`http://127.0.0.1:${port}`), { ':authority': 'a' });
  expect(headers).toMatchObject({ 'content-type': 'text/plain, text/html', constructor: 'me' });
  expect(headers['http2-settings']).toBeUndefined();
  expect(body.toString()).toBe('hi');
});

it.each([
  [205, 205],
  [599, 599],
  [999, 500],
])('a function that answers %i is heard as %i', async (status, heard) => {
  const port = await listen((request) => request.respond(status, [], request.body));
  const { headers } = await ask(open(`http://127.0.0.1:${port}`), POST, Buffer.from('x'));
  expect(headers[':status']).toBe(heard);
});

it('a caller that gives up a request has left, and one that reads on is not disturbed', async () => {
  const requests: InboundRequest[] = [];
  const gone: string[] = [];
  const port = await listen((request) => {
    requests.push(request);
    request.onGone((how) => gone.push(`${request.target} ${how}`));
  });
  const session = open(`http://127.0.0.1:${port}`);
  const left = session.request({ ':path': '/left', ':authority': 'a' });
  left.on('error', () => undefined);
  const stays = ask(session, { ':path': '/stays', ':authority': 'a' });
  await eventually('both', LONG_MS, () => requests.length === 2);
  left.close(constants.NGHTTP2_CANCEL);
  await eventually('the end of one', LONG_MS, () => gone.length > 0);
  requests.find(({ target }) => target === '/stays')?.respond(200, [], Buffer.from('yes'));
  expect((await stays).body.toString()).toBe('yes');
  expect(gone).toEqual(['/left left']);
});

it('a caller that gives up many requests is sent to another connection, and those that run are answered', async () => {
  const requests: InboundRequest[] = [];
  const port = await listen((request) => void requests.push(request));
  const session = open(`http://127.0.0.1:${port}`);
  const stays = ask(session, { ':authority': 'a' });
  for (let sent = 1; !session.closed;) {
    const given = Array.from({ length: 100 }, () => session.request({ ':path': '/', ':authority': 'a' }));
    for (const stream of given) stream.on('error', () => undefined);
    sent += given.length;
    await eventually('them', LONG_MS, () => requests.length === sent || session.closed);
    for (const stream of given) stream.close(constants.NGHTTP2_CANCEL);
    await eventually('their end', LONG_MS, () => given.every(({ destroyed }) => destroyed));
  }
  requests[0]?.respond(200, [], Buffer.from('yes'));
  expect((await stays).body.toString()).toBe('yes');
  expect(requests.length).toBeGreaterThan(800);
});

it('a caller that resets its upload without an error has left, and may be answered in vain', async () => {
  const requests: InboundRequest[] = [];
  const gone: string[] = [];
  const port = await listen((request) => {
    requests.push(request);
    request.onGone((how) => gone.push(how));
  });
  const upload = open(`http://127.0.0.1:${port}`).request({ ...POST, ':path': '/' });
  upload.write(Buffer.alloc(MEBIBYTE));
  await eventually('the request', LONG_MS, () => requests.length === 1);
  upload.close(constants.NGHTTP2_NO_ERROR);
  await eventually('its end', LONG_MS, () => gone.length > 0);
  requests[0]?.respond(200, [], Buffer.from('too late'));
  expect(gone).toEqual(['left']);
});

it('an upload that its caller resets without an error, and nobody reads, does not keep the connection', async () => {
  const gone: string[] = [];
  const port = await listen(
    (request) => {
      request.onGone((how) => gone.push(how));
      request.body?.start({ write: () => false, end: () => undefined, fail: () => undefined });
    },
    { idleTimeoutMs: 50 },
  );
  const session = open(`http://127.0.0.1:${port}`);
  const upload = session.request(POST);
  upload.write(Buffer.alloc(50_000));
  await eventually('its arrival', LONG_MS, () => upload.writableLength === 0);
  setTimeout(() => upload.close(constants.NGHTTP2_NO_ERROR), 50);
  await eventually('the end of the connection', LONG_MS, () => session.closed);
  expect(gone).toEqual(['left']);
});

it('an upload that rests for too long is given up, and a gRPC stream is not', async () => {
  const gone: string[] = [];
  const port = await listen(
    (request) => {
      request.onGone((how) => gone.push(`${request.target} ${how}`));
      request.body?.start({ write: () => true, end: () => undefined, fail: () => undefined });
    },
    { bodyIdleMs: 20 },
  );
  const session = open(`http://127.0.0.1:${port}`);
  session.request({ ...POST, ':path': '/silent', 'content-type': 'application/grpc+proto' }).write('x');
  for (const path of ['/1', '/2']) {
    session.request({ ...POST, ':path': path }).write('x');
    await eventually('the end of it', LONG_MS, () => gone.includes(`${path} stalled`));
  }
  expect(gone).toEqual(['/1 stalled', '/2 stalled']);
});

it('an upload that is answered early is not read to its end', async () => {
  const port = await listen((request) => request.respond(413, [], Buffer.from('too much')));
  const session = open(`http://127.0.0.1:${port}`);
  const { headers, body, code } = await ask(session, POST, Buffer.alloc(5 * MEBIBYTE));
  expect([headers[':status'], body.toString(), code]).toEqual([413, 'too much', constants.NGHTTP2_NO_ERROR]);
  expect((await ask(session, POST, Buffer.alloc(10))).headers[':status']).toBe(413);
});

it('an interim answer comes before the answer', async () => {
  const port = await listen((request) => {
    const headers = [
      ['link', '</a.css>; rel=preload'],
      ['content-length', '3'],
    ] as const;
    request.inform?.(103, headers);
    request.respond(200, [], Buffer.from('hi'));
  });
  const stream = open(`http://127.0.0.1:${port}`).request({ ':path': '/' });
  const heard: unknown[] = [];
  for (const event of ['headers', 'response'] as const)
    stream.on(event, (headers: IncomingHttpHeaders) => heard.push([headers[':status'], headers.link]));
  await once(stream.resume(), 'close');
  expect(heard).toEqual([
    [103, '</a.css>; rel=preload'],
    [200, undefined],
  ]);
});

it.each([
  ['who reads them', { te: 'trailers' }, 'of it'],
  ['who does not', {}, undefined],
])('trailers reach a caller %s, even if its upload goes on', async (_who, headers, expected) => {
  const answer = {
    start: (sink: ByteSink) => {
      sink.write(Buffer.from('the end'));
      sink.end([['x-end', 'of it']]);
    },
    resume: () => undefined,
    cancel: () => undefined,
  };
  const port = await listen((request) => request.respond(200, [], answer));
  const stream = open(`http://127.0.0.1:${port}`).request({ ...POST, ':path': '/', ...headers });
  let trailers: IncomingHttpHeaders = {};
  stream.on('trailers', (heard) => (trailers = heard));
  stream.write('some of it');
  let body = '';
  for await (const text of stream.setEncoding('utf8')) body += text;
  expect([body, trailers['x-end'], stream.rstCode]).toEqual([
    'the end',
    expected,
    constants.NGHTTP2_NO_ERROR,
  ]);
});

it('an answer that ends too early is broken off', async () => {
  const port = await listen((request) =>
    request.respond(200, [['content-length', '5']], {
      start: (sink) => {
        sink.write(Buffer.from('abc'));
        sink.end();
      },
      resume: () => undefined,
      cancel: () => undefined,
    }),
  );
  const { code } = await ask(open(`http://127.0.0.1:${port}`), { ':authority': 'a' });
  expect(code).toBe(constants.NGHTTP2_INTERNAL_ERROR);
});

it('closing answers what runs, and takes nothing more', async () => {
  const requests: InboundRequest[] = [];
  const port = await listen((request) => void requests.push(request));
  const session = open(`http://127.0.0.1:${port}`);
  const answer = ask(session, { ':authority': 'a' });
  await eventually('the request', LONG_MS, () => requests.length === 1);
  const closed = fronts[0]?.close(LONG_MS);
  await eventually('the notice', LONG_MS, () => session.closed);
  requests[0]?.respond(200, [], Buffer.from('last'));
  expect((await answer).body.toString()).toBe('last');
  await closed;
});

it('repeated metadata stays apart, because a joined binary value cannot be decoded', async () => {
  const port = await listen((request) =>
    request.respond(
      200,
      ['AAE', 'AgM', 'BAU'].map((value) => ['trace-bin', value]),
      undefined,
    ),
  );
  const stream = open(`http://127.0.0.1:${port}`).request({ ':authority': 'a' });
  const [, , raw] = (await once(stream, 'response')) as [object, number, string[]];
  expect(raw.filter((_value, i) => raw[i - 1] === 'trace-bin')).toEqual(['AAE', 'AgM', 'BAU']);
});

it('the TLS listener accepts an absolute https target', async () => {
  const port = await listen(echo, { certificates: new Certificates([files('a.example')], quiet) });
  const socket = connectTls({ port, host: '127.0.0.1', rejectUnauthorized: false });
  socket.write('GET https://ant.example/a?b HTTP/1.1\r\nhost: bee\r\nconnection: close\r\n\r\n');
  expect(await text(socket)).toMatch(/^HTTP\/1.1 200 [^]*"target":"\/a\?b","host":"ant.example"/);
});

it('each name has its certificate, and new files are taken up', async () => {
  const certificates = new Certificates([files('a.example'), files('b.example')], quiet);
  const port = await listen(echo, { certificates });
  const shownFor = (servername?: string): Promise<string> =>
    new Promise((resolve, reject) => {
      const options = {
        port,
        host: '127.0.0.1',
        rejectUnauthorized: false,
        ...(servername && { servername }),
      };
      const socket = connectTls(options, () => {
        resolve(String(socket.getPeerCertificate().subject.CN));
        socket.destroy();
      }).on('error', reject);
    });
  expect(await shownFor('b.example')).toBe('b.example');
  expect(await shownFor('other.example')).toBe('a.example');
  expect(await shownFor()).toBe('a.example');
  writeFileSync(files('a.example').cert, 'half written');
  await certify('c.example', 'new');
  copyFileSync(files('new').key, files('a.example').key);
  copyFileSync(files('new').cert, files('a.example').cert);
  const isNew = async (): Promise<boolean> => (await shownFor('c.example')) === 'c.example';
  expect(await eventually('the new certificate', 2 * LONG_MS, isNew)).toBe(true);
});

it('each name has its certificate among RSA and EC keys, whichever is first', async () => {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', {
    modulusLength: 2_048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const holder = { id: 'rsa.example', role: 'data-plane', hosts: ['rsa.example'] } as const;
  const dates = { fromMs: Date.now(), lifetimeMs: 86_400_000 };
  writeFileSync(files(holder.id).cert, await sign(await newAuthority('rsa'), holder, publicKey, dates));
  writeFileSync(files(holder.id).key, privateKey);
  for (const names of [
    ['b.example', 'rsa.example'],
    ['rsa.example', 'b.example'],
  ]) {
    const certificates = new Certificates(names.map(files), quiet);
    onTestFinished(certificates.close);
    const options = {
      port: await listen(echo, { certificates }),
      host: '127.0.0.1',
      rejectUnauthorized: false,
    };
    for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const)
      for (const servername of ['', ...names]) {
        const socket = connectTls({ ...options, maxVersion, servername });
        await once(socket, 'secureConnect');
        expect(socket.getPeerCertificate().subject.CN, maxVersion).toBe(servername || names[0]);
        socket.destroy();
      }
  }
});

it('a file that is no certificate is named', () => {
  const { key } = files('a.example');
  expect(() => new Certificates([{ cert: key, key }], quiet)).toThrow(
    'are not a certificate and its private key',
  );
  expect(() => new Certificates([{ cert: '/nowhere.pem', key }], quiet)).toThrow('cannot read /nowhere.pem');
});
