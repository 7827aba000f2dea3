/** A deployment keeps, resets and shows keys as the manual says. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { project } from '../unit/packaging/served.ts';
import { http } from './harness.ts';
import { sharedCluster } from './shared.ts';

const cluster = sharedCluster();
const urlOf = (path: string): string => `${cluster.view.dataPlanes[0]?.url}/function/${path}`;
const HELLO = { 'hello.mjs': 'export default () => "hello";' };

async function specOf(name: string): Promise<Record<string, unknown>> {
  return (
    JSON.parse((await http(`${cluster.view.replicas[0]?.http}/v1/functions/${name}`)).body) as {
      spec: Record<string, unknown>;
    }
  ).spec;
}

it('a SAM project keeps the values of the parameters that samconfig overrides', async () => {
  const directory = project({
    'app.mjs': 'export const handler = async () => ({ statusCode: 200, body: process.env.TABLE });',
    'template.yaml': `Transform: AWS::Serverless-2016-10-31
Parameters:
  Rate: { Type: String, Default: rate(1 hour) }
  Table: { Type: String, Default: orders }
  Secs: { Type: Number, Default: 300 }
Resources:
  Job:
    Type: AWS::Serverless::Function
    Properties:
      Handler: app.handler
      Runtime: nodejs20.x
      Timeout: !Ref Secs
      Environment: { Variables: { TABLE: !Ref Table } }
      Events:
        A: { Type: HttpApi, Properties: { Path: /t, Method: get } }
        B: { Type: Schedule, Properties: { Schedule: !Ref Rate } }`,
  });
  await cluster.json('deploy', directory, '--name', 'dk-sam');
  writeFileSync(
    join(directory, 'samconfig.toml'),
    '[staging.deploy.parameters]\nparameter_overrides = "Rate=x Table=y Secs=6"',
  );
  const { stdout, stderr } = await cluster.run('deploy', directory, '--name', 'dk-sam');
  expect(stdout).toContain('dk-sam, unchanged');
  expect(stderr).toContain('baton cannot determine the value: env.TABLE, timeoutMs, triggers');
  expect((await http(urlOf('dk-sam/t'))).body).toBe('orders');
  expect(await specOf('dk-sam')).toMatchObject({ timeoutMs: 300_000, triggers: [{ every: '1 hour' }] });
});

it('a key that a full file omits returns to its default, and the plan shows that', async () => {
  const file = join(project(HELLO), 'baton.yaml');
  const write = (keys: object): void =>
    writeFileSync(file, JSON.stringify({ name: 'dk-full', path: 'hello.mjs', ...keys }));
  write({ concurrency: 4, target: 4, memory: '64Mi', env: { FIX: 'secret' } });
  await cluster.json('deploy', file, '--no-trial');
  const {
    artifact: _a,
    artifactBytes: _b,
    entry: _e,
    runtime: _r,
    target: _t,
    ...full
  } = await specOf('dk-full');
  write({ ...full, concurrency: 32, env: {} });
  const plan = (await cluster.run('deploy', file, '--plan')).stdout;
  expect(plan.match(/^ {2}remove .*/gm)).toEqual(['  remove   env.FIX', '  remove   target=4']);
  await cluster.json('deploy', file, '--no-trial');
  expect(await specOf('dk-full')).toMatchObject({ target: 32 });
  expect(await cluster.json('deploy', file, '--no-trial', '--set', 'memory-')).toMatchObject({
    changes: ['resources.memoryMiB'],
    removed: ['resources.memoryMiB'],
  });
});

it('a plan refuses a route that another function has, unless the same file moves it', async () => {
  const file = join(project(HELLO), 'baton.yaml');
  const write = (holder: string): void => {
    const functions = ['dk-a', 'dk-b'].map((name) => ({
      name,
      path: 'hello.mjs',
      routes: name === holder ? ['dk.example.com'] : [],
    }));
    writeFileSync(file, JSON.stringify({ functions }));
  };
  write('dk-a');
  await cluster.json('deploy', file, '--no-trial');
  write('dk-b');
  expect((await cluster.run('deploy', file, '--plan')).stdout).toContain('remove   routes=dk.example.com');
  expect(await cluster.baton('deploy', file, '--plan', '--name', 'dk-b')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('belongs to dk-a'),
  });
});

it('a plan refuses two functions that exchange their routes, as the deployment does', async () => {
  const file = join(project(HELLO), 'baton.yaml');
  const write = (...routes: readonly string[]): void => {
    const functions = routes.map((route, i) => ({ name: `dkx-${i}`, path: 'hello.mjs', routes: [route] }));
    writeFileSync(file, JSON.stringify({ functions }));
  };
  write('dkx-a.example.com', 'dkx-b.example.com');
  await cluster.json('deploy', file, '--no-trial');
  write('dkx-b.example.com', 'dkx-a.example.com');
  expect(await cluster.baton('deploy', file, '--plan')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('belongs to dkx-0'),
  });
});

it('a plan counts the functions of a file towards a quota together', async () => {
  const file = join(project(HELLO), 'baton.yaml');
  const write = (...mins: readonly number[]): void => {
    const functions = mins.map((min, i) => ({ name: `dkq-${i}`, path: 'hello.mjs', min }));
    writeFileSync(file, JSON.stringify({ functions }));
  };
  await cluster.json('quota', 'set', 'dkq-', '--sandboxes', '1');
  onTestFinished(async () => {
    await cluster.json('delete', 'dkq-0', 'dkq-1');
    await cluster.json('quota', 'delete', 'dkq-');
  });
  write(1, 0);
  await cluster.json('deploy', file, '--no-trial');
  write(0, 1);
  expect((await cluster.baton('deploy', file, '--plan')).code).toBe(0);
  write(0, 1, 1);
  expect(await cluster.baton('deploy', file, '--plan')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('dkq-2 exceeds the sandboxes quota'),
  });
});

it('other functions reach a protected route only while the project is internal, whichever revision serves', async () => {
  const directory = project({
    'app.mjs':
      'export const handler = async (event) => ({ statusCode: 200, body: JSON.stringify(event.headers) });',
    'serverless.yml': `service: shop
provider: { name: aws }
functions:
  api: { handler: app.handler, events: [{ http: GET items }, { http: { method: get, path: admin, private: true } }] }`,
  });
  const front = project({
    'front.mjs': 'export default () => fetch(`${process.env.BATON_URL}/function/dk-shop/admin`);',
  });
  const deploy = ['deploy', directory, '--name', 'dk-shop', '--access'];
  await Promise.all([
    cluster.json(...deploy, 'internal'),
    cluster.json('deploy', join(front, 'front.mjs'), '--name', 'dk-front'),
  ]);
  expect(await http(urlOf('dk-front'))).toMatchObject({
    status: 200,
    body: expect.not.stringContaining('x-baton-access'),
  });
  expect(await cluster.json(...deploy, 'public')).toMatchObject([{ revision: 1 }, { revision: 1 }]);
  expect((await http(urlOf('dk-front'))).status).toBe(403);
  expect((await http(urlOf('dk-shop/admin'), { headers: { 'x-baton-access': 'internal' } })).status).toBe(
    403,
  );

  // A stored revision of 0.10 has the access itself.
  const spec = await specOf('dk-shop');
  const { BATON_LAMBDA_PROJECT: facts = '' } = spec['env'] as Record<string, string>;
  const env = { BATON_LAMBDA_PROJECT: facts.replace('readsAccess', 'isInternal') };
  const put = (keys: object): Promise<unknown> =>
    http(`${cluster.view.replicas[0]?.http}/v1/functions/dk-shop`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ ...spec, ...keys }),
    });
  await put({ env, access: 'internal' });
  expect((await http(urlOf('dk-front'))).status).toBe(200);
  await put({ access: 'public' });
  await cluster.json('rollback', 'dk-shop', '--to', '2');
  expect((await http(urlOf('dk-front'))).status).toBe(403);
});
