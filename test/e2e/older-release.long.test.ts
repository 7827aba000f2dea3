/**
 * This release refuses to change a running cluster or a host of the release before the last one, and names
 * the ways that work.
 */
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFailed, onTestFinished } from 'vitest';
import {
  LAST_RELEASE,
  previousCheckout,
  previousProgram,
  REFUSED_RELEASE,
} from '../../cluster/testbed/previous-release.ts';
import { batonVersion } from '../../src/bin/version.ts';
import { recordFile } from '../../src/hosting/host/record.ts';
import { releasesOf } from '../../src/hosting/host/releases/release.ts';
import { TestHost, TestHosts } from '../setup/hosts.ts';
import { TestCluster, type Ran } from './harness.ts';

const LONG = { timeout: 1_200_000 };
const BOTH_WAYS = `upgrade to ${LAST_RELEASE.name} first, or stop the whole cluster and start it with`;
const THROUGH_LAST = `first upgrade all hosts to ${LAST_RELEASE.name}`;

function expectRefusal({ code, stderr }: Ran, subject: string, way: string): void {
  expect(code, stderr).not.toBe(0);
  expect(stderr).toContain(`${subject} runs a release before ${LAST_RELEASE.name}`);
  expect(stderr).toContain(way);
}

it('a local cluster is refused while it runs, and serves its functions after down and up', LONG, async () => {
  const cluster = new TestCluster();
  onTestFinished(() => cluster.close());
  const older = async (...args: string[]): Promise<string> => {
    const argv = [previousProgram(REFUSED_RELEASE), '--dir', cluster.dir, ...args];
    return (await promisify(execFile)(process.execPath, argv)).stdout;
  };
  await older('up', '--detach', '--workers', '1', '--data-planes', '1');
  await older('deploy', 'examples/hello.ts');
  await older('stop', 'r3');
  const state = async (): Promise<unknown> => [
    await older('audit', '--json'),
    readFileSync(join(cluster.dir, 'cluster.json'), 'utf8'),
    readdirSync(join(cluster.dir, 'r3')),
  ];
  const before = await state();

  for (const command of [
    ['deploy', 'examples/hello.ts', '--env', 'A=1'],
    ['delete', 'hello'],
    ['drain', 'w1'],
    ['token', 'create', 'ci', '--role', 'view'],
    ['up', '--detach', '--workers', '2'],
    ['start', 'r3'],
    ['dashboard', '--no-open'],
  ])
    expectRefusal(await cluster.baton(...command), 'the cluster', BOTH_WAYS);
  expect(await state()).toEqual(before);
  expect((await cluster.baton('status')).stdout).toContain(`${REFUSED_RELEASE.name}.0`);

  expect((await cluster.baton('down')).code).toBe(0);
  await cluster.up();
  expect((await cluster.baton('invoke', 'hello', '?name=you')).stdout).toContain('you');
  expect((await cluster.baton('deploy', 'examples/hello.ts', '--env', 'A=1')).code).toBe(0);
});

it('hosts are refused until all of them have been upgraded to the last release', LONG, async () => {
  const hosts = new TestHosts();
  onTestFinished(() => hosts.close(), 120_000);
  onTestFailed(() => console.log(hosts.logs()));
  const program = previousProgram(REFUSED_RELEASE);
  const [first, worker, added] = [hosts.add({ program }), hosts.add({ program }), hosts.add()];
  const { workerToken } = await first.init();
  await worker.join(first, workerToken);
  await first.json('deploy', 'examples/hello.ts');
  const tarball = await hosts.pack();
  const last = previousCheckout(LAST_RELEASE);
  const withProgram = (host: TestHost, own?: string): TestHost =>
    new TestHost(host.dir, host.address, own === undefined ? {} : { program: own });
  const expectUnchanged = async (host: TestHost, subject: string): Promise<void> => {
    const { paths } = host;
    const state = (): unknown => [host.pids(), realpathSync(paths.current), readdirSync(releasesOf(paths))];
    const before = state();
    expectRefusal(await host.baton('host', 'upgrade', tarball), subject, THROUGH_LAST);
    expect(state()).toEqual(before);
  };

  await expectUnchanged(first, 'this host');
  await expectUnchanged(withProgram(first), 'this host');
  const members = async (): Promise<string[]> =>
    (await first.json<{ rows: { address: string }[] }>('host', 'list')).rows.map(({ address }) => address);
  const before = await members();
  const joined = await added.baton(
    'host',
    'join',
    first.address,
    '--token',
    workerToken,
    ...added.setupFlags,
  );
  expectRefusal(joined, 'the cluster', THROUGH_LAST);
  expect(recordFile.read(added.paths)).toBeUndefined();
  expect(existsSync(releasesOf(added.paths))).toBe(false);
  expect(await members()).toEqual(before);

  // This host is recent enough itself, and has no API token with which it could list the others.
  const recent = hosts.add({ program: previousProgram(LAST_RELEASE) });
  await recent.join(first, workerToken);
  await expectUnchanged(recent, 'the cluster');

  await first.json('host', 'upgrade', last);
  await expectUnchanged(withProgram(first, previousProgram(LAST_RELEASE)), `host ${worker.address}`);
  await worker.json('host', 'upgrade', last);
  for (const host of [first, worker]) {
    const upgraded = await withProgram(host, previousProgram(LAST_RELEASE)).json('host', 'upgrade', tarball);
    expect(upgraded).toMatchObject({ to: batonVersion() });
  }
  expect((await withProgram(first).baton('invoke', 'hello', '?name=you')).stdout).toContain('you');
  const downgrade = await withProgram(worker).baton('host', 'upgrade', previousCheckout(REFUSED_RELEASE));
  expect(downgrade.stderr).toContain('is older than the preceding release');
});
