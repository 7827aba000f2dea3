/** The keep-alive thread with a real NATS server, while this thread is blocked. */
import { spawn } from 'node:child_process';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../cluster/ports.ts';
import { provision } from '../../cluster/provision/provision.ts';
import { ThreadKeepAlive } from '../../src/adapters/keep-alive/keep-alive.ts';
import { natsBus } from '../../src/adapters/nats/nats-bus.ts';
import { systemClock } from '../../src/adapters/system/clock.ts';
import { until } from '../e2e/harness.ts';
import { quiet } from '../unit/system/quiet-logger.ts';

const EVERY_MS = 20;
const BLOCKED_MS = 1_000;

it('repeats the latest messages while the main thread is blocked', async () => {
  const { path } = await provision('nats-server', () => undefined);
  const [port] = await freePorts('127.0.0.1', 1);
  const server = spawn(path, ['-a', '127.0.0.1', '-p', `${port}`], { stdio: 'ignore' });
  onTestFinished(() => void server.kill('SIGKILL'));
  const servers = [`127.0.0.1:${port}`];
  const login = { user: 'r1', password: 'any', name: 'r1' };
  const bus = natsBus({ ...login, servers, system: undefined }, systemClock, quiet);
  onTestFinished(() => bus.close());
  const received: string[] = [];
  bus.subscribe('raft.*', ({ subject, payload }) => received.push(`${subject} ${payload.join()}`));
  const timing = { everyMs: EVERY_MS, limitMs: 60_000 };
  const keepAlive = new ThreadKeepAlive({ servers, login, timing, tls: undefined }, quiet);
  onTestFinished(() => keepAlive.close());
  keepAlive.postpone();
  keepAlive.set([{ subject: 'raft.r2', payload: Uint8Array.of(1) }]);
  await until('the thread is connected', () => received.includes('raft.r2 1'));

  // Only the time of the block lies between these two changes.
  keepAlive.set([{ subject: 'raft.r3', payload: Uint8Array.of(2) }]);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, BLOCKED_MS);
  keepAlive.set([{ subject: 'raft.r2', payload: Uint8Array.of(3) }]);

  await until('the message after the block', () => received.includes('raft.r2 3'));
  expect(received.filter((message) => message === 'raft.r3 2').length).toBeGreaterThan(3);
});
