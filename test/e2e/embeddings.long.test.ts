/**
 * examples/embeddings beside the same program without baton. It prints the figures of its README. Needs PyPI
 * and Hugging Face.
 */
import { spawn } from 'node:child_process';
import { cpSync, existsSync, readdirSync } from 'node:fs';
import { Agent } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { packageRoot } from '../../src/hosting/package-root.ts';
import type { Sandbox } from '../../src/api/client/client.ts';
import { freeRange } from '../fixtures/free-range.ts';
import { Folder } from '../unit/cli/folder.ts';
import { callInLoops, http, TestCluster, until, type Answer } from './harness.ts';

const WAIT_MS = 600_000;
const CALLERS = 10;
/** Longer than scaling by CPU needs to react. */
const ROUND_MS = 10_000;
const ROUNDS = 2;
const TEXTS = [
  'This is an example sentence',
  'Grüße aus Köln',
  'The cat sleeps on the warm roof. '.repeat(10),
];

const cluster = new TestCluster();
const folder = new Folder();
const agent = new Agent({ keepAlive: true });
const plainProgram = new AbortController();
const urls = { plain: '', baton: '' };

const print = (figures: object): boolean => process.stdout.write(`${JSON.stringify(figures)}\n`);

const deploy = (...flags: string[]): Promise<unknown> =>
  cluster.json('deploy', folder.at('embeddings'), ...flags);

function embed(url: string): Promise<Answer> {
  const headers = { 'content-type': 'application/json' };
  return http(url, { method: 'POST', headers, agent, body: JSON.stringify({ texts: TEXTS }) });
}

async function timeOf(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return Math.round(performance.now() - beganMs);
}

/** @returns the responses per second, all of which have succeeded */
async function rateDuring(url: string, work: () => Promise<unknown>): Promise<number> {
  const { load, responses } = callInLoops(CALLERS, 0, () => embed(url));
  const ms = await timeOf(() => work().finally(() => load.stop()));
  expect(responses.filter((text) => !text.startsWith('200 '))).toEqual([]);
  return (1_000 * responses.length) / ms;
}

/** With the packages and weights of the build. @returns its URL */
async function startPlain(): Promise<string> {
  // A project has several entries in the cache, and one of them has the work copy.
  const copyIn = (entry = ''): string => folder.at(`cache/${entry}/copy/embeddings`);
  const cwd = copyIn(readdirSync(folder.at('cache')).find((entry) => existsSync(copyIn(entry))));
  const [python = ''] = readdirSync(join(cwd, '.venv/lib'));
  const env = {
    ...process.env,
    ORT_DISABLE_TELEMETRY: '1',
    PYTHONPATH: `.venv/lib/${python}/site-packages`,
  };
  const { from: port } = await freeRange(1);
  const words = ['-m', 'uvicorn', 'main:app', '--port', `${port}`, '--timeout-keep-alive', '600'];
  spawn(python, words, { cwd, env, stdio: 'ignore', signal: plainProgram.signal }).on(
    'error',
    () => undefined,
  );
  const url = `http://127.0.0.1:${port}`;
  await until('the plain program', () => embed(url).catch(() => undefined), 60_000);
  return url;
}

beforeAll(async () => {
  vi.stubEnv('BATON_TEST_REGISTRIES', '1');
  vi.stubEnv('BATON_BUILD_CACHE', folder.at('cache'));
  cpSync(join(packageRoot(), 'examples/embeddings'), folder.at('embeddings'), { recursive: true });
  const { dataPlanes } = await cluster.up('--replicas', '1', '--data-planes', '1', '--workers', '1');
  urls.baton = `${dataPlanes[0]?.url}/function/embeddings`;
  await deploy();
  // The first start compiles the bytecode, which an artifact has already.
  await startPlain();
  print({ plainStartMs: await timeOf(async () => (urls.plain = await startPlain())) });
}, WAIT_MS);

afterAll(async () => {
  agent.destroy();
  plainProgram.abort();
  vi.unstubAllEnvs();
  await cluster.close().finally(() => folder.remove());
}, WAIT_MS);

it('returns the vectors of the plain program', async () => {
  const { body } = await embed(urls.baton);
  expect(body).toBe((await embed(urls.plain)).body);
  const { vectors } = JSON.parse(body) as { vectors: number[][] };
  expect(vectors.map(({ length }) => length)).toEqual([384, 384, 384]);
});

it('serves ten callers at 0.9 times the plain rate or more', { timeout: WAIT_MS }, async () => {
  const rates = { plain: 0, baton: 0 };
  for (let round = 0; round < ROUNDS; round++)
    for (const side of ['plain', 'baton'] as const) {
      const endMs = performance.now() + ROUND_MS;
      const untilEnd = () => until('the end of the round', () => performance.now() > endMs);
      rates[side] += (await rateDuring(urls[side], untilEnd)) / ROUNDS;
    }
  print({ ...rates, sandboxes: (await cluster.json<Sandbox[]>('get', 'sandboxes')).length });
  expect(rates.baton / rates.plain).toBeGreaterThanOrEqual(0.9);
});

it('is deployed again under load without a failed request', { timeout: WAIT_MS }, async () => {
  expect(await rateDuring(urls.baton, () => deploy('--env', 'VERSION=2'))).toBeGreaterThan(0);
});

it('resumes faster than it starts', { timeout: WAIT_MS }, async () => {
  const firstCallMs = async (keepPaused: string): Promise<number> => {
    await deploy(
      '--set',
      `keepPaused=${keepPaused}`,
      '--set',
      'stableWindow=2s',
      '--set',
      'scaleToZeroGrace=1s',
    );
    const isAtZero = async () =>
      (await cluster.json<Sandbox[]>('get', 'sandboxes')).every(({ state }) => state === 'paused');
    await until('scale zero', isAtZero, 120_000);
    return timeOf(async () => expect((await embed(urls.baton)).status).toBe(200));
  };
  const coldStartMs = await firstCallMs('0s');
  const resumeMs = await firstCallMs('1h');
  print({ coldStartMs, resumeMs });
  expect(resumeMs).toBeLessThan(coldStartMs / 2);
});
