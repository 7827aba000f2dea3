/** These run real package managers, and download Yarn from npm's registry. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { FakeCluster } from '../unit/packaging/fake-cluster.ts';
import { folder, project } from '../unit/packaging/served.ts';

const withHook = (postinstall: string) => ({ scripts: { postinstall, build: 'true' } });

it.each([
  ['the output of a hook', withHook('cp lib/text made'), 'made'],
  ['the output of a hook that cannot run twice', withHook('mkdir made && cp lib/text made'), 'made/text'],
  [
    'a package that Yarn copies',
    { packageManager: 'yarn@1.22.22', dependencies: { lib: 'file:./lib' } },
    'node_modules/lib/text',
  ],
])('an edit reaches %s', async (_title, manifest, path) => {
  vi.stubEnv('BATON_BUILD_CACHE', folder());
  vi.stubEnv('YARN_DISABLE_SELF_UPDATE_CHECK', 'true');
  const cluster = new FakeCluster(folder());
  const app = project({
    'package.json': JSON.stringify(manifest),
    'server.js': '',
    'lib/package.json': JSON.stringify({ name: 'lib', version: '1.0.0' }),
  });
  for (const text of ['one', 'two']) {
    writeFileSync(join(app, 'lib/text'), text);
    const packaged = await cluster.deploy(app, { command: ['node', 'server.js'], build: true });
    expect(readFileSync(join(await cluster.unpack(packaged), path), 'utf8')).toBe(text);
  }
});
