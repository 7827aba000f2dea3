import { Agent, request, type IncomingMessage, type RequestListener } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { DrainingServer } from '../../../src/runtime/server/draining-server.ts';
import { toRequest } from '../../../src/runtime/server/to-request.ts';
import { sendResponse } from '../../../src/runtime/web-handler.ts';
import { temporaryDirectory } from '../sandbox/fixtures.ts';

async function serving(listener: RequestListener): Promise<{ server: DrainingServer; socketPath: string }> {
  const server = new DrainingServer(listener, true);
  const socketPath = join(temporaryDirectory(), 's');
  await new Promise<void>((ready) => server.http.listen(socketPath, ready));
  onTestFinished(() => server.http.closeAllConnections());
  return { server, socketPath };
}

function call(socketPath: string, agent?: Agent): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request({ socketPath, agent }, resolve).once('error', reject).end();
  });
}

async function bytesOf(answer: IncomingMessage): Promise<number> {
  let bytes = 0;
  for await (const chunk of answer) bytes += (chunk as Buffer).length;
  return bytes;
}

describe('a drain', () => {
  test('lets the running request finish, and takes no new connection', async () => {
    let finish: () => void = () => undefined;
    const { server, socketPath } = await serving((_incoming, response) => {
      finish = () => response.end('done');
      response.write('begun ');
    });
    const answer = await call(socketPath);
    const over = vi.fn<() => void>();
    void server.drain().then(over);
    await expect(call(socketPath)).rejects.toThrow(/ENOENT|ECONNREFUSED/);
    expect(over).not.toHaveBeenCalled();
    finish();
    expect(await bytesOf(answer)).toBe('begun done'.length);
    await vi.waitFor(() => expect(over).toHaveBeenCalledOnce());
  });

  test('cuts nothing off a response that is made but not yet written', async () => {
    const size = 16_000_000;
    const { server, socketPath } = await serving((_incoming, response) => response.end(Buffer.alloc(size)));
    const answer = await call(socketPath);
    answer.pause();
    const drained = server.drain();
    // Several turns in which an eager server would close the connection.
    for (let i = 0; i < 10; i++) await new Promise((next) => setImmediate(next));
    expect(await bytesOf(answer)).toBe(size);
    await drained;
  });

  test('waits for no connection without a request', async () => {
    const { server, socketPath } = await serving((_incoming, response) => response.end('x'));
    const agent = new Agent({ keepAlive: true });
    onTestFinished(() => agent.destroy());
    await bytesOf(await call(socketPath, agent));
    const silent = connect(socketPath);
    await new Promise((ready) => silent.once('connect', ready));
    const closed = new Promise((done) => silent.once('close', done));
    await server.drain();
    await closed;
    expect(silent.destroyed).toBe(true);
  });

  test('tells a caller whose request came in before it that the connection ends', async () => {
    const { server, socketPath } = await serving((_incoming, response) => {
      void server.drain();
      // Two turns on, the idle connections are closed; this one is not idle.
      setTimeout(() => response.end('x'), 20);
    });
    const agent = new Agent({ keepAlive: true });
    onTestFinished(() => agent.destroy());
    const answer = await call(socketPath, agent);
    expect(answer.headers.connection).toBe('close');
    expect(await bytesOf(answer)).toBe(1);
  });
});

describe('a caller that closes its side', () => {
  const GET = 'GET / HTTP/1.1\r\nhost: a\r\n\r\n';

  async function leaving(
    handler: (request: Request) => unknown,
    sent = GET,
  ): Promise<{ isClosed: () => boolean }> {
    const { socketPath } = await serving((incoming, response) => {
      void Promise.resolve(handler(toRequest(incoming, response))).then((answer) =>
        sendResponse(answer, response),
      );
    });
    const socket = connect({ path: socketPath, allowHalfOpen: true });
    let isClosed = false;
    socket.resume().once('end', () => (isClosed = true));
    await new Promise<void>((written) => socket.write(sent, () => written()));
    return new Promise((resolve) => socket.end(() => resolve({ isClosed: () => isClosed })));
  }

  test('learns from the other side when the handler is done, which is told that nobody waits', async () => {
    let finish: () => void = () => undefined;
    const left = vi.fn<() => void>();
    const caller = await leaving((request) => {
      request.signal.addEventListener('abort', left);
      return new Promise((done) => (finish = () => done('late')));
    });
    await vi.waitFor(() => expect(left).toHaveBeenCalled());
    expect(caller.isClosed()).toBe(false);
    finish();
    await vi.waitFor(() => expect(caller.isClosed()).toBe(true));
  });

  test('within its body learns the same, and who reads the body is told that it was cut off', async () => {
    let finish: () => void = () => undefined;
    const cut = vi.fn<() => void>();
    const caller = await leaving((request) => {
      request.text().catch(cut);
      return new Promise((done) => (finish = () => done('late')));
    }, 'POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 100\r\n\r\nhalf');
    await vi.waitFor(() => expect(cut).toHaveBeenCalled());
    await new Promise((later) => setTimeout(later, 20));
    expect(caller.isClosed()).toBe(false);
    finish();
    await vi.waitFor(() => expect(caller.isClosed()).toBe(true));
  });

  test('or talks no HTTP is told so', async () => {
    const { socketPath } = await serving((_incoming, response) => response.end());
    const socket = connect(socketPath);
    socket.write('nonsense\r\n\r\n');
    const [answer] = (await socket.take(1).toArray()) as Buffer[];
    expect(answer?.toString()).toMatch(/^HTTP\/1.1 400 /);
  });

  test.each([
    ['at once', () => undefined],
    [
      'after it has left',
      ({ signal }: Request) => new Promise((left) => signal.addEventListener('abort', left)),
    ],
  ])('does not get the rest of an answer that never ends and began %s', async (_when, ready) => {
    const cancel = vi.fn<() => void>();
    const chunk = new Uint8Array(65_536);
    const caller = await leaving(async (request) => {
      await ready(request);
      return new Response(new ReadableStream({ pull: (controller) => controller.enqueue(chunk), cancel }));
    });
    await vi.waitFor(() => expect(caller.isClosed()).toBe(true));
    expect(cancel).toHaveBeenCalledOnce();
  });
});
