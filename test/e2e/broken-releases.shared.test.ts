/** Real pre-fork servers, whose port may be open while their workers load the application. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, it } from 'vitest';
import { installedServers, SOURCES } from '../fixtures/python-servers.ts';
import { Folder } from '../unit/cli/folder.ts';
import { http, until, type Ran } from './harness.ts';
import { sharedCluster } from './shared.ts';

const GUNICORN = 'python3 -m gunicorn site_app:wsgi --bind $HOST:$PORT';

const cluster = sharedCluster();
const folder = new Folder();

beforeAll(() => {
  cpSync(installedServers(), folder.at('site'), { recursive: true });
  for (const name of ['site_app.py', 'cluster.cjs']) cpSync(join(SOURCES, name), folder.at(`site/${name}`));
});
afterAll(() => folder.remove());

it.concurrent.for([
  ['gunicorn-sync', GUNICORN],
  ['gunicorn-threads', `${GUNICORN} --threads 4`],
  [
    'uvicorn-workers',
    'python3 -m uvicorn site_app:asgi --workers 2 --lifespan off --host $HOST --port $PORT',
  ],
  ['node-cluster', 'node cluster.cjs'],
] as const)(
  '%s: a release that fails in its import is refused with its stack, and no request is lost',
  { timeout: 120_000 },
  async ([name, command], { expect }) => {
    const common = ['deploy', folder.at('site'), '--name', name, '--json'];
    const deploy = (...flags: string[]): Promise<Ran> =>
      cluster.run(...common, ...flags, '--', ...command.split(' '));
    const first = await deploy('--start-timeout', '60s');
    expect(first.code, first.stderr).toBe(0);
    const [url = ''] = (JSON.parse(first.stdout) as { urls: string[] }).urls;

    let refusal: Ran | undefined;
    // The servers that replace crashed workers fail only at the timeout.
    void deploy('--start-timeout', '12s', '--env', 'IS_BROKEN=1').then((ran) => (refusal = ran));
    const responses = new Set<string>();
    const call = async (): Promise<Ran | undefined> => {
      const before = refusal;
      const { status, body } = await http(url);
      responses.add(`${status} ${body}`);
      return before;
    };
    const { code, stdout, stderr } = await until('the end of the deployment', call, 60_000);

    expect(code).not.toBe(0);
    expect(stdout + stderr).toContain('the release is broken');
    expect(stdout + stderr).toMatch(/in read_settings|at readSettings/);
    expect([...responses]).toEqual(['200 served']);
    expect(await cluster.json('describe', 'function', name)).toMatchObject({ revision: 1 });
    await cluster.run('delete', name);
  },
);

it.concurrent(
  'gunicorn: a caller that leaves an endless stream frees its slot, and the sandbox stays',
  async ({ expect }) => {
    const flags = ['--name', 'events', '--concurrency', '1', '--max', '1', '--json'];
    const deployed = await cluster.run('deploy', folder.at('site'), ...flags, '--', ...GUNICORN.split(' '));
    const [url = ''] = (JSON.parse(deployed.stdout) as { urls: string[] }).urls;
    const firstEvent = async (): Promise<string | undefined> => {
      const { body, status } = await fetch(`${url}/events`);
      expect(status).toBe(200);
      for await (const bytes of body ?? []) return /^\S+(?=\n)/.exec(Buffer.from(bytes).toString())?.[0];
      return undefined;
    };
    const sandbox = await firstEvent();
    expect(sandbox).toBeDefined();
    expect([await firstEvent(), await firstEvent()]).toEqual([sandbox, sandbox]);
    await cluster.run('delete', 'events');
  },
);
