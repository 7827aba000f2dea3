/** Paused sandboxes: stopped by signals as plain processes, and frozen in jails. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { examineHost } from '../../../src/sandbox/jail/checks/host.ts';
import { freeRange } from '../../fixtures/free-range.ts';
import { HOOKED_PYTHON } from '../../jails/clones.ts';
import {
  callOnce,
  hasPython,
  makeBench,
  nodeProgram,
  open,
  program,
  RUN_NODE_PROGRAM,
  type Bench,
} from './harness.ts';

const WAIT = { timeout: 20_000, interval: 10 };
const GRACE_MS = 10_000;
/** Far longer than the gap between two ticks of a process that runs. */
const STILL_MS = 150;

/** Logs the longest gap between its ticks at SIGTERM. */
const TICKING = `
let [lastMs, gapMs] = [Date.now(), 0];
const tick = () => ([lastMs, gapMs] = [Date.now(), Math.max(gapMs, Date.now() - lastMs)]);
setInterval(tick, 5);
process.on('SIGTERM', () => (tick(), console.log(gapMs), process.exit(0)));`;

const COUNTER = {
  'main.mjs': `${TICKING}
let calls = 0;
export default (request, env, ctx) => {
  const { pathname } = new URL(request.url);
  if (pathname === '/later') ctx.waitUntil(new Promise((done) => setTimeout(done, 200)).then(() => (calls += 10)));
  if (pathname === '/stream')
    return new Response(new ReadableStream({ start: (stream) => stream.enqueue(Buffer.from(':\\n\\n')) }), {
      headers: { 'content-type': 'text/event-stream' },
    });
  return String(++calls);
};`,
};

const HOOKED = {
  'main.mjs': `
export default {
  events: [],
  async beforeFreeze() {
    if (this.events.length > 0) throw new Error('only once');
    await new Promise((done) => setTimeout(done, 10));
    this.events.push('frozen');
  },
  afterResume() { this.events.push('resumed'); },
  fetch() { return this.events.join(' '); },
};`,
};

const { canIsolate } = await examineHost({ runtime: 'crun' });
const places = [
  { name: 'as a plain process' },
  ...(canIsolate ? [{ name: 'in a jail', jail: { runtime: 'crun' } }] : []),
];

describe.each(places)('a sandbox $name', ({ name: _name, ...place }) => {
  let bench: Bench;
  beforeAll(async () => {
    bench = await makeBench({ stemCells: 0, ports: await freeRange(50), ...place });
    await bench.driver.prepare();
  });
  afterAll(() => bench.remove());

  test.concurrent('runs its hooks around a pause, and stops if beforeFreeze fails', async () => {
    const first = await bench.start(HOOKED);
    expect(await bench.driver.pause(first.id, GRACE_MS)).toBeUndefined();
    const second = await bench.resume(first.id);
    expect((await callOnce(second.address)).body).toBe('frozen resumed');
    expect(await bench.driver.pause(second.id, GRACE_MS)).toBe('beforeFreeze failed');
    expect((await vi.waitUntil(() => bench.exitsOf(second.id)[0], WAIT)).log).toContain('only once');
  });

  test.runIf(hasPython() && process.platform === 'linux').concurrent.each(['main.py', 'loop.py'])(
    'runs the hooks of Python’s %s around a pause, and stops if before_freeze fails',
    async (script) => {
      const first = await bench.start(HOOKED_PYTHON, { ...program('python3', script), keepPausedMs: 60_000 });
      expect((await callOnce(first.address)).body).toBe('');
      expect(await bench.driver.pause(first.id, GRACE_MS)).toBeUndefined();
      const second = await bench.resume(first.id);
      expect((await callOnce(second.address, '/fail')).body).toBe('frozen resumed');
      expect(await bench.driver.pause(second.id, GRACE_MS)).toBe('beforeFreeze failed');
      expect((await vi.waitUntil(() => bench.exitsOf(second.id)[0], WAIT)).log).toContain('on request');
    },
  );

  test.concurrent(
    'is paused when waitUntil has settled, and resumes with its memory under a new id',
    async () => {
      const first = await bench.start(COUNTER);
      await callOnce(first.address, '/later');
      expect(await bench.driver.pause(first.id, GRACE_MS)).toBeUndefined();
      const second = await bench.resume(first.id);
      expect((await callOnce(second.address)).body).toBe('12');
      expect(await bench.driver.pause(second.id, GRACE_MS)).toBeUndefined();
      bench.driver.kill(second.id);
      await vi.waitUntil(() => bench.exitsOf(second.id).length === 1, WAIT);
      expect(bench.exitsOf(first.id)).toEqual([]);
    },
  );

  test.concurrent.each([
    ['handler', COUNTER, {}],
    ['program', nodeProgram(TICKING), RUN_NODE_PROGRAM],
  ])('with a %s stands still while it is paused, and then gets its SIGTERM', async (_kind, files, spec) => {
    const { id } = await bench.start(files, spec);
    expect(await bench.driver.pause(id, GRACE_MS)).toBeUndefined();
    const pausedMs = performance.now();
    await vi.waitUntil(() => performance.now() - pausedMs > 2 * STILL_MS, WAIT);
    bench.driver.drain(id, GRACE_MS);
    await vi.waitFor(() => expect(bench.exitsOf(id)).toMatchObject([{ reason: 'drained' }]), WAIT);
    expect(Number(bench.textOf(id).at(-1))).toBeGreaterThan(STILL_MS);
  });

  test.concurrent('with an open stream is drained instead, which ends the stream in good order', async () => {
    const { id, address } = await bench.start(COUNTER);
    const ended = once((await open(address, { path: '/stream' })).resume(), 'end');
    expect(await bench.driver.pause(id, GRACE_MS)).toBe('it has open connections');
    await ended;
    await vi.waitUntil(() => bench.exitsOf(id).length === 1, WAIT);
  });

  test.concurrent('with a program that still works for a caller that left is drained instead', async () => {
    const server = `import { createServer } from 'node:net';
createServer({ allowHalfOpen: true }, (socket) => socket.on('error', () => {}).on('end', () => socket.bytesRead || socket.end()).resume())
  .listen(Number(process.env.PORT), process.env.HOST);`;
    const { id, address } = await bench.start({ 'program.mjs': server }, RUN_NODE_PROGRAM);
    const [, host = '', port] = address.split(':');
    const caller = connect(Number(port), host).on('error', () => undefined);
    await once(caller.end('GET /'), 'finish');
    expect(await bench.driver.pause(id, GRACE_MS)).toBe('it has open connections');
  });

  test.runIf(!('jail' in place)).concurrent('that is not ready after its resume is killed', async () => {
    const server = `import { createServer } from 'node:http';
let checks = 0;
createServer((_, response) => response.writeHead(checks++ === 0 ? 200 : 503).end()).listen(Number(process.env.PORT));`;
    const spec = { ...RUN_NODE_PROGRAM, ready: '/ready' };
    const { id } = await bench.start({ 'program.mjs': server }, spec);
    expect(await bench.driver.pause(id, GRACE_MS)).toBeUndefined();
    await expect(bench.resume(id, { ...spec, startTimeoutMs: 200 })).rejects.toMatchObject({
      code: 'timeout',
    });
    await vi.waitUntil(() => bench.exitsOf(id).length === 1, WAIT);
  });
});
