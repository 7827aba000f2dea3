/** Sandboxes that are forked from a template. `test:frameworks -- --clone` has uvicorn and gunicorn. */
import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { WrittenHandler } from '../../../src/ports/sandbox-driver.ts';
import { examineHost } from '../../../src/sandbox/jail/checks/host.ts';
import { behindEntry } from '../../../src/sandbox/tls-listener/behind-entry.ts';
import type { Entry } from '../../../src/sandbox/tls-listener/entry.ts';
import { freeRange } from '../../fixtures/free-range.ts';
import { replacing, WITHOUT_GLOBALS } from '../../fixtures/polyfills.ts';
import { GATED_HANDLER } from '../../fixtures/starts-and-stops.ts';
import {
  CLONE,
  CLONED_PYTHON,
  HOOKED_PYTHON,
  LANGUAGES,
  RANDOM_MODULE,
  valuesOf,
} from '../../jails/clones.ts';
import { DRAWERS, RESETTERS, WRITERS } from '../../jails/clone-sharing.ts';
import {
  RANDOM_FLAGS,
  RANDOM_SOURCES,
  sharedSources,
  type RandomSample,
} from '../../jails/random-sources.ts';
import { callOnce, hasPython, makeBench, program, type Bench, type Started } from '../drivers/harness.ts';

const WAIT = { timeout: 20_000, interval: 20 };
const { canIsolate } = await examineHost({ runtime: 'crun' });
let bench: Bench;

const exitOf = (id: Started['id']) => vi.waitUntil(() => bench.exitsOf(id)[0], WAIT);
const bodyOf = async ({ address }: Started, path?: string): Promise<string> =>
  (await callOnce(address, path)).body;

const STATEFUL = {
  'main.mjs': `
import { openSync, readFileSync, readSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc');
collect();
process.on('SIGTERM', () => setTimeout(console.log, 50, 'stopped'));
await once(new Worker('', { eval: true, execArgv: process.execArgv }), 'exit');
const digits = openSync('digits');
const hooks = [];
console.log('loaded');
export const beforeFreeze = () => void hooks.push('freeze');
export const afterResume = async () => void hooks.push('resume');
export default (request, env, ctx) => {
  const { pathname } = new URL(request.url);
  if (pathname === '/throw') setImmediate(() => { throw new Error('thrown'); });
  if (pathname === '/fill') Array.from({ length: 20 }, () => Buffer.alloc(16 << 20, 1));
  if (pathname === '/collect') for (let i = 0; i < 6; i++) collect();
  const digit = Buffer.alloc(1);
  readSync(digits, digit);
  console.log('key', env.KEY);
  return [ctx.sandbox, env.BATON_SANDBOX, digit, readFileSync('/run/secrets/FILE'), ...hooks].join(' ');
};`,
  digits: '0123456789',
};

describe.runIf(canIsolate)('clones', () => {
  beforeAll(async () => {
    bench = await makeBench({ stemCells: 0, ports: await freeRange(100), jail: { runtime: 'crun' } });
  });
  afterAll(() => bench.remove());

  test('of a handler each pass its check for readiness', async () => {
    for (let clone = 0; clone < 2; clone++) {
      const started = await bench.start(GATED_HANDLER, { ...CLONE, ready: '/ready' });
      expect(started.notCloned).toBeUndefined();
      expect(await bodyOf(started)).toBe('3');
    }
  });

  test('of a handler that replaces Node’s globals serve', async () => {
    const clone = await bench.start({ 'main.mjs': replacing() + WITHOUT_GLOBALS }, CLONE);
    expect(clone.notCloned).toBeUndefined();
    expect(await bodyOf(clone)).toBe('größe');
  });

  test('report the files that they write, also with TLS, and log them when they are discarded', async () => {
    const onWritten = vi.fn<WrittenHandler>();
    behindEntry(bench.driver, {} as Entry).onWritten?.(onWritten);
    const code = `import fs from 'node:fs'; export default () => String(fs.writeFileSync('photo', 'x'));`;
    const clone = await bench.start({ 'main.mjs': code }, CLONE);
    expect(clone.notCloned).toBeUndefined();
    await bodyOf(clone);
    const files = [{ path: 'photo', kind: 'file' }];
    await vi.waitFor(() => expect(onWritten).toHaveBeenCalledWith(clone.id, files), WAIT);
    bench.driver.kill(clone.id);
    await exitOf(clone.id);
    expect(bench.textOf(clone.id).at(-1)).toContain('are discarded: "photo"; ');
  });

  describe('of one template', () => {
    const secrets = ['KEY', 'FILE'].map((key) => ({
      key,
      asFile: key === 'FILE',
      value: Buffer.from(`${key}-value`),
    }));
    const start = (): Promise<Started> => bench.start(STATEFUL, { ...CLONE, memoryLimitMiB: 128 }, secrets);
    let first: Started;
    beforeAll(async () => void (first = await start()));

    test('have their own id, file positions and log, and the function’s secrets', async () => {
      const second = await start();
      expect(second.template).toEqual(first.template);
      for (const one of [first, second])
        expect(await bodyOf(one)).toBe(`${one.id} ${one.id} 0 FILE-value freeze resume`);
      await expect.poll(() => bench.textOf(first.id), WAIT).toEqual(['loaded', 'key ***']);
      await expect.poll(() => bench.textOf(second.id), WAIT).toEqual(['key ***']);
    });

    test.each([
      ['/throw', /^exit 1$/, 'Error: thrown'],
      ['/fill', /memoryLimitMiB is 128/, ''],
    ])('end alone at %s', async (path, reason, log) => {
      const clone = await start();
      await bodyOf(clone, path).catch(() => '');
      expect(await exitOf(clone.id)).toMatchObject({
        reason: expect.stringMatching(reason),
        log: expect.stringContaining(log),
      });
      expect(await bodyOf(first)).toContain(first.id);
      expect((await start()).template).toEqual(first.template);
    });

    test('are paused and resumed, collect garbage, and exit when a drain leaves them no work', async () => {
      const clone = await start();
      expect(await bench.driver.pause(clone.id, 10_000)).toBeUndefined();
      const resumed = await bench.resume(clone.id);
      expect(await bodyOf(resumed, '/collect')).toMatch(/freeze resume freeze resume$/);
      bench.driver.drain(resumed.id, 60_000);
      expect(await exitOf(resumed.id)).toMatchObject({ reason: 'drained', log: 'key ***\nstopped' });
    });

    test('outlive it, and a start that it fails gets a new template', async () => {
      const { id = first.id, pid = Number.NaN } = first.template ?? {};
      process.kill(pid, 'SIGKILL');
      const next = await start();
      expect([id, undefined]).not.toContain(next.template?.id);
      expect((await exitOf(id)).reason).toMatch(/exited|failed/);
      expect(await bodyOf(first)).toContain(first.id);
    });
  });

  test.each(WRITERS)(
    'in $language have their own files and scratch space, over those of the load',
    async ({ files, spec }) => {
      const start = (): Promise<Started> => bench.start(files, { ...spec, scratchMiB: 4 });
      const [first, second] = [await start(), await start()];
      expect(second.template).toEqual(first.template ?? 'a template');
      const expected = (word: string): string => `load,${word} `.repeat(4) + word;
      expect(await bodyOf(first, '/ann')).toBe(expected('ann'));
      expect(await bodyOf(first, '/fill')).toBe('full');
      expect(await bodyOf(second, '/bob')).toBe(expected('bob'));

      const roots = `/proc/${first.template?.pid}/root/baton/clones`;
      expect(readdirSync(roots)).toEqual(expect.arrayContaining(['1', '2']));
      bench.driver.kill(first.id);
      await expect.poll(() => readdirSync(roots), WAIT).toEqual(['2']);
      expect(await bodyOf(await start(), '/cy')).toBe(expected('cy'));
    },
  );

  test.each(DRAWERS)(
    'in $language are replaced by a boot after any random draw of the load, and the reason names the code',
    async ({ files, spec, shared }) => {
      const booted = await bench.start(files, { ...spec, allowSharedRandomness: false });
      expect(booted.notCloned).toMatch(
        new RegExp(`^${shared.slice(0, 3).join(', ')} and ${shared.length - 3} more drew random values`),
      );
    },
  );

  test.each(RESETTERS)('in $language run the reset callback of a package', async ({ files, spec }) => {
    const values = await valuesOf(bench, files, { ...spec, allowSharedRandomness: false }, 3);
    expect(new Set(values).size).toBe(3);
  });

  test('differ in every random source of Node, and in each way of running code in a context', async () => {
    const files = { 'main.mjs': RANDOM_SOURCES };
    const templates = new Set<number | undefined>();
    const sample = async (): Promise<RandomSample> => {
      const spec = { ...CLONE, env: [{ name: 'NODE_OPTIONS', value: RANDOM_FLAGS }] };
      const clone = await bench.start(files, spec);
      expect(clone.notCloned).toBeUndefined();
      templates.add(clone.template?.pid);
      return JSON.parse(await bodyOf(clone)) as RandomSample;
    };
    expect(sharedSources(await sample(), await sample())).toEqual([]);
    expect(templates.size).toBe(1);
  });

  test('leave a context’s given Math alone, and give its code no way out', async () => {
    const code = `import { runInNewContext as run } from 'node:vm';
      export default () => [
        run('Math.random()', { Math: { random: () => 4 } }),
        run('typeof Math', { Math: undefined }),
        run('Math.random.constructor("return typeof process")()'),
      ];`;
    const clone = await bench.start({ 'main.mjs': code }, CLONE);
    expect(clone.notCloned).toBeUndefined();
    expect(await bodyOf(clone)).toBe('[4,"undefined","undefined"]');
  });

  test.each(LANGUAGES)('share no random value in $language', async ({ files, spec }) => {
    const values = await valuesOf(bench, files, spec, 4);
    expect(new Set(values).size).toBe(values.length);
  });

  test.each([
    [`await once(createServer().listen(4321), 'listening');`, /^it has a server on port 4321; close it/],
    [
      `await once(new Worker('setInterval(() => {}, 1000)', { eval: true }), 'online');`,
      /^it has started a thread/,
    ],
    [
      `if (v8.startupSnapshot.isBuildingSnapshot()) fs.writeSync(3, 'noise');`,
      /^the runtime sent an invalid message/,
    ],
  ])('are replaced by a boot after: %s', async (code, reason) => {
    const imports = `import fs from 'node:fs'; import v8 from 'node:v8'; import { once } from 'node:events'; import { createServer } from 'node:net'; import { Worker } from 'node:worker_threads';`;
    const booted = await bench.start(
      { 'main.mjs': `${imports}${code} export default () => 'booted';` },
      CLONE,
    );
    expect(booted.notCloned).toMatch(reason);
    expect(await bodyOf(booted)).toBe('booted');
  });

  describe.runIf(hasPython())('in Python', () => {
    test('run their hooks around a pause too, and keep a temporary directory that a sibling had', async () => {
      const first = await bench.start(HOOKED_PYTHON, CLONED_PYTHON);
      expect(await bench.driver.pause(first.id, 10_000)).toBeUndefined();
      const resumed = await bench.resume(first.id);
      expect(await bodyOf(resumed)).toBe('frozen resumed frozen resumed');
      bench.driver.drain(resumed.id, 60_000);
      await exitOf(resumed.id);
      expect(await bodyOf(await bench.start(HOOKED_PYTHON, CLONED_PYTHON))).toBe('frozen resumed');
    });

    test.each([
      ['import multiprocessing; lock = multiprocessing.get_context("fork").Lock()', /^it has shared memory/],
      ['import os; os.seteuid(1)', /^it has changed its user/],
    ])('are replaced by a boot after: %s', async (code, reason) => {
      const main = `${code}${HOOKED_PYTHON['main.py']}`;
      const booted = await bench.start({ ...HOOKED_PYTHON, 'main.py': main }, CLONED_PYTHON);
      expect(booted.notCloned).toMatch(reason);
    });
  });

  test('are replaced by a boot if the program is not Python', async () => {
    const server = `use IO::Socket::INET; $s = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 5); 1 while $s->accept`;
    const booted = await bench.start({}, { ...program('perl', '-e', server), ...CLONE });
    expect(booted.notCloned).toMatch(/^only JavaScript handlers/);
  });

  test('have ports of their own where other hosts connect', async () => {
    const host = '127.0.0.1';
    const far = await makeBench({
      stemCells: 0,
      ports: await freeRange(100),
      jail: { runtime: 'crun' },
      host,
    });
    onTestFinished(() => far.remove());
    const values = await valuesOf(far, RANDOM_MODULE, CLONE, 3);
    expect(new Set(values).size).toBe(values.length);
  });
});

test('a worker without jails boots the function, and says why', async () => {
  const plain = await makeBench({ stemCells: 0, ports: await freeRange(10) });
  onTestFinished(() => plain.remove());
  expect((await plain.start(RANDOM_MODULE, CLONE)).notCloned).toMatch(/has no jails/);
});
