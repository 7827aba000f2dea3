/** The worker's part of compile caches. test/integration/drivers/compile-cache.test.ts has real sandboxes. */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { functionName, functionUid, revisionId } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import type { StartRequest } from '../../../src/ports/sandbox-driver.ts';
import { CompileCaches } from '../../../src/sandbox/process/javascript/compile-caches.ts';
import { startRequest } from './fixtures.ts';

let caches: CompileCaches;
let directory: string;
let count = 0;

beforeEach(() => {
  caches = new CompileCaches();
  directory = mkdtempSync(join(tmpdir(), 'baton-caches-'));
  return () => rmSync(directory, { recursive: true });
});

/** All have the same code, number and generation. */
const sandboxOf = (uid: number, revision: number, name = 'shop'): StartRequest => ({
  ...startRequest(`s-${++count}`, { artifactBytes: 100_000 }),
  name: functionName(name),
  uid: functionUid(uid),
  revision: revisionId(revision),
});

const text = (content: string) => (file: string) => writeFileSync(file, content);
const sized = (bytes: number) => (file: string) => {
  writeFileSync(file, 'large');
  truncateSync(file, bytes);
};

/** @param leave the sandbox's work during its load @returns the first bytes of the cache that it got */
function load(request: StartRequest, leave: (file: string) => unknown = text('code')): string {
  const path = join(directory, request.sandbox);
  const socket = { inside: path, outside: path };
  const file = caches.pass(request, socket)?.packed;
  if (file === undefined) return 'disabled';
  const passed = existsSync(file) ? readFileSync(file).toString('utf8', 0, 5) : 'compiles';
  leave(file);
  caches.take(request, socket);
  return passed;
}

it('passes the cache of a revision’s first sandbox to the later ones, which cannot replace it', () => {
  expect(['one', 'two', 'three'].map((own) => load(sandboxOf(1, 1), text(own)))).toEqual([
    'compiles',
    'one',
    'one',
  ]);
});

it('passes it to no other revision or function, even with the same name and code', () => {
  load(sandboxOf(1, 1));
  expect(load(sandboxOf(1, 2))).toBe('compiles');
  expect(load(sandboxOf(3, 3))).toBe('compiles');
});

it('passes that of a trial only to the revision that adopts it', () => {
  const trial = sandboxOf(0, 0);
  load(trial, text('trial'));
  expect(load(sandboxOf(0, 0))).toBe('compiles');
  caches.adopt(trial.sandbox, { uid: functionUid(1), revision: revisionId(1) });
  caches.onExit(trial.sandbox);
  expect(load(sandboxOf(1, 1))).toBe('trial');
});

it.each<[string, (request: StartRequest) => void]>([
  ['a failed start', (request) => caches.onFailedStart(request)],
  ['the removal of its code', ({ spec }) => caches.forget(spec.artifact)],
])('discards it after %s', (_event, happen) => {
  load(sandboxOf(1, 1));
  happen(sandboxOf(1, 1));
  expect(load(sandboxOf(1, 1))).toBe('compiles');
});

it.each<[string, (file: string) => unknown]>([
  ['nothing', () => undefined],
  ['a link', (file) => symlinkSync(import.meta.filename, file)],
  ['a pipe', (file) => execFileSync('mkfifo', [file])],
  ['a directory', (file) => mkdirSync(file)],
  ['too large a file', sized(limits.compileCacheBytes + 1)],
])('starts a revision without a cache if its first sandbox leaves %s', (_kind, leave) => {
  load(sandboxOf(1, 1), leave);
  expect(load(sandboxOf(1, 1))).toBe('disabled');
});

it('gives a tiny function none', () => {
  expect(load(startRequest('s-tiny', { artifactBytes: 500 }))).toBe('disabled');
});

it('lets the deployments of a function replace only its own caches', () => {
  load(sandboxOf(1, 1, 'other'));
  for (let i = 0; i <= limits.compileCachesPerFunction; i++) load(sandboxOf(2, 2 + i));
  expect([sandboxOf(1, 1, 'other'), sandboxOf(2, 3), sandboxOf(2, 2)].map((one) => load(one))).toEqual([
    'code',
    'code',
    'compiles',
  ]);
});

it('discards the least recently used one when the worker’s share is full', () => {
  load(sandboxOf(1, 1, 'used'));
  load(sandboxOf(2, 2, 'unused'));
  for (let i = 0; i < limits.workerCompileCacheBytes / limits.compileCacheBytes; i++) {
    load(sandboxOf(3 + i, 3 + i, `large-${i}`), sized(limits.compileCacheBytes));
    expect(load(sandboxOf(1, 1, 'used'))).toBe('code');
  }
  expect(load(sandboxOf(2, 2, 'unused'))).toBe('compiles');
});
