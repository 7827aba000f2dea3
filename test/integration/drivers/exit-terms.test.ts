/** The exit of a JavaScript handler whose successor waits for it, as a real process. */
import { connect } from 'node:net';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { SandboxId } from '../../../src/lib/ids.ts';
import { freeRange } from '../../fixtures/free-range.ts';
import { callOnce, makeBench, type Bench } from './harness.ts';

const WAIT = { timeout: 30_000, interval: 20 };
/** Longer than a test may take. */
const LONG_MS = 600_000;
const SLEEP = 'const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));';
/** Blocks the event loop without using a core. */
const BLOCK = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);';
const OVERDUE = 'ctx.waitUntil: pending work (1) is out of time, and is aborted when the sandbox ends';

let bench: Bench;
beforeAll(async () => {
  bench = await makeBench({ stemCells: 0, isLimited: true, ports: await freeRange(10) });
});
afterAll(() => bench.remove());

const start = (source: string) => bench.start({ 'main.mjs': `${SLEEP}\n${source}` });
const untilLogged = (id: SandboxId, line: string) =>
  vi.waitUntil(() => bench.textOf(id).includes(line), WAIT);

/** @returns the reason of the exit, and the lines of the log */
async function endOf(id: SandboxId): Promise<readonly string[]> {
  const { reason } = await vi.waitUntil(() => bench.exitsOf(id)[0], WAIT);
  return [reason, ...bench.textOf(id)];
}

describe.concurrent('the work of waitUntil', () => {
  async function working(work: string, listener?: string): Promise<SandboxId> {
    const { id, address } = await start(`export default (request, env, ctx) => ctx.waitUntil(${work});
      ${listener === undefined ? '' : `process.once('SIGTERM', async () => { ${listener} });`}`);
    await callOnce(address);
    return id;
  }
  const SAVE = `await sleep(100); console.log('saved'); process.exit(0);`;

  test('outlasts the time of a program, and the SIGTERM listeners follow it', async () => {
    const id = await working(`sleep(4000).then(() => console.log('done'))`, SAVE);
    bench.driver.drain(id, 3_000, false, { leastMs: 3_000, workMs: LONG_MS });
    expect(await endOf(id)).toEqual(['drained', 'done', 'saved']);
  });

  test('does not keep a handler running whose listener has finished', async () => {
    const id = await working('sleep(500)', `await sleep(600); console.log('saved');`);
    bench.driver.drain(id, LONG_MS, false, { leastMs: LONG_MS, workMs: LONG_MS });
    expect(await endOf(id)).toEqual(['drained', 'saved']);
  });

  test('that hangs is killed after its timeout', async () => {
    const id = await working('new Promise(() => {})');
    bench.driver.drain(id, 3_000, false, { leastMs: 3_000, workMs: 1_000 });
    expect(await endOf(id)).toEqual(['killed after drain', OVERDUE]);
  });

  test('that hangs does not keep the listeners from saving', async () => {
    const id = await working('new Promise(() => {})', SAVE);
    bench.driver.drain(id, LONG_MS, false, { leastMs: LONG_MS, workMs: 0 });
    expect(await endOf(id)).toEqual(['drained', OVERDUE, 'saved']);
  });

  test('gives no time to a handler whose event loop is blocked', async () => {
    const id = await working(`sleep(500).then(() => { console.log('blocked'); for (;;) ${BLOCK} })`);
    await untilLogged(id, 'blocked');
    bench.driver.drain(id, 500, false, { leastMs: 500, workMs: LONG_MS });
    expect(await endOf(id)).toEqual(['killed after drain', 'blocked']);
  });

  test('that has ended gives no time to a listener that blocks', async () => {
    const id = await working('sleep(1000)', `for (;;) ${BLOCK}`);
    bench.driver.drain(id, 2_000, false, { leastMs: 500, workMs: LONG_MS });
    expect(await endOf(id)).toEqual(['killed after drain']);
  });
});

describe.concurrent('with a concurrency limit, a handler whose caller has left', () => {
  async function abandoned(head: string): Promise<SandboxId> {
    const { id, address } = await start(`export default async (request) => {
      console.log('begun');
      await sleep(Number(new URL(request.url).pathname.slice(1)));
      console.log('finished');
    };`);
    const socket = connect(address.slice('unix:'.length));
    socket.write(`${head}\r\nhost: a\r\n\r\n`);
    await untilLogged(id, 'begun');
    socket.destroy();
    return id;
  }

  test('does not delay the exit if its request is safe', async () => {
    const id = await abandoned(`GET /${LONG_MS} HTTP/1.1`);
    bench.driver.drain(id, LONG_MS);
    expect(await endOf(id)).toEqual(['drained', 'begun']);
  });

  test.for([
    ['a write', 'POST /2000 HTTP/1.1', false],
    ['an asynchronous call', 'GET /2000 HTTP/1.1\r\nx-baton-attempt: 1', false],
    ['any request if its worker stops', 'GET /2000 HTTP/1.1', true],
  ] as const)('finishes %s', async ([, head, isInUse]) => {
    const id = await abandoned(head);
    bench.driver.drain(id, LONG_MS, isInUse);
    expect(await endOf(id)).toEqual(['drained', 'begun', 'finished']);
  });
});
