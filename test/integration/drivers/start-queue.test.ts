/** The queue of starts, with real processes. */
import { existsSync, readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { hostCores } from '../../../src/os/host-cores.ts';
import { countComputing, threadsBelow } from '../../../src/sandbox/process/inspection/runnable.ts';
import { freeRange } from '../../fixtures/free-range.ts';
import { startRequest } from '../../unit/sandbox/fixtures.ts';
import { call, makeBench, program, type Beginning, type Bench } from './harness.ts';

const CORES = hostCores();
const COMPUTES = program('/bin/sh', '-c', 'while :; do :; done');
const WAITS = program('/bin/sh', '-c', 'sleep 600; exit');

let bench: Bench;
beforeEach(async () => {
  bench = await makeBench({ stemCells: 0, ports: await freeRange(CORES + 10) });
});
afterEach(() => bench.remove());

function begin(spec: typeof WAITS, startTimeoutMs: number): Beginning {
  const beginning = bench.begin({}, { ...spec, startTimeoutMs });
  beginning.started.catch(() => undefined);
  return beginning;
}

function occupyCores(spec: typeof WAITS, startTimeoutMs: number): readonly string[] {
  return Array.from({ length: CORES }, () => begin(spec, startTimeoutMs).id);
}

test('the start timeout begins when a start leaves the queue', async () => {
  const ahead = occupyCores(COMPUTES, 400);
  await expect(begin(WAITS, 100).started).rejects.toThrow('within 100 ms');
  expect(ahead).toContain(bench.exits[0]?.sandbox);
});

test('a start that is killed in the queue exits once, without waiting for its turn', async () => {
  occupyCores(COMPUTES, 600_000);
  const { id, started } = begin(WAITS, 600_000);
  bench.driver.kill(id);
  await expect(started).rejects.toMatchObject({ code: 'canceled' });
  expect(bench.exits).toEqual([{ sandbox: id, reason: 'killed', exit: { cause: 'stopped' }, log: '' }]);
});

test.runIf(process.platform === 'linux')('starts that only wait do not hold the next one up', async () => {
  occupyCores(WAITS, 600_000);
  const handler = `export default () => Object.keys(process.env).filter((name) => name.includes('WARM_UP'));`;
  const { address, stages } = await bench.start({ 'main.mjs': handler });
  expect(stages.map(({ name }) => name)).toEqual(['queue', 'boot', 'load', 'listen']);
  expect((await call(address)).body).toBe('[]');
  expect(bench.exits).toEqual([]);
});

test('a queued start is reported when it is queued and when it begins', async () => {
  const [first = ''] = occupyCores(COMPUTES, 600_000);
  const onQueued = vi.fn<() => void>();
  const request = startRequest('trial', program('/bin/sh', '-c', 'exit 1'), bench.directory);
  const started = bench.driver.start({ ...request, onQueued });
  expect(onQueued).toHaveBeenCalledTimes(1);
  bench.driver.kill(startRequest(first).sandbox);
  await expect(started).rejects.toThrow('exit 1');
  expect(onQueued).toHaveBeenCalledTimes(2);
});

test.runIf(process.platform === 'linux')(
  'an optional start is held while its siblings compute and another start runs',
  async () => {
    const spins = `import { spawn } from 'node:child_process';
    export default () => Array.from({ length: ${CORES} }, () => spawn('/bin/sh', ['-c', 'while :; do :; done']).pid);`;
    const busy = await bench.start({ 'main.mjs': spins });
    await call(busy.address);
    await expect.poll(() => countComputing(threadsBelow(busy.pid), CORES)).toBe(CORES);
    const running = begin(COMPUTES, 600_000);
    const onBusyCores = vi.fn<(cores: number | undefined) => void>();
    const request = startRequest('further', program('/bin/sh', '-c', 'exit 1'), bench.directory);
    const started = bench.driver.start({ ...request, isOptional: true, onBusyCores });
    await expect.poll(() => onBusyCores.mock.calls).toEqual([[CORES]]);
    bench.driver.kill(running.id);
    await expect(started).rejects.toThrow('exit 1');
    expect(onBusyCores).toHaveBeenLastCalledWith(undefined);
  },
);

test.runIf(process.platform === 'linux')(
  'the CPU time of a sandbox includes that of its children',
  async () => {
    const usedMs = new Map<string, number>();
    bench.driver.onReading?.(({ sandbox }) => {
      if (sandbox?.usedCpuMs !== undefined) usedMs.set(sandbox.id, sandbox.usedCpuMs);
    });
    const spins = `import { spawn } from 'node:child_process';
    export default () => spawn('/bin/sh', ['-c', 'while :; do :; done']).pid;`;
    const { id, address } = await bench.start({ 'main.mjs': spins });
    await call(address);
    await expect.poll(() => usedMs.get(id)).toBeGreaterThan(700);
  },
);

test.runIf(existsSync('/proc/self/schedstat'))(
  'the wait for a processor is not part of the start timeout',
  async () => {
    const core = /^Cpus_allowed_list:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '0';
    const threeLoops = 'for i in 1 2 3; do while :; do :; done & done; wait';
    const beganMs = performance.now();
    await expect(begin(program('taskset', '-c', core, 'sh', '-c', threeLoops), 300).started).rejects.toThrow(
      'within 300 ms',
    );
    expect(performance.now() - beganMs).toBeGreaterThan(600);
  },
);
