/** Replicas, data planes and workers get their Node flags however they are started. */
import { fork, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { expect, it } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { missingFlags, roleFlags } from '../../src/os/role-flags.ts';

const REPORT = `process.on('exit', () => console.log(JSON.stringify({ pid: process.pid, flags: process.execArgv })))`;

/**
 * Starts it as units and containers do.
 * @returns the flags that it has when it fails for lack of its configuration
 */
function flagsOf(command: readonly string[], options = ''): string[] {
  const { pid, stdout, stderr } = spawnSync(
    process.execPath,
    ['--', batonProgram(), ...command, '--config', 'no such fïle.yaml'],
    {
      encoding: 'utf8',
      env: {
        ...process.env,
        NODE_OPTIONS: `${options} --import=data:text/javascript,${encodeURIComponent(REPORT)}`,
      },
    },
  );
  const report = JSON.parse(stdout) as { pid: number; flags: string[] };
  expect(stderr).toContain('no such fïle.yaml');
  expect(report.pid).toBe(pid);
  return report.flags;
}

it.each(['control-plane', 'data-plane', 'worker'] as const)(
  'baton %s adds its flags, under the same pid',
  (role) => {
    expect(flagsOf([role])).toEqual(roleFlags(role));
  },
);

it.each(['json', 'advanced'] as const)(
  'keeps an IPC channel of the kind %s to its parent',
  async (serialization) => {
    const report = `--import=data:text/javascript,process.on('exit', () => process.send(process.execArgv))`;
    const child = fork(batonProgram(), ['worker', '--config', 'missing.yaml'], {
      execArgv: [report],
      serialization,
      stdio: 'ignore',
    });
    expect(await once(child, 'message')).toContainEqual([...roleFlags('worker'), report]);
  },
);

it('other commands get none', () => {
  expect(flagsOf(['recover', '--force'])).toEqual([]);
});

it('a flag of the operator takes precedence', () => {
  expect(flagsOf(['worker'], '--max_semi_space_size=8').join()).not.toContain('semi-space');
  expect(missingFlags(['--no-memory-reducer'], ['--memory-reducer'])).toEqual([]);
});

it('reads its configuration from an inherited descriptor', () => {
  const line = '"$0" "$1" worker --config /dev/fd/3 3<<END\n{}\nEND';
  const { stderr } = spawnSync('sh', ['-c', line, process.execPath, batonProgram()], { encoding: 'utf8' });
  expect(stderr).toContain('cluster: missing');
});

it('on a small host, the worker and the replica have a small young generation', () => {
  expect(roleFlags('worker', 1_024)).toContain('--max-semi-space-size=4');
  expect(roleFlags('worker', 2_048)).toContain('--max-semi-space-size=32');
  expect(roleFlags('control-plane', 1_024)).toContain('--max-semi-space-size=4');
  expect(roleFlags('data-plane', 1_024)).toContain('--max-semi-space-size=32');
});

it('only a small host or container returns memory at rest', () => {
  expect(roleFlags('data-plane', 1_024)).not.toContain('--no-memory-reducer');
  expect(roleFlags('data-plane', 2_048)).toContain('--no-memory-reducer');
});
