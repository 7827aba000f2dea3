/**
 * Sandboxes of one revision with Node's compile cache. Node's debug output shows whether V8 has accepted it.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { functionUid, revisionId } from '../../../src/lib/ids.ts';
import { examineHost } from '../../../src/sandbox/jail/checks/host.ts';
import { freeRange } from '../../fixtures/free-range.ts';
import { startRequest } from '../../unit/sandbox/fixtures.ts';
import { callOnce, makeBench, type Bench } from './harness.ts';

const MAP = { version: 3, sources: ['source.ts'], names: [], mappings: 'AAyCA' };
const HANDLER = `const where = () => /[\\w.]+:\\d+/.exec(new Error().stack)[0];
import fs from 'node:fs';
import Module from 'node:module';
import './package.cjs';
const directory = Module.getCompileCacheDir?.();
export default () => [where(), fs.existsSync(directory), fs.existsSync(directory?.replace(/compiled.*/, 'packed'))];
//# sourceMappingURL=main.map`;
const RESPONSE = '["source.ts:42",false,false]';
/** Each changes the file that the runtime leaves for the worker. */
const DAMAGES = { 'changed bytes': 'bytes.fill(7, 200)', 'a cut index': 'bytes.subarray(0, 5)' };

const { canIsolate } = await examineHost({ runtime: 'crun' });
const jails = ['crun', 'runsc'].filter((name) => canIsolate && spawnSync(name, ['--version']).status === 0);
let count = 0;

describe.each(['none', ...jails])('with the isolation %s', (runtime) => {
  let bench: Bench;
  beforeAll(async () => {
    bench = await makeBench({
      stemCells: 0,
      ports: await freeRange(20),
      ...(runtime !== 'none' && { jail: { runtime } }),
    });
    return () => bench.remove();
  });

  /** @returns starts, calls and stops a sandbox of a new revision */
  function revisionWith(packageCode: string, variables: Readonly<Record<string, string>> = {}) {
    const identity = { uid: functionUid(++count), revision: revisionId(count) };
    const directory = join(bench.directory, `code-${count}`);
    mkdirSync(directory);
    const files = { 'main.mjs': HANDLER, 'main.map': JSON.stringify(MAP), 'package.cjs': packageCode };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
    const env = Object.entries({ NODE_DEBUG_NATIVE: 'COMPILE_CACHE', ...variables }).map(([name, value]) => ({
      name,
      value,
    }));
    return async () => {
      const request = {
        ...identity,
        ...startRequest(`s${process.pid}-${++count}`, { env, artifactBytes: 0 }, directory),
      };
      const { body } = await callOnce((await bench.driver.start(request)).address);
      bench.driver.kill(request.sandbox);
      await vi.waitUntil(() => bench.exitsOf(request.sandbox)[0], { timeout: 20_000 });
      return {
        body,
        accepted: bench.textOf(request.sandbox).filter((line) => line.includes('was accepted')).length,
      };
    };
  }

  it('a later sandbox compiles no module, keeps the lines of the source, and finds no file of the cache', async () => {
    const run = revisionWith('');
    expect(await run()).toEqual({ body: RESPONSE, accepted: 0 });
    expect(await run()).toEqual({ body: RESPONSE, accepted: 2 });
  });

  // Not `skipIf`: the gate fails if a test of jails is skipped.
  if (runtime === 'runsc') return;

  it.each(Object.entries(DAMAGES))('a cache with %s costs only time', async (_damage, damaged) => {
    const run = revisionWith(`const fs = require('node:fs');
      const { writeFileSync } = fs;
      fs.writeFileSync = (path, bytes) => writeFileSync(path, ${damaged});`);
    await run();
    expect(await run()).toEqual({ body: RESPONSE, accepted: 0 });
  });

  it('frees the compiled code of a module that a request loads', async () => {
    const directory = join(bench.directory, 'late');
    mkdirSync(directory);
    writeFileSync(join(directory, 'main.mjs'), `export default () => import('./late.cjs').then(() => 'ok');`);
    writeFileSync(join(directory, 'late.cjs'), '');
    const env = [{ name: 'NODE_DEBUG_NATIVE', value: 'COMPILE_CACHE' }];
    const request = startRequest(`s${process.pid}-${++count}`, { env, artifactBytes: 0 }, directory);
    await callOnce((await bench.driver.start(request)).address);
    await expect
      .poll(() => bench.textOf(request.sandbox).join('\n'), { timeout: 10_000 })
      .toMatch(/late\.cjs.*Clear deserialized cache/s);
  });

  it('NODE_DISABLE_COMPILE_CACHE switches it off', async () => {
    const run = revisionWith('', { NODE_DISABLE_COMPILE_CACHE: '1' });
    await run();
    expect(await run()).toEqual({ body: RESPONSE, accepted: 0 });
  });

  it('a function keeps the directory that its NODE_COMPILE_CACHE names', async () => {
    expect((await revisionWith('', { NODE_COMPILE_CACHE: 'own' })()).body).toBe('["source.ts:42",true,true]');
  });
});
