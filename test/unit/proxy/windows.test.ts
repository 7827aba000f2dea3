/** HTTP/2 receive windows: wide for large bodies, within a budget. */
import { once } from 'node:events';
import {
  connect,
  createServer,
  type ClientHttp2Session,
  type ServerHttp2Stream,
  type Settings,
} from 'node:http2';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { limits } from '../../../src/lib/limits.ts';
import { H2Windows } from '../../../src/proxy/common/h2-windows.ts';
import { eventually } from '../../fixtures/eventually.ts';
import { livePlane } from './live-plane.ts';
import { MIB } from '../../../src/lib/quantities.ts';

const LONG_MS = 10_000;
const POST = { ':method': 'POST', ':path': '/function/ant' };

async function serve(onStream: (stream: ServerHttp2Stream) => void): Promise<number> {
  const server = createServer().on('stream', onStream).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

function open(port: number): ClientHttp2Session {
  const session = connect(`http://127.0.0.1:${port}`, { maxSessionMemory: 100 });
  onTestFinished(() => session.destroy());
  return session;
}

it('the first callers get a wide window at once; others and sandboxes get it with a large body', async () => {
  let sandboxWindow: number | undefined;
  const sandbox = await serve((stream) => {
    stream.respond({ 'content-type': 'application/grpc' });
    stream.on('end', () => (sandboxWindow = stream.session?.remoteSettings?.initialWindowSize));
    stream.pipe(stream);
  });
  const plane = await livePlane(`tcp:127.0.0.1:${sandbox}`);
  const sessions: ClientHttp2Session[] = [];
  const firstWindows: unknown[] = [];
  for (let i = 0; i < 9; i++) {
    const [settings] = (await once((sessions[i] = open(plane.callerPort)), 'remoteSettings')) as [Settings];
    firstWindows.push(settings.initialWindowSize);
  }
  expect(firstWindows).toEqual([...Array<number>(8).fill(limits.http2WindowBytes), 65_535]);
  const session = sessions[8] as ClientHttp2Session;
  const windowsAfter = async (bytes: number): Promise<unknown[]> => {
    const call = session.request({ ...POST, 'content-type': 'application/grpc' });
    expect((await text(call.end(Buffer.alloc(bytes)))).length).toBe(bytes);
    return [session.remoteSettings?.initialWindowSize, sandboxWindow];
  };
  expect(await windowsAfter(100)).toEqual([65_535, 65_535]);
  expect(await windowsAfter(MIB)).toEqual([limits.http2WindowBytes, limits.http2WindowBytes]);
  expect(session.state.remoteWindowSize).toBeGreaterThan(limits.http2WindowBytes / 2);
  for (const one of sessions) one.close();
  await plane.stop();
});

it('unread bodies use up the budget, later ones get the default window, and all arrive whole', async () => {
  const windows = new H2Windows(MIB);
  const streams: ServerHttp2Stream[] = [];
  let isRead = false;
  const port = await serve((stream) => {
    let bytes = 0;
    streams.push(stream);
    const push = ({ length }: Uint8Array): boolean => (bytes += length) > 0 && isRead;
    windows.read(stream, push, () => stream.session?.destroy());
    stream.on('end', () => stream.end(String(bytes))).respond();
  });
  const session = open(port);
  const upload = (): Promise<string> => text(session.request(POST).end(Buffer.alloc(2 * MIB)));
  const held = (): number => streams.reduce((sum, { readableLength }) => sum + readableLength, 0);
  const answers = [upload()];
  const isNarrow = (): boolean => held() > MIB / 2 && session.remoteSettings?.initialWindowSize === 65_535;
  await eventually('the window shrinks', LONG_MS, isNarrow);
  answers.push(upload(), upload(), upload());
  await eventually(
    'all wait',
    LONG_MS,
    () => streams.filter((stream) => stream.readableLength > 0).length === 4,
  );
  // A paused stream reads until its buffer is full. From Node 22 on, that buffer is one byte larger than a
  // window.
  const windowsEach = Math.ceil((streams[0]?.readableHighWaterMark ?? 0) / 65_535);
  expect(held()).toBeLessThanOrEqual(MIB + 3 * windowsEach * 65_535);
  isRead = true;
  for (const stream of streams) stream.resume();
  expect(await Promise.all(answers)).toEqual(answers.map(() => String(2 * MIB)));
});
