/** What `baton doctor` and workers find out about this host. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { batonProgram } from '../../../src/hosting/package-root.ts';
import { freePorts } from '../../../src/hosting/ports.ts';
import { examineHost, notIsolated } from '../../../src/sandbox/jail/checks/host.ts';
import { jailsFor } from '../../../src/bin/processes/jails.ts';
import type { WorkerFile } from '../../../src/config/worker.ts';
import type { Logger } from '../../../src/ports/system.ts';

const isLinux = process.platform === 'linux';
const isRoot = isLinux && process.getuid?.() === 0;
const canMount = isRoot && spawnSync('unshare', ['--mount', 'true']).status === 0;
const runtimes = ['crun', 'runc', 'runsc'].filter((name) => spawnSync(name, ['--version']).status === 0);

function trialRemains(): readonly string[] {
  const groups = spawnSync('find', ['/sys/fs/cgroup', '-type', 'd'], { encoding: 'utf8' }).stdout.split('\n');
  return [...readdirSync(tmpdir()), ...groups].filter((name) => name.includes('baton-doctor-'));
}

/** A worker that was killed during its trial, in an earlier run, may have left these. */
const earlier = new Set(trialRemains());
const leftBehind = (): readonly string[] => trialRemains().filter((name) => !earlier.has(name));

it.runIf(canMount).each(runtimes)('a jail is started with %s, and nothing of it is left', async (runtime) => {
  const { canIsolate, findings } = await examineHost({ runtime });
  expect(findings.filter(({ isOk, neededFor }) => !isOk && neededFor !== 'images')).toEqual([]);
  expect(findings.at(-1)).toMatchObject({ name: 'a jail', detail: 'works' });
  expect([canIsolate, leftBehind()]).toEqual([true, []]);
});

it.runIf(canMount)(
  'isolation: auto keeps its jails if their trial is killed, as after a timeout',
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'baton-slow-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const ociRuntime = join(folder, 'runtime');
    writeFileSync(ociRuntime, '#!/bin/sh\n[ "$1" = --version ] || kill -KILL $$\n', { mode: 0o755 });
    const warn = vi.fn<Logger['warn']>();
    const file = { runtime: 'process', isolation: 'auto', ociRuntime } as WorkerFile;
    expect(await jailsFor(file, { warn } as unknown as Logger)).toMatchObject({ runtime: ociRuntime });
    expect(warn.mock.calls).toEqual([
      [{ cause: 'the jail did not finish in 30 s, or was killed' }, expect.any(String)],
    ]);
  },
);

it.runIf(canMount && runtimes.includes('crun'))(
  'a runtime with private bind mounts is named, and keeps its jails without stem cells',
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'baton-private-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const ociRuntime = join(folder, 'crun');
    const script = `#!/bin/sh
bundle=$(echo "$*" | sed -n 's/.*--bundle \\([^ ]*\\).*/\\1/p')
[ -z "$bundle" ] || sed -i 's/"rslave","nosuid"/"rprivate","nosuid"/g' "$bundle/config.json"
exec crun "$@"
`;
    writeFileSync(ociRuntime, script, { mode: 0o755 });
    const warn = vi.fn<Logger['warn']>();
    const file = { runtime: 'process', isolation: 'auto', ociRuntime } as WorkerFile;
    expect(await jailsFor(file, { warn } as unknown as Logger)).toMatchObject({
      runtime: ociRuntime,
      lacksLateMounts: true,
    });
    expect(warn.mock.calls[0]?.[1]).toContain(`${ociRuntime} hides mounts`);
  },
);

it.runIf(canMount && runtimes.includes('crun'))(
  'a worker that gets SIGTERM during its trial stops normally, and nothing of the trial is left',
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'baton-early-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const [ociRuntime, config] = [join(folder, 'crun'), join(folder, 'worker.yaml')];
    const script = `#!/bin/sh
case "$*" in *--bundle*baton-doctor-*) kill -TERM $(cat ${folder}/pid) ;; esac
exec crun "$@"
`;
    writeFileSync(ociRuntime, script, { mode: 0o755 });
    const [port] = await freePorts('127.0.0.1', 1);
    const settings = {
      cluster: 'early',
      worker: 'w1',
      stateDir: join(folder, 'state'),
      nats: { servers: [`nats://127.0.0.1:${port}`], user: 'worker', password: 'p'.repeat(32) },
      tokens: { worker: 't'.repeat(32) },
      isolation: 'jail',
      ociRuntime,
    };
    writeFileSync(config, JSON.stringify(settings));
    const worker = spawn(process.execPath, [batonProgram(), 'worker', '--config', config], {
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    onTestFinished(() => void worker.kill('SIGKILL'));
    writeFileSync(join(folder, 'pid'), String(worker.pid));
    expect(await once(worker, 'exit')).toEqual([0, null]);
    expect(leftBehind()).toEqual([]);
  },
);

it('a worker without jails names the keys that have no effect', async () => {
  const warn = vi.fn<Logger['warn']>();
  const file = {
    runtime: 'process',
    isolation: 'none',
    hostPorts: { only: [5432] },
    sandboxNetwork: '10.9.0.0/16',
  };
  await jailsFor(file as unknown as WorkerFile, { warn } as unknown as Logger);
  expect(warn.mock.calls).toEqual([
    [expect.anything(), expect.stringContaining('hostPorts, sandboxNetwork')],
  ]);
});

it.runIf(isLinux)('without root it takes one line to say so', async () => {
  vi.spyOn(process, 'getuid').mockReturnValueOnce(1_000);
  expect(notIsolated(await examineHost({ runtime: 'crun' }))).toMatchObject({
    message: 'functions cannot be isolated here: only root can start jails',
    hint: 'run it as root; for a local cluster, baton up prints the command',
  });
});

it.runIf(isRoot)('baton doctor names what is missing, and the command that installs it', () => {
  const doctor = (...flags: readonly string[]) =>
    spawnSync(process.execPath, [batonProgram(), 'doctor', '--oci-runtime', 'no-such-runtime', ...flags], {
      encoding: 'utf8',
    });
  const { status, stdout, stderr } = doctor();
  expect([status, stdout]).toEqual([
    1,
    expect.stringMatching(/^no-such-runtime +no +isolation +no-such-runtime is not installed$/m),
  ]);
  expect(stderr).toMatch(
    /^baton: functions cannot be isolated here: no-such-runtime is not installed.* — .*install.* no-such-runtime.*\n$/,
  );
  expect(JSON.parse(doctor('--json').stdout)).toMatchObject({ canIsolate: false });
});

it.runIf(canMount && runtimes.includes('crun'))(
  'in a container without privileges it says which one it needs',
  () => {
    const plain = ['--bounding-set', '-sys_admin', '--inh-caps', '-sys_admin'];
    const argv = [...plain, process.execPath, batonProgram(), 'doctor'];
    const { status, stderr } = spawnSync('setpriv', argv, { encoding: 'utf8' });
    expect([status, stderr]).toEqual([
      1,
      'baton: functions cannot be isolated here: unshare: unshare failed: Operation not permitted — if this is a container, start it with --privileged\n',
    ]);
    expect(leftBehind()).toEqual([]);
  },
);
