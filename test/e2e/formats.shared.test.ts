/** Projects in other formats than baton's own, through the command line. */
import { expect, it } from 'vitest';
import { project } from '../unit/packaging/served.ts';
import { http } from './harness.ts';
import { sharedCluster } from './shared.ts';

const cluster = sharedCluster();
const urlOf = (path: string): string => `${cluster.view.dataPlanes[0]?.url}/function/${path}`;

it('serves a static site without its hidden files', async () => {
  const directory = project({ 'index.html': '<h1>home</h1>', 'style.css': 'h1{}', '.env': 'A=1' });
  await cluster.json('deploy', directory, '--name', 'formats-site');
  expect(await http(urlOf('formats-site/'))).toMatchObject({ status: 200, body: '<h1>home</h1>' });
  expect((await http(urlOf('formats-site/style.css'))).headers['content-type']).toBe(
    'text/css; charset=utf-8',
  );
  expect((await http(urlOf('formats-site/.env'))).status).toBe(404);
});

it('runs a Lambda handler beside assets, which the next deployment keeps', async () => {
  const directory = project({
    'index.mjs': `export const handler = async () => ({ statusCode: 401, body: 'no' });`,
    'public/a.txt': 'file',
  });
  const deploy = ['deploy', directory, '--name', 'formats-lambda'];
  await cluster.json(...deploy, '--set', 'assets=public');
  expect(await http(urlOf('formats-lambda/a.txt'))).toMatchObject({ status: 200, body: 'file' });
  expect(await http(urlOf('formats-lambda/'))).toMatchObject({ status: 401, body: 'no' });
  expect(await http(urlOf('formats-lambda/.index.mjs.map'))).toMatchObject({ status: 401, body: 'no' });
  await cluster.json(...deploy);
  expect(await http(urlOf('formats-lambda/a.txt'))).toMatchObject({ status: 200, body: 'file' });
});
