/**
 * The HTTP clients of Node, curl, Go and Python, behind one interface. Each decodes gzip with its own
 * library.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import { createInterface } from 'node:readline';
import { finished } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import type { Header } from './scenarios.ts';

export interface Fetch {
  readonly url: string;
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly acceptsGzip: boolean;
}

export interface Receiver {
  onHead(status: number, headers: readonly Header[]): void;
  /** @param bytes decoded */
  onBytes(bytes: Buffer): void;
}

export interface End {
  readonly isComplete: boolean;
  readonly trailers: readonly Header[];
}

export type Client = (fetch: Fetch, receiver: Receiver) => Promise<End>;

const BROKEN: End = { isComplete: false, trailers: [] };

function pairsOf(raw: readonly string[]): Header[] {
  return raw.flatMap((name, i): Header[] => (i % 2 === 0 ? [[name, raw[i + 1] ?? '']] : []));
}

export function nodeClient(options: RequestOptions): Client {
  return async ({ url, method, headers: own, acceptsGzip }, receiver) => {
    const headers = { ...own, ...(acceptsGzip && { 'accept-encoding': 'gzip' }) };
    const send = url.startsWith('https:') ? httpsRequest : httpRequest;
    const request = send(url, { method, headers, ...options }).end();
    const response = await new Promise<IncomingMessage | undefined>((resolve) =>
      request.on('response', resolve).on('error', () => resolve(undefined)),
    );
    if (response === undefined) return BROKEN;
    receiver.onHead(response.statusCode ?? 0, pairsOf(response.rawHeaders));
    const isGzip = method !== 'HEAD' && response.headers['content-encoding'] === 'gzip';
    const body = isGzip ? response.pipe(createGunzip()) : response;
    body.on('data', (bytes: Buffer) => receiver.onBytes(bytes));
    return Promise.all([finished(response), finished(body)]).then(
      () => ({ isComplete: true, trailers: pairsOf(response.rawTrailers) }),
      () => BROKEN,
    );
  };
}

/** It prints trailers like a part of the body, so it must not get any. */
export function curlClient(flags: readonly string[]): Client {
  return async ({ url, method, headers, acceptsGzip }, receiver) => {
    const curl = spawn('curl', [
      ...['--disable', '--noproxy', '*', '--silent', '--no-buffer', '--dump-header', '-', ...flags],
      ...(method === 'HEAD' ? ['--head', '--output', '/dev/null'] : ['--request', method]),
      ...(acceptsGzip ? ['--compressed'] : []),
      ...Object.entries(headers).flatMap(([name, value]) => ['--header', `${name}: ${value}`]),
      url,
    ]);
    let head: Buffer | undefined = Buffer.alloc(0);
    curl.stdout.on('data', (bytes: Buffer) => {
      if (head === undefined) return receiver.onBytes(bytes);
      head = Buffer.concat([head, bytes]);
      const end = head.indexOf('\r\n\r\n');
      if (end === -1) return;
      const [statusLine = '', ...lines] = head.toString('latin1', 0, end).split('\r\n');
      const fields = lines.flatMap((line) => line.split(/: ?(.*)/, 2));
      receiver.onHead(Number(statusLine.split(' ')[1]), pairsOf(fields));
      receiver.onBytes(head.subarray(end + 4));
      head = undefined;
    });
    const [exitCode] = (await once(curl, 'close')) as [number];
    return { isComplete: exitCode === 0, trailers: [] };
  };
}

/** A line that a client in the folder `programs` prints. Bytes are in base64. */
type Event = { readonly id: number } & (
  { readonly status: number; readonly headers: Header[] } | { readonly bytes: string } | End
);

/** Starts a program that reads a {@link Fetch} with an id from each line of its input. */
export function programClient(
  [program = '', ...args]: readonly string[],
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
): Client {
  const child = spawn(program, args, {
    env: { PATH: process.env['PATH'], ...env },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  signal.addEventListener('abort', () => child.kill());
  const open = new Map<number, { receiver: Receiver; resolve: (end: End) => void }>();
  let nextId = 0;
  createInterface(child.stdout).on('line', (line) => {
    const event = JSON.parse(line) as Event;
    const { receiver, resolve } = open.get(event.id) ?? {};
    if ('status' in event) receiver?.onHead(event.status, event.headers);
    else if ('bytes' in event) receiver?.onBytes(Buffer.from(event.bytes, 'base64'));
    else if (open.delete(event.id)) resolve?.(event);
  });
  return (fetch, receiver) =>
    new Promise((resolve) => {
      const id = nextId++;
      open.set(id, { receiver, resolve });
      child.stdin.write(`${JSON.stringify({ id, ...fetch })}\n`);
    });
}
