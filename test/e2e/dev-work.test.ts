/** The work of `baton dev` for one save: the functions that it packages, and the bytes that it sends. */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { Command } from 'commander';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { systemLogger } from '../../src/adapters/system/logger.ts';
import { startDevCluster } from '../../src/bin/processes/dev-cluster.ts';
import type { DevCluster } from '../../src/dev/cluster.ts';
import { DevKeys } from '../../src/dev/dev-keys.ts';
import { DevLoop } from '../../src/dev/dev-loop.ts';
import { Notes } from '../../src/dev/dev-output.ts';
import { DevPlan } from '../../src/dev/dev-plan.ts';
import { FolderWatch } from '../../src/dev/folder-watch.ts';
import { LocalFunction } from '../../src/dev/local-function.ts';
import { OwnOutput } from '../../src/dev/own-output.ts';
import { Folder } from '../unit/cli/folder.ts';
import { http, until } from './harness.ts';

const NAMES = ['a', 'b', 'c', 'site'];
const PAGES = 100;
const PAGE_BYTES = 50_000;
const [folder, state] = [new Folder(), new Folder()];
const stopping = new AbortController();
const updates = vi.spyOn(LocalFunction.prototype, 'update');
let cluster: DevCluster;
let running: Promise<void>;

const serves = (path: string, text: string): Promise<unknown> =>
  until(text, async () => (await http(`${cluster.url}/function/${path}`)).body === text, 60_000);

/**
 * @returns the functions that were packaged until the check passed, and then until `a` had shown a later save
 */
async function updatedBy(file: string, text: string, check: () => Promise<unknown>): Promise<string[]> {
  updates.mockClear();
  writeFileSync(folder.at(file), text);
  await check();
  const mark = randomBytes(4).toString('hex');
  writeFileSync(folder.at('a.js'), `export default () => '${mark}';`);
  await serves('a', mark);
  return (updates.mock.contexts as LocalFunction[]).map(({ name }) => name);
}

beforeAll(async () => {
  vi.stubEnv('BATON_BUILD_CACHE', state.at('cache'));
  const importer = `import one from './lib.js'; import two from 'two'; export default () => one + two;`;
  const pages = Array.from({ length: PAGES }, (_, i) => [`site/${i}.html`, randomBytes(PAGE_BYTES)] as const);
  folder.write({
    'baton.yaml': 'functions: [{ path: a.js }, { path: b.js }, { path: c.js }, { path: site }]',
    'a.js': `export default () => 'a';`,
    'b.js': importer,
    'c.js': importer,
    'lib.js': `export default 'lib';`,
    'node_modules/two/index.js': `module.exports = '1';`,
    'site/index.html': 'home',
    ...Object.fromEntries(pages),
  });
  const output = new OwnOutput({ out: () => undefined, err: () => undefined, ask: undefined });
  const { terminal } = output;
  const fail = (error: Error): never => expect.unreachable(error.message);
  const options = { directory: state.path, port: 0, trustedProxies: [], requestTimeoutMs: undefined };
  cluster = await startDevCluster({ ...options, logger: systemLogger('silent'), onLine() {}, onFatal: fail });
  const { client } = cluster;
  const plan = new DevPlan(new Command().argument('<path>').parse([folder.path], { from: 'user' }), {});
  const findMissing = async (digests: readonly string[]): Promise<readonly string[]> =>
    (await client.call('findMissingParts', { digests: [...digests] })).missing;
  const session = {
    cluster,
    terminal,
    plan,
    destination: { batonVersion: 'test', findMissing },
    signal: stopping.signal,
    keys: new DevKeys(client, terminal),
    watch: new FolderWatch(fail),
    inspectors: undefined,
    withRelease: false,
    project: folder.path,
  };
  const first = { ...(await plan.read()), readMs: Infinity, code: new Map() };
  running = new DevLoop(plan, session, output, new Notes(terminal)).run(first);
  await until(
    'all functions',
    async () => (await client.call('listFunctions', {})).rows.length === NAMES.length,
  );
  await serves('site/', 'home');
});
afterAll(async () => {
  stopping.abort();
  await running;
  cluster.client.close();
  await cluster.stop();
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  for (const one of [folder, state]) one.remove();
});

it('a save packages only the functions that import the file', async () => {
  const check = (): Promise<unknown> => Promise.all([serves('b', 'new1'), serves('c', 'new1')]);
  expect(await updatedBy('lib.js', `export default 'new';`, check)).toEqual(['b', 'c', 'a']);
});

it('an installed package reaches the functions that import it', async () => {
  const check = (): Promise<unknown> => Promise.all([serves('b', 'new2'), serves('c', 'new2')]);
  expect(await updatedBy('node_modules/two/index.js', `module.exports = '2';`, check)).toEqual([
    'b',
    'c',
    'a',
  ]);
});

it('a save in a site sends only the parts that have changed', async () => {
  const uploads = vi.spyOn(cluster.client, 'upload');
  expect(await updatedBy('site/index.html', 'edited', () => serves('site/', 'edited'))).toEqual([
    'site',
    'a',
  ]);
  const sentBytes = uploads.mock.calls.reduce((sum, [content]) => sum + content.length, 0);
  expect(sentBytes).toBeLessThan((PAGES * PAGE_BYTES) / 4);
});
