/** By default, only the function itself, other functions and `baton invoke` reach a replaced revision. */
import { expect, it, onTestFinished } from 'vitest';
import { project } from '../unit/packaging/served.ts';
import { http } from './harness.ts';
import { clientOf } from './secret-cluster.ts';
import { sharedCluster } from './shared.ts';

const cluster = sharedCluster();
const get = (path: string): ReturnType<typeof http> =>
  http(`${cluster.view.dataPlanes[0]?.url}/function/${path}`);

function deploy(script: string, ...flags: string[]): Promise<unknown> {
  const directory = project({
    'dist/index.html': `<script type="module" crossorigin src="/${script}"></script>`,
    [`dist/${script}`]: `// ${script}`,
  });
  return cluster.json('deploy', directory, '--name', 'gallery-site', '--yes', ...flags);
}

it('a site hides its earlier revision, and still serves that revision’s scripts', async () => {
  onTestFinished(async () => {
    await cluster.run('delete', 'gallery-site');
  });
  const earlier = 'assets/index-BxKq3_aZ.js';
  await deploy(earlier);
  await deploy('assets/index-Dk7fQ2mW.js');
  expect((await get('gallery-site--1/')).status).toBe(404);
  expect((await get('gallery-site--2/')).status).toBe(200);
  expect((await get(`gallery-site/${earlier}`)).body).toBe(`// ${earlier}`);
});

it('a revision without traffic is for baton invoke and test calls, until a tag or oldRevisions opens it', async () => {
  onTestFinished(async () => {
    await cluster.run('delete', 'unlisted');
  });
  const directory = project({ 'index.js': 'export default (request, env) => env.V;' });
  const deployWith = (...flags: string[]): ReturnType<typeof cluster.run> =>
    cluster.run('deploy', directory, '--name', 'unlisted', ...flags);
  const status = async (): Promise<number> => (await get('unlisted--2')).status;
  await deployWith('--env', 'V=one');
  const { stderr } = await deployWith('--env', 'V=two', '--traffic', '0');
  const [, invoke = '', tag = ''] = /with: baton (.*); to give it a URL: baton (.*)/.exec(stderr) ?? [];
  expect(await status()).toBe(404);
  expect((await cluster.run(...invoke.split(' '))).stdout).toBe('two');
  const call = { name: 'unlisted--2', method: '', path: '', headers: {}, body: '' };
  const client = clientOf(cluster);
  onTestFinished(() => client.close());
  expect((await client.call('invokeFunction', call)).body).toBe('two');
  await cluster.json(...tag.split(' '));
  expect([await status(), (await get('unlisted--v2')).body]).toEqual([200, 'two']);
  await cluster.json('traffic', 'unlisted', '--untag', 'v2');
  expect(await status()).toBe(404);
  await deployWith('--set', 'oldRevisions=public');
  expect(await status()).toBe(200);
  await deployWith('--set', 'oldRevisions-');
  expect(await status()).toBe(404);
});
