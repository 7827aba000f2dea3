/**
 * `baton run` under the other OCI runtimes, each of which passes pipes and terminals in its own way.
 * runs.shared.test.ts has crun.
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { assertTerminal, assertUnchangedBytes, atTerminal } from './attached.ts';
import { baton, TestCluster, until } from './harness.ts';

const { canIsolate } = await examineHost({ runtime: 'crun' });
const runtimes = ['runc', 'runsc'].filter((name) => spawnSync(name, ['--version']).status === 0);

describe.runIf(canIsolate).each(runtimes)('a run under %s', (ociRuntime) => {
  const cluster = new TestCluster();
  const run = ['run', 'hello', '--dir', cluster.dir];
  let worker: ChildProcess | undefined;

  beforeAll(async () => {
    await cluster.up('--replicas', '1', '--data-planes', '1', '--workers', '1', '--isolation', 'jail');
    await cluster.baton('stop', 'w1');
    const config = join(cluster.dir, 'w1', `${ociRuntime}.json`);
    const settings = JSON.parse(readFileSync(join(cluster.dir, 'w1', 'config.json'), 'utf8')) as object;
    writeFileSync(config, JSON.stringify({ ...settings, ociRuntime }));
    worker = spawn(process.execPath, [batonProgram(), 'worker', '--config', config], { stdio: 'ignore' });
    await until('the worker', async () => {
      const [row] = await cluster.json<{ state: string; isolation: string }[]>('get', 'workers');
      return row?.state === 'alive' && row.isolation.includes(ociRuntime);
    });
    await cluster.json('deploy', 'examples/hello.ts', '--no-trial');
  });
  afterAll(async () => {
    if (worker?.kill() === true) await once(worker, 'exit');
    await cluster.close();
  });

  it('passes bytes and the exit status unchanged', () => assertUnchangedBytes(run));

  it('has a terminal, with resizing and Ctrl-C', () => assertTerminal(run));

  // gVisor chooses a descriptor at random, and takes stderr in one of eight runs.
  if (ociRuntime === 'runsc')
    it('has its terminal every time', { timeout: 300_000 }, async () => {
      for (let i = 0; i < 30; i++) {
        const session = await atTerminal(
          [...run, '--', 'perl', '-e', 'exit !(-t STDIN && -t STDOUT && -t STDERR)'],
          [],
        );
        expect(session.code, session.output).toBe(0);
      }
    });

  it('gives a program that is no shell its SIGWINCH and SIGINT', async () => {
    const script = `for (const name of ['SIGWINCH', 'SIGINT']) process.on(name, () => console.log('got', name));
      process.on('SIGINT', () => process.exit(4)); process.stdin.resume(); console.log('waiting');`;
    const session = await atTerminal(
      [...run, '--', 'node', '-e', script],
      [
        { after: 'waiting', size: [40, 77] },
        { after: 'got SIGWINCH', keys: '\u0003' },
      ],
    );
    expect(session, session.output).toMatchObject({ code: 4, stepsLeft: 0 });
  });

  it('gets SIGTERM at its timeout', async () => {
    const line = `trap 'echo terminated; exit' TERM; sleep 600 & wait`;
    expect(await baton(...run, '--timeout', '5s', '--', line)).toMatchObject({
      code: 124,
      stdout: 'terminated\n',
    });
  });
});
