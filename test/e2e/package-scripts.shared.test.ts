/** A project's scripts run on a worker as under its own package manager, which the worker lacks. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Folder } from '../unit/cli/folder.ts';
import { http } from './harness.ts';
import { sharedCluster } from './shared.ts';

const cluster = sharedCluster();
const folder = new Folder();
const NAME = 'package-scripts';
const manifest = (name: string, scripts: object, more: object = {}): string =>
  JSON.stringify({ name, version: '1.2.3', scripts, ...more });
let deployment = { stdout: '', stderr: '' };

beforeAll(async () => {
  folder.write({
    'package.json': manifest(
      'shop',
      {
        start: 'pnpm run seed && pnpm --filter api serve',
        migrate: 'sh migrate.sh',
        preseed: 'echo before',
        seed: 'echo $npm_package_name $npm_package_version $npm_lifecycle_event',
        postseed: 'echo after',
        fail: 'exit 7',
        postfail: 'echo unreached',
      },
      { devEngines: { packageManager: { name: 'pnpm', version: '12.31.0', onFail: 'download' } } },
    ),
    'migrate.sh': 'pnpm run seed migrated',
    'pnpm-workspace.yaml': "packages:\n  - 'apps/*' # all\n  - '!apps/old'\nother:\n  - tools\n",
    'node_modules/.bin/greet': '#!/bin/sh\necho "hello $1"',
    'apps/api/package.json': manifest(
      '@shop/api',
      { serve: 'node web.js', who: 'echo api' },
      { devDependencies: { db: '*' } },
    ),
    'apps/api/web.js': `require('http').createServer((_, out) => out.end(process.env.npm_package_name)).listen(process.env.PORT);`,
    'apps/db/package.json': manifest('db', { who: 'echo db' }),
    'apps/old/package.json': manifest('old', { who: 'echo old' }),
    'tools/package.json': manifest(
      'tools',
      { prewho: 'echo before', who: 'echo tools' },
      { packageManager: 'yarn@4.19.0', workspaces: ['*'] },
    ),
  });
  const flags = ['--name', NAME, '--no-build', '--release', 'pnpm run migrate', '--json'];
  const ran = await cluster.run('deploy', folder.path, ...flags);
  expect(ran.code, ran.stderr).toBe(0);
  deployment = ran;
});
afterAll(() => folder.remove());

const run = (line: string): ReturnType<typeof cluster.run> =>
  cluster.run('run', NAME, '--', 'sh', '-c', line);

it('the start script and the release command call other scripts, whatever devEngines says', async () => {
  expect(deployment.stderr).toContain('shop 1.2.3 seed migrated');
  const { urls } = JSON.parse(deployment.stdout) as { readonly urls: readonly string[] };
  expect((await http(`${urls[0]}/`)).body).toBe('@shop/api');
});

it.each([
  ['pnpm seed "a b"', 'before\nshop 1.2.3 seed a b\nafter\n'],
  ['npm run --silent seed', 'before\nshop 1.2.3 seed\nafter\n'],
  ['yarn --silent run seed -- -x', 'before\nshop 1.2.3 seed -x\nafter\n'],
  ['pnpm greet you && pnpm exec greet me', 'hello you\nhello me\n'],
  ['pnpm -r who', 'db\napi\n'],
  ['pnpm --filter=@shop/api... run who && pnpm -F ./apps/db who', 'db\napi\ndb\n'],
  ['yarn workspace db who && yarn workspaces foreach -At run who', 'db\ndb\napi\n'],
  ['pnpm -C apps/db who && cd apps/api && pnpm who && pnpm -w greet root', 'db\napi\nhello root\n'],
  ['cd tools && yarn who && pnpm who', 'tools\nbefore\ntools\n'],
  ['pnpm run --if-present absent; pnpm fail; echo $?', '7\n'],
])('%s', async (line, stdout) => {
  expect(await run(line)).toMatchObject({
    code: 0,
    stdout,
    stderr: expect.not.stringMatching(/grep|warn/) as unknown,
  });
});

it('a filter that matches no package fails, so that no migration is skipped in silence', async () => {
  const { code, stdout, stderr } = await run('pnpm --filter absent who');
  expect(code).toBe(1);
  expect(stdout + stderr).toContain('no package that was deployed matches absent');
});
