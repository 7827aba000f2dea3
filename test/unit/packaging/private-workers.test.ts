/** A Worker that has no public address at Cloudflare gets none from baton. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { OWN_PLATFORM } from '../../../src/os/machine.ts';
import { plannedCode } from '../../../src/packaging/package-path.ts';
import { project } from './served.ts';

type Files = Readonly<Record<string, string>>;

const CODE = { 'src/index.js': 'export default { fetch: () => new Response("") };' };
const PAGE = { 'public/index.html': '<p>' };
const toml = (lines: string): Files => ({ ...CODE, 'wrangler.toml': `main = "src/index.js"\n${lines}` });
const PRIVATE = toml('workers_dev = false');
const withPackage = (manifest: object): Files => ({ ...PRIVATE, 'package.json': JSON.stringify(manifest) });

async function reasonFor(files: Files, path = '.', wranglerEnv?: string): Promise<string | undefined> {
  const workers = { platform: OWN_PLATFORM, node: process.versions.node, pythons: [] };
  const { closedBecause } = await plannedCode({
    path: join(project(files), path),
    wranglerEnv,
    origin: '',
    env: {},
    command: [],
    onLine: () => {},
    surroundings: () => Promise.resolve({ workers, variables: {}, secrets: [] }),
  });
  return closedBecause;
}

it.each<[string, Files, string?, string?]>([
  ['workers_dev is false', PRIVATE],
  ['its list of routes is empty', toml('workers_dev = false\nroutes = []')],
  ['its route is empty', toml('workers_dev = false\nroute = ""')],
  ['only versions have URLs', toml('workers_dev = false\npreview_urls = true')],
  [
    'only another environment has a route',
    toml('workers_dev = false\nenv.live.route = "a.test/*"'),
    '.',
    'none',
  ],
  ['its environment inherits workers_dev', toml('workers_dev = false\nenv.live.vars.A = 1'), '.', 'live'],
  [
    'its file is JSON',
    { ...CODE, 'wrangler.jsonc': '{ "main": "src/index.js", "workers_dev": false, } // a' },
  ],
  ['it has only assets', { ...PAGE, 'wrangler.toml': 'workers_dev = false\n[assets]\ndirectory = "public"' }],
  ['its entry is deployed alone', toml('workers_dev = false\n[ai]\nbinding = "AI"'), 'src/index.js'],
  ['the directory of its entry is deployed', PRIVATE, 'src'],
  ['a framework builds it', withPackage({ dependencies: { next: '15' }, scripts: { build: 'next build' } })],
])('is closed if %s', async (_, files, path, environment) => {
  expect(await reasonFor(files, path, environment)).toMatch(
    /wrangler\.\w+ has workers_dev = false and no route$/,
  );
});

it.each<[string, Files, string?, string?]>([
  ['a Worker at workers.dev', toml('')],
  ['a Worker with a route', toml('workers_dev = false\nroute = "a.test/*"')],
  [
    'a Worker with a domain',
    toml('workers_dev = false\n[[routes]]\npattern = "a.test"\ncustom_domain = true'),
  ],
  ['a Worker with one private environment', toml('env.test.workers_dev = false'), '.', 'none'],
  [
    'an environment that inherits a route',
    toml('route = "a.test/*"\nenv.live.workers_dev = false'),
    '.',
    'live',
  ],
  ['another module of the project', { ...PRIVATE, 'other.js': 'export default () => "";' }, 'other.js'],
  ['a site below the project', { ...PRIVATE, ...PAGE }, 'public'],
  [
    'a server beside it',
    {
      ...withPackage({ scripts: { start: 'node s.js' } }),
      's.js': 'require("http").createServer().listen(process.env.PORT);',
    },
  ],
])('leaves %s public', async (_, files, path, environment) => {
  expect(await reasonFor(files, path, environment)).toBeUndefined();
});

it('needs a choice for an entry that is deployed alone only if the environments differ in their address', async () => {
  const files = toml('env.live.workers_dev = false\nenv.test.vars.A = 1');
  await expect(reasonFor(files, 'src/index.js')).rejects.toThrow(/environments: live$/);
  expect(await reasonFor(files, 'src/index.js', 'live')).toContain('workers_dev = false');
  expect(await reasonFor(toml('env.test.vars.A = 1'), 'src/index.js')).toBeUndefined();
});
