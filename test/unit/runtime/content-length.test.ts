/**
 * A function that gives its response a content-length: often that of another one, whose headers it copied.
 */
import { createServer, request, type IncomingMessage, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { sendFailure, sendResponse } from '../../../src/runtime/web-handler.ts';

interface Outcome {
  readonly status: number | undefined;
  readonly length: string | undefined;
  readonly body: string;
  readonly end: 'whole' | 'cut';
  /** What goes to the function's log. */
  readonly error: string | undefined;
}

async function listening(listener: RequestListener): Promise<number> {
  const server = createServer(listener);
  await new Promise<void>((ready) => server.listen(0, '127.0.0.1', ready));
  onTestFinished(() => {
    server.close();
    server.closeAllConnections();
  });
  return (server.address() as AddressInfo).port;
}

/** Calls a function that answers this; whoever hangs fails the test. */
async function answered(answer: () => Response, method = 'GET'): Promise<Outcome> {
  let error: string | undefined;
  const port = await listening((_incoming, response) => {
    sendResponse(answer(), response).catch((thrown: Error) => {
      if (!response.destroyed) error = thrown.message;
      sendFailure(thrown, response);
    });
  });
  const head = await new Promise<IncomingMessage>((resolve, reject) => {
    request({ host: '127.0.0.1', port, method }, resolve).once('error', reject).end();
  });
  let body = '';
  head.on('data', (chunk: Buffer) => (body += chunk.toString()));
  const end = await new Promise<Outcome['end']>((resolve) => {
    head.once('end', () => resolve('whole'));
    head.once('error', () => resolve('cut'));
  });
  return { status: head.statusCode, length: head.headers['content-length'], body, end, error };
}

/** One piece after the other, with time between them. */
function stream(...pieces: string[]): ReadableStream<Uint8Array> {
  return new ReadableStream<Uint8Array>({
    async pull(controller) {
      await pause(5);
      const piece = pieces.shift();
      if (piece === undefined) controller.close();
      else controller.enqueue(new TextEncoder().encode(piece));
    },
  });
}

const claiming = (length: number, status = 200): ResponseInit => ({
  status,
  headers: { 'content-length': String(length) },
});

describe('a body of one piece has its own length', () => {
  test.each<[string, () => ConstructorParameters<typeof Response>[0], string]>([
    ['shorter than was said', () => 'text', 'text'],
    ['longer than was said', () => 'a longer text', 'a longer text'],
    ['as long as was said', () => 'as said.', 'as said.'],
    ['empty', () => '', ''],
    ['none at all', () => null, ''],
    ['a Blob', () => new Blob(['text']), 'text'],
  ])('%s', async (_name, body, text) => {
    const outcome = await answered(() => new Response(body(), claiming(8)));
    const length = String(text.length);
    expect(outcome).toEqual({ status: 200, length, body: text, end: 'whole', error: undefined });
  });
});

describe('a stream of several pieces', () => {
  test('keeps the length that was said', async () => {
    const outcome = await answered(() => new Response(stream('one', 'two', 'six'), claiming(9)));
    expect(outcome).toEqual({ status: 200, length: '9', body: 'onetwosix', end: 'whole', error: undefined });
  });

  test('that is too short is cut off, so that its caller does not wait for the rest', async () => {
    const outcome = await answered(() => new Response(stream('one', 'two'), claiming(9)));
    const error = 'the body is shorter than its content-length of 9';
    expect(outcome).toEqual({ status: 200, length: '9', body: 'onetwo', end: 'cut', error });
  });

  test.each([
    ['within a piece, is cut off before it looks whole', 8, 'cut'],
    ['after a piece, has what was said', 6, 'whole'],
  ])('that is too long, %s', async (_name, length, end) => {
    const cancelled = vi.fn<() => void>();
    const endless = new ReadableStream<Uint8Array>({
      async pull(controller) {
        await pause(5);
        controller.enqueue(new TextEncoder().encode('one'));
      },
      cancel: cancelled,
    });
    const outcome = await answered(() => new Response(endless, claiming(length)));
    const error = end === 'cut' ? `the body is longer than its content-length of ${length}` : undefined;
    expect(outcome).toEqual({ status: 200, length: String(length), body: 'oneone', end, error });
    expect(cancelled).toHaveBeenCalledOnce();
  });

  test('that has nothing to say yet sends its head', async () => {
    const open = new ReadableStream<Uint8Array>({ pull: () => new Promise(() => undefined) });
    const port = await listening((_incoming, response) => {
      void sendResponse(new Response(open, claiming(3)), response);
    });
    const answer = await fetch(`http://127.0.0.1:${port}/`);
    expect(answer.headers.get('content-length')).toBe('3');
    await answer.body?.cancel();
  });

  test('that has its length and never ends is whole', async () => {
    const open = new ReadableStream<Uint8Array>({
      start: (controller) => controller.enqueue(new TextEncoder().encode('one')),
    });
    const outcome = await answered(() => new Response(open, claiming(3)));
    expect(outcome).toEqual({ status: 200, length: '3', body: 'one', end: 'whole', error: undefined });
  });
});

test.each([
  ['HEAD', 'HEAD', 200],
  ['a condition, 304,', 'GET', 304],
])('the answer to %s keeps the length of the body that it does not have', async (_name, method, status) => {
  const outcome = await answered(() => new Response(null, claiming(500, status)), method);
  expect(outcome).toMatchObject({ status, length: '500', body: '', end: 'whole' });
});

test('what fetch() hands on keeps its length, and no piece waits for the next', async () => {
  let finish: () => void = () => undefined;
  const origin = await listening((_incoming, response) => {
    response.writeHead(200, { 'content-length': 6 }).write('one');
    finish = () => void response.end('two');
  });
  const port = await listening((_incoming, response) => {
    void fetch(`http://127.0.0.1:${origin}/`).then((fetched) => sendResponse(fetched, response));
  });
  const answer = await fetch(`http://127.0.0.1:${port}/`);
  expect(answer.headers.get('content-length')).toBe('6');
  finish();
  expect(await answer.text()).toBe('onetwo');
});
