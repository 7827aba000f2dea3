/** Programs that listen on $PORT, as real processes. */
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { PortRange } from '../../../src/sandbox/process/ports.ts';
import { freeRange } from '../../fixtures/free-range.ts';
import {
  call,
  hasPython,
  isAlive,
  makeBench,
  nodeProgram,
  program,
  ROOT,
  RUN_NODE_PROGRAM,
  runaways,
  RUNAWAY,
  type Bench,
} from './harness.ts';

const SECRET = 'BATON_TEST_SECRET';
const WAIT = { timeout: 20_000, interval: 20 };

let bench: Bench;
let ports: PortRange;
beforeAll(async () => {
  process.env[SECRET] = 'of the worker';
  ports = await freeRange(200);
  bench = await makeBench({ stemCells: 0, ports });
  await bench.driver.prepare();
});
afterAll(async () => {
  delete process.env[SECRET];
  await bench.remove();
});

const oneExit = (id: string) =>
  vi.waitFor(() => expect(bench.exits.filter((e) => e.sandbox === id)).toHaveLength(1), WAIT);

function hasIPv6(): boolean {
  return Object.values(networkInterfaces()).some((each) => each?.some(({ address }) => address === '::1'));
}

describe('a program', () => {
  test('serves on a port of its own, in an environment of its own', async () => {
    const spec = {
      ...RUN_NODE_PROGRAM,
      env: [
        { name: 'GREETING', value: 'hello' },
        { name: 'PORT', value: '1' },
      ],
    };
    const first = await bench.start(nodeProgram(), spec);
    const second = await bench.start(nodeProgram(), spec);
    const [, host, port] = first.address.split(':');
    expect(host).toBe('127.0.0.1');
    expect(Number(port)).toBeGreaterThanOrEqual(ports.from);
    expect(Number(port)).toBeLessThanOrEqual(ports.to);
    expect(second.address).not.toBe(first.address);
    expect(first.stages.map(({ name }) => name)).toEqual(['spawn', 'listen']);
    const seen = JSON.parse((await call(first.address)).body) as Record<string, string>;
    expect(seen).toMatchObject({
      PORT: port,
      GREETING: 'hello',
      BATON_FUNCTION: 'greeter',
      BATON_SANDBOX: first.id,
      BATON_GENERATION: '3',
      BATON_REVISION: '2',
      // What Python prints is in the log at once.
      PYTHONUNBUFFERED: '1',
    });
    expect(seen[SECRET]).toBeUndefined();
    bench.driver.kill(first.id);
    await oneExit(first.id);
    expect((await call(second.address)).status).toBe(200);
    const third = await bench.start(nodeProgram(), spec);
    expect(third.address).not.toBe(first.address);
  });

  test.runIf(hasIPv6())('may listen on [::1] alone, as `localhost` is on some hosts', async () => {
    const [source = ''] = Object.values(nodeProgram());
    const { address } = await bench.start(
      { 'program.mjs': source.replace('process.env.HOST', "'::1'") },
      RUN_NODE_PROGRAM,
    );
    expect(address).toMatch(/^tcp:\[::1\]:\d+$/);
    expect((await call(address)).status).toBe(200);
  });

  test('that is drained gets SIGTERM, and may finish', async () => {
    const files = nodeProgram(
      `process.on('SIGTERM', () => { console.log('finishing'); setTimeout(() => process.exit(0), 50); });`,
    );
    const { id } = await bench.start(files, RUN_NODE_PROGRAM);
    bench.driver.drain(id, 20_000);
    await oneExit(id);
    expect(bench.exitsOf(id)).toEqual([
      { sandbox: id, reason: 'drained', exit: { cause: 'stopped' }, log: 'finishing', exitStatus: 0 },
    ]);
  });

  test('that is drained and goes on is killed after the grace', async () => {
    const { id, pid } = await bench.start(nodeProgram(`process.on('SIGTERM', () => {});`), RUN_NODE_PROGRAM);
    bench.driver.drain(id, 200);
    await oneExit(id);
    expect(bench.exitsOf(id)[0]?.reason).toBe('killed after drain');
    expect(isAlive(pid)).toBe(false);
  });

  test.skipIf(process.platform !== 'linux')(
    'that is drained while callers are connected gets SIGTERM once they have left',
    async () => {
      const slow = `
import { createServer } from 'node:http';
createServer((request, response) => { console.log('called'); setTimeout(() => response.end('done'), 600); })
  .listen(Number(process.env.PORT), process.env.HOST);`;
      const { id, address } = await bench.start({ 'program.mjs': slow }, RUN_NODE_PROGRAM);
      const answer = call(address, { method: 'POST', agent: false }, 'to be done');
      await vi.waitFor(() => expect(bench.textOf(id)).toEqual(['called']), WAIT);
      const beganMs = performance.now();
      bench.driver.drain(id, 20_000, true);
      expect(await answer).toMatchObject({ status: 200, body: 'done' });
      await oneExit(id);
      expect(bench.exitsOf(id)[0]?.reason).toBe('drained');
      expect(performance.now() - beganMs).toBeLessThan(10_000);
    },
  );

  test('that is drained while a caller never leaves gets SIGTERM before the grace is over', async () => {
    const files = nodeProgram(`process.on('SIGTERM', () => { console.log('finishing'); process.exit(0); });`);
    const { id, address } = await bench.start(files, RUN_NODE_PROGRAM);
    await call(address);
    bench.driver.drain(id, 3_000, true);
    await oneExit(id);
    expect(bench.exitsOf(id)).toEqual([
      { sandbox: id, reason: 'drained', exit: { cause: 'stopped' }, log: 'finishing', exitStatus: 0 },
    ]);
  });

  test('that ends by itself takes its children with it, also those in a session of their own', async () => {
    const { id, pid } = await bench.start(
      nodeProgram('', `${RUNAWAY} process.on('SIGUSR2', () => process.exit(9));`),
      RUN_NODE_PROGRAM,
    );
    const pids = await vi.waitFor(() => {
      const found = runaways(bench.textOf(id));
      expect(found).toHaveLength(2);
      return found;
    }, WAIT);
    expect(pids.every(isAlive)).toBe(true);
    process.kill(pid, 'SIGUSR2');
    await oneExit(id);
    expect(bench.exitsOf(id)[0]?.reason).toBe('exit 9');
    await vi.waitFor(() => expect(pids.filter(isAlive)).toEqual([]), WAIT);
  });

  test.skipIf(!hasPython())('may be written in Python: the example', async () => {
    const files = { 'main.py': readFileSync(join(ROOT, 'examples/python/main.py'), 'utf8') };
    const { id, address } = await bench.start(files, program('python3', 'main.py'));
    const { status, body } = await call(address, { method: 'POST', path: '/x' }, 'to Python');
    expect(status).toBe(200);
    expect(JSON.parse(body)).toEqual({
      message: 'hello from Python',
      path: '/x',
      received: 'to Python',
      sandbox: id,
    });
    await vi.waitFor(() => expect(bench.textOf(id).join('\n')).toContain('"POST /x HTTP/1.1" 200'), WAIT);
  });
});

// Elsewhere 127.0.0.1 is the only address of loopback.
describe.skipIf(process.platform !== 'linux')('where sandboxes have one address to listen on', () => {
  test('they listen there alone, and are announced as others reach them', async () => {
    const [announced, own] = ['127.16.4.2', '127.16.4.1'];
    const bound = await makeBench({ ports: await freeRange(20), host: announced, listenHost: own });
    try {
      const started = [
        await bound.start(nodeProgram(), RUN_NODE_PROGRAM),
        await bound.start({ 'main.mjs': `export default () => 'hi';` }),
      ];
      for (const { address } of started) {
        expect(address).toMatch(/^tcp:127\.16\.4\.2:\d+$/);
        await expect(call(address)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
        expect((await call(address.replace(announced, own))).status).toBe(200);
      }
    } finally {
      await bound.remove();
    }
  });
});

describe('a program that cannot serve', () => {
  test('because it ends, fails its start with its last output', async () => {
    const { id, started } = bench.begin(
      {},
      program(
        '/bin/sh',
        '-c',
        'i=0; while [ $i -lt 100 ]; do i=$((i+1)); echo line $i; done; echo no database >&2; exit 7',
      ),
    );
    const error = (await started.catch((thrown: unknown) => thrown)) as {
      code: string;
      message: string;
      fields: { log: string };
    };
    expect(error.code).toBe('trial-failed');
    expect(error.message).toContain('exit 7');
    expect(error.fields.log).toContain('no database');
    expect(error.fields.log).toContain('line 100');
    const reason = 'exit 7 before it listened on $PORT';
    expect(bench.exitsOf(id)).toEqual([
      { sandbox: id, reason, exit: { cause: 'status', status: 7 }, log: error.fields.log, exitStatus: 7 },
    ]);
  });

  test('because there is no such program, fails its start and names it', async () => {
    const { id, started } = bench.begin({}, program('/no/such/program'));
    await expect(started).rejects.toMatchObject({ code: 'trial-failed' });
    expect(bench.exitsOf(id)).toHaveLength(1);
    expect(`${bench.exitsOf(id)[0]?.reason} ${bench.exitsOf(id)[0]?.log}`).toContain('/no/such/program');
  });

  test('because it never listens, fails its start in time and is killed', async () => {
    const impatient = await makeBench({
      stemCells: 0,
      ports: await freeRange(10),
      startTimeoutMs: 500,
    });
    try {
      const { id, started } = impatient.begin({}, program('/bin/sh', '-c', 'echo idle; sleep 600'));
      await expect(started).rejects.toMatchObject({
        code: 'trial-failed',
        message: expect.stringMatching(/did not listen on \$HOST:\$PORT within 500 ms/) as string,
      });
      expect(impatient.exitsOf(id)).toHaveLength(1);
    } finally {
      await impatient.remove();
    }
  });

  test.runIf(process.platform === 'linux')(
    'because it listens elsewhere, fails its start and is told where',
    async () => {
      const options = { stemCells: 0, ports: await freeRange(10), startTimeoutMs: 1_500 };
      const [source = ''] = Object.values(nodeProgram());
      const impatient = await makeBench(options);
      // A name for documentation, to which nothing connects (RFC 5737).
      const remote = await makeBench({ ...options, host: '192.0.2.1' });
      try {
        const astray = { 'program.mjs': source.replace('Number(process.env.PORT)', '0') };
        await expect(impatient.begin(astray, RUN_NODE_PROGRAM).started).rejects.toThrow(
          /listens on 127\.0\.0\.1:\d+, but did not listen on \$PORT \(\d+\) within 1500 ms/,
        );
        const local = { 'program.mjs': source.replace('process.env.HOST', "'127.0.0.1'") };
        await expect(remote.begin(local, RUN_NODE_PROGRAM).started).rejects.toThrow(
          /listens on 127\.0\.0\.1:\d+, which other hosts cannot reach, instead of \$HOST:\$PORT/,
        );
      } finally {
        await impatient.remove();
        await remote.remove();
      }
    },
  );

  test('because no port is left, fails its start and has its exit', async () => {
    const narrow = await makeBench({ stemCells: 0, ports: await freeRange(1) });
    try {
      await narrow.start(nodeProgram(), RUN_NODE_PROGRAM);
      const { id, started } = narrow.begin(nodeProgram(), RUN_NODE_PROGRAM);
      await expect(started).rejects.toMatchObject({ code: 'no-capacity' });
      expect(narrow.exitsOf(id)).toHaveLength(1);
    } finally {
      await narrow.remove();
    }
  });

  test.each(['kill', 'drain'] as const)('because of a %s before it was spawned, never runs', async (how) => {
    const { id, started } = bench.begin({}, program('/bin/sh', '-c', 'echo ran; sleep 600'));
    const outcome = started.catch((thrown: unknown) => thrown);
    if (how === 'kill') bench.driver.kill(id);
    else bench.driver.drain(id, 60_000);
    expect(await outcome).toMatchObject({ code: 'canceled' });
    expect(bench.exitsOf(id)).toHaveLength(1);
    expect(bench.textOf(id)).toEqual([]);
  });
});

describe('a program with a path for its readiness', () => {
  /** Its third answer, and all later ones, have the status 200. */
  const slow = (status: string): Record<string, string> => {
    const [source = ''] = Object.values(nodeProgram('let asked = 0;'));
    const answer = `response.writeHead(request.url === '/ready' && ++asked > 2 ? ${status} : 503).end(String(asked))`;
    return { 'program.mjs': source.replace(/response\.end\(.*?\)\)\)/, `${answer})`) };
  };
  const spec = { ...RUN_NODE_PROGRAM, ready: '/ready' };

  test('has started once it says so', async () => {
    const { address } = await bench.start(slow('200'), spec);
    expect(Number((await call(address)).body)).toBe(3);
  });

  test('fails its start if it does not, and is told what it answered', async () => {
    const impatient = await makeBench({ stemCells: 0, ports: await freeRange(5), startTimeoutMs: 1_000 });
    try {
      await expect(impatient.begin(slow('404'), spec).started).rejects.toThrow(
        'the function returned 404 at /ready, and no 2xx or 3xx within 1000 ms',
      );
    } finally {
      await impatient.remove();
    }
  });
});
