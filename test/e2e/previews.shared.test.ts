/** A preview as the command line deploys it: its hosts, and the tokens that reach it. */
import { expect, it } from 'vitest';
import { project } from '../unit/packaging/served.ts';
import { http, until } from './harness.ts';
import { sharedCluster } from './shared.ts';

const cluster = sharedCluster();

it('names its own hosts, and belongs to no longer prefix than its function', async () => {
  const directory = project({
    'baton.yaml': `name: atlas
path: ./worker
routes: [atlas.example.org]
cors: https://atlas.example.org
env: { TILES: "https://atlas.example.org/tiles" }`,
    'worker/wrangler.json': '{ "main": "main.js", "vars": { "HOME_PAGE": "https://atlas.example.org" } }',
    'worker/main.js': 'export default { fetch: (_, env) => Response.json([env.TILES, env.HOME_PAGE]) };',
  });
  const deployed = await cluster.run('deploy', directory, '--preview', 'draft', '--expires', '90d');
  expect(deployed.code, deployed.stderr).toBe(0);
  const origin = 'https://draft.atlas.example.org';
  const response = await until('the route', async () => {
    const headers = { host: 'draft.atlas.example.org', origin };
    const one = await http(cluster.view.dataPlanes[0]?.url ?? '', { headers });
    return one.status === 200 && one;
  });
  expect(JSON.parse(response.body)).toEqual([`${origin}/tiles`, origin]);
  expect(response.headers).toMatchObject({
    'access-control-allow-origin': origin,
    'x-robots-tag': 'noindex',
  });

  const expiry = async (): Promise<number | undefined> =>
    (await cluster.json<{ rows: { name: string; expiresMs: number }[] }>('preview', 'list')).rows.find(
      ({ name }) => name === 'draft',
    )?.expiresMs;
  await cluster.json('deploy', directory, '--preview', 'draft');
  expect(await expiry(), 'an omitted --expires keeps the later expiry').toBeGreaterThan(
    Date.now() + 89 * 86_400_000,
  );

  expect((await cluster.run('trigger', 'atlas--draft')).stderr).toContain(
    'a preview has no triggers; run baton invoke --async atlas--draft',
  );

  const created = await cluster.run('token', 'create', 'atlas', '--role', 'deploy', '--prefix', 'atlas-');
  const token = ['--token', created.stdout.trim()];
  for (const command of ['get function atlas--draft', 'key create atlas--draft mine', 'delete atlas--draft'])
    expect((await cluster.run(...command.split(' '), ...token)).stderr).toContain(
      'belongs to the function atlas',
    );
  expect((await cluster.run('preview', 'delete', 'draft', ...token)).code).not.toBe(0);
  await cluster.json('token', 'revoke', 'atlas');
  expect(await cluster.json('preview', 'delete', 'draft')).toMatchObject({ functions: ['atlas--draft'] });
});

it('leaves out configuration that sets one of its own secrets', async () => {
  const directory = project({
    'server.cjs': "require('http').createServer((_, response) => response.end()).listen(process.env.PORT);",
    'compose.yaml': 'MAP_KEY: abc',
  });
  const flags = ['--name', 'chart', '--preview', 'own'];
  const deploy = (...more: string[]) =>
    cluster.run('deploy', directory, ...flags, ...more, '--', 'node', 'server.cjs');
  expect((await deploy()).stderr).not.toContain('not packaged');
  await cluster.json('secret', 'set', 'chart--own', 'MAP_KEY', '--from-file', `${directory}/compose.yaml`);
  const { stdout, stderr } = await deploy('--plan');
  expect(stdout + stderr).toContain('compose.yaml (sets a secret of the function)');
  await cluster.json('preview', 'delete', 'own');
});
