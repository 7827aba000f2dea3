/** Bursts without baton. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../src/hosting/ports.ts';
import { systemClock } from '../../src/os/clock.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { until } from '../../src/lib/waiting.ts';
import { firstBytes, type FirstBytes } from '../start/first-bytes.ts';
import type { ImageSubject } from '../start/subjects.ts';
import { timed, type Burst } from './bursts.ts';

/** It prints its port, so that no polling takes CPU from the starts. */
const SERVER = `import { createServer } from 'node:http';
const server = createServer((request, response) => response.end('hello'));
server.listen(0, '127.0.0.1', () => process.stdout.write(String(server.address().port)));`;

/** With no variables: some, as NODE_EXTRA_CA_CERTS, would slow it down. */
export async function nodeBurst(directory: string, size: number): Promise<Burst> {
  const server = join(directory, 'plain.mjs');
  writeFileSync(server, SERVER);
  const kills: (() => Promise<unknown>)[] = [];
  const killAll = (): Promise<unknown> => Promise.all(kills.map((kill) => kill()));
  const serve = async (): Promise<FirstBytes | undefined> => {
    const child = spawn(process.execPath, [server], { env: {}, stdio: ['ignore', 'pipe', 'ignore'] });
    const ended = once(child, 'exit');
    kills.push(() => (child.kill('SIGKILL'), ended));
    const [port] = await Promise.race([once(child.stdout, 'data'), ended.then(() => [])]);
    if (port === undefined) throw new BatonError('unavailable', 'a plain node server exited');
    return firstBytes(Number(port), '/');
  };
  process.once('exit', killAll);
  try {
    const times = await timed(undefined, () => Array.from({ length: size }, serve));
    return { target: 'node', size, ...times, failedStarts: 0 };
  } finally {
    process.off('exit', killAll);
    await killAll();
  }
}

/**
 * A shell starts them, which costs less than Node's spawn. It kills them at the end of its input, also if
 * this process is killed. crun refuses a host that has both versions of cgroups, so the shell has mounts of
 * its own.
 */
const RUN_ALL = `trap '' INT TERM HUP; umount /sys/fs/cgroup/unified 2>/dev/null; read -r _
for port; do crun --root "$PWD/state" --cgroup-manager=disabled run --pid-file "$PWD/$port/pid" --bundle $port $port <empty & done
read -r _; kill -9 $(grep -h . */pid); wait`;
const POLLING = { what: 'a container of crun', everyMs: 20, timeoutMs: 20_000 };

interface Bundle {
  readonly process: object;
  readonly mounts: readonly { readonly type: string }[];
  readonly linux: { readonly namespaces: readonly { readonly type: string }[] };
}

/**
 * The bundle of `crun spec`, on the host's network so that it can be called. It has less than a jail: no
 * cgroup, network, user namespace, seccomp filter or writable root.
 */
function bundleOf(usual: Bundle, { root, inside }: ImageSubject, port: number): object {
  return {
    ...usual,
    process: { ...usual.process, terminal: false, args: inside(port) },
    root: { path: root, readonly: true },
    mounts: usual.mounts.filter(({ type }) => type !== 'cgroup'),
    linux: { ...usual.linux, namespaces: usual.linux.namespaces.filter(({ type }) => type !== 'network') },
  };
}

export async function crunBurst(parent: string, image: ImageSubject, size: number): Promise<Burst> {
  const cwd = mkdtempSync(join(parent, 'crun-'));
  execFileSync('crun', ['spec'], { cwd });
  const usual = JSON.parse(readFileSync(join(cwd, 'config.json'), 'utf8')) as Bundle;
  const ports = await freePorts('127.0.0.1', size);
  writeFileSync(join(cwd, 'empty'), '');
  for (const port of ports) {
    mkdirSync(join(cwd, `${port}`));
    writeFileSync(join(cwd, `${port}/config.json`), JSON.stringify(bundleOf(usual, image, port)));
  }
  const shell = spawn('unshare', ['--mount', 'sh', '-c', RUN_ALL, 'sh', ...ports.map(String)], {
    cwd,
    detached: true,
    stdio: ['pipe', 'ignore', 'inherit'],
  });
  const ended = once(shell, 'exit');
  try {
    const times = await timed(undefined, () => {
      shell.stdin.write('\n');
      // One after the other, so that polling takes next to no CPU from the starts.
      let last: Promise<FirstBytes | undefined> = Promise.resolve(undefined);
      return ports.map(
        (port) => (last = last.then(() => until(systemClock, () => firstBytes(port, '/'), POLLING))),
      );
    });
    return { target: 'crun', size, ...times, failedStarts: 0 };
  } finally {
    shell.stdin.end();
    await ended;
  }
}
