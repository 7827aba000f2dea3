/** The README's installation: the tarball of `npm pack` runs a cluster in a project, without the checkout. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { manifestOf } from '../../src/hosting/host/releases/package-copy.ts';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { Folder } from '../unit/cli/folder.ts';
import { http, TestCluster, type ClusterView } from './harness.ts';

const run = promisify(execFile);

it(
  'the installed tarball starts a cluster, and serves functions and the dashboard',
  { timeout: 600_000 },
  async () => {
    const project = new Folder();
    onTestFinished(() => project.remove());
    const cluster = new TestCluster();
    onTestFinished(() => cluster.close());
    const inProject = async (program: string, ...args: string[]): Promise<string> =>
      (await run(program, args, { cwd: project.path })).stdout;
    const baton = (...args: string[]): Promise<string> => inProject('node_modules/.bin/baton', ...args);
    const json = async <T>(...args: string[]): Promise<T> =>
      JSON.parse(await baton(...args, '--dir', cluster.dir, '--json')) as T;
    const responseOf = async (path: string): Promise<unknown> => {
      const { urls } = await json<{ urls: string[] }>('deploy', path);
      return http(urls[0] ?? '');
    };
    project.write({
      'package.json': '{ "private": true }',
      'hello.ts': readFileSync(join(packageRoot(), 'examples/hello.ts')),
      'site/index.html': '<h1>A site</h1>',
      'greeter/lambda_function.py': 'def lambda_handler(event, context):\n    return "Hello from Python"\n',
    });

    await run('npm', ['pack', '--pack-destination', project.path], { cwd: packageRoot() });
    const { version } = manifestOf(packageRoot());
    await inProject('npm', 'install', '--save-dev', '--no-audit', `./baton-${version}.tgz`);
    expect(await baton('--version')).toContain(version);

    cluster.view = await json<ClusterView>('up', '--detach');
    for (const { pid } of cluster.view.replicas)
      expect(readFileSync(`/proc/${pid}/cmdline`, 'utf8')).toContain(project.at('node_modules/baton/'));
    expect(await responseOf('hello.ts')).toMatchObject({
      status: 200,
      body: expect.stringContaining('hello, world'),
    });
    expect(await responseOf('site')).toMatchObject({ status: 200, body: '<h1>A site</h1>' });
    expect(await responseOf('greeter')).toMatchObject({
      status: 200,
      body: expect.stringContaining('Hello from Python'),
    });
    expect(await http(cluster.dashboard())).toMatchObject({
      status: 200,
      body: expect.stringContaining('<script'),
    });

    await baton('down', '--dir', cluster.dir);
    await expect(http(cluster.dashboard())).rejects.toThrow('ECONNREFUSED');
  },
);
