/**
 * Placement in a cgroup of version 2. It needs no controllers, so a host with version 1 can mount the
 * hierarchy too.
 */
import { spawnSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Keeper, quoted } from '../../../src/sandbox/jail/keeper.ts';
import { startRuntime } from '../../../src/sandbox/jail/runtime-start.ts';
import { textOf } from '../../../src/os/kernel-files.ts';

const isAllowed =
  spawnSync('unshare', ['--mount', 'sh', '-c', 'mount -t cgroup2 none /mnt && test -w /mnt']).status === 0 &&
  textOf('/proc/sys/fs/leases-enable') === '1\n';

describe.runIf(isAllowed)('a runtime under cgroup v2', () => {
  let keeper: Keeper;
  let folder: string;
  let cgroup: string;
  let mounts: number;
  let count = 0;

  beforeAll(async () => {
    keeper = new Keeper();
    folder = mkdtempSync(join(tmpdir(), 'baton-placed-'));
    cgroup = join(folder, 'cgroups', basename(folder));
    const [own, tree] = [quoted(folder), quoted(join(folder, 'cgroups'))];
    await keeper.run(
      `mount -t tmpfs none ${own} && mkdir ${tree} && mount -t cgroup2 none ${tree} && mkdir ${quoted(cgroup)}`,
    );
    await keeper.atEnd(`rmdir ${quoted(cgroup)}`);
    mounts = openSync(`/proc/${Number(await keeper.run('echo $$'))}/ns/mnt`, 'r');
  });

  afterAll(async () => {
    closeSync(mounts);
    await keeper.close();
    rmSync(folder, { recursive: true });
  });

  /** A shell script plays the runtime, with the configuration's path as $0. @returns its output */
  async function run(script: string, into = cgroup): Promise<string> {
    const file = join(folder, `config-${++count}`);
    const plan = {
      ...{ argv: ['/bin/sh', '-c', script, file], env: { PATH: keeper.path }, mounts, network: undefined },
      ...{ cgroup: { folder: into }, input: join(folder, 'in'), channel: undefined },
    };
    const runtime = await startRuntime(keeper, plan, {
      file: keeper.fromOutside(file),
      text: 'configured\n',
    });
    const [output] = await Promise.all([text(runtime.stdout), runtime.ended]);
    return output;
  }

  const PRINT = 'read -r config <"$0"; echo $config $(grep ^0:: /proc/self/cgroup)';

  test.each([
    { kind: 'itself', script: PRINT },
    { kind: 'as the child of a script', script: `(${PRINT}); exit` },
  ])('is in the cgroup when it has read its configuration: $kind', async ({ script }) => {
    expect(await run(script)).toBe(`configured 0::/${basename(folder)}\n`);
  });

  test('gets no configuration if it cannot be moved', async () => {
    const failing = run(PRINT, join(cgroup, 'missing'));
    await expect(failing).rejects.toThrow('ENOENT');
    expect(readFileSync(keeper.fromOutside(join(folder, `config-${count}`)), 'utf8')).toBe('');
  });
});
