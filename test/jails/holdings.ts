/** Starts and ends many jails, and counts what their worker holds of the host. */
import { execFileSync, spawnSync } from 'node:child_process';
import { readdirSync, readlinkSync } from 'node:fs';
import { concurrently } from '../../cluster/testbed/concurrently.ts';
import { textOf } from '../../src/os/kernel-files.ts';
import { GATHER_MS } from '../../src/sandbox/jail/network/network.ts';
import { pidsWhere } from '../../src/sandbox/process/inspection/proc.ts';
import { until } from '../e2e/harness.ts';
import { SERVER } from '../fixtures/container-image.ts';
import { callOnce, hasPython, program, type Bench, type Started } from '../integration/drivers/harness.ts';
import { CLONE, CLONED_PYTHON, RANDOM_PYTHON } from './clones.ts';

const MODULE = { 'main.mjs': `export default () => 'here';` };
const PROGRAM = { 'server.pl': SERVER.replace('/srv/', ''), says: 'here' };
const HAS_PYTHON = hasPython();
const AT_ONCE = 4;
const STEADY_MS = GATHER_MS + 200;
const TIMEOUT_MS = 60_000;

export type Holdings = Readonly<
  Record<'processes' | 'cgroups' | 'files' | 'mounts' | 'namespaces' | 'interfaces', number>
>;

export const NOTHING: Holdings = {
  processes: 0,
  cgroups: 0,
  files: 0,
  mounts: 0,
  namespaces: 0,
  interfaces: 0,
};

const found = (...words: readonly string[]): number =>
  spawnSync('find', words, { encoding: 'utf8' }).stdout.split('\n').length - 1;

function linkOf(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return '';
  }
}

const linksOf = (process: string): readonly string[] =>
  spawnSync('find', [`${process}/fd`, '-type', 'l', '-printf', '%l\\n'], { encoding: 'utf8' }).stdout.split(
    '\n',
  );

/**
 * @param address of a JavaScript sandbox that runs: it leads through a descriptor of its worker to that
 *   worker's folder
 */
export function workerOf(address: string): Readonly<Record<'worker' | 'keeper' | 'folder' | 'mark', string>> {
  const [, descriptor = '', worker = ''] = /^unix:((\/proc\/\d+)\/fd\/\d+)\//.exec(address) ?? [];
  const [mounts, folder = '', mark = ''] =
    /^(.*\/baton-([^/@]+)(?:@\w+)?)\/mounts$/.exec(linkOf(descriptor)) ?? [];
  const children = textOf(`${worker}/task/${worker.slice('/proc/'.length)}/children`).split(' ');
  // The keeper holds a lock on that directory.
  const keeper = children.find((pid) => pid !== '' && linkOf(`/proc/${pid}/fd/7`) === mounts);
  if (keeper === undefined) throw new Error(`${address} leads to no worker with a keeper`);
  return { worker, keeper: `/proc/${keeper}`, folder, mark };
}

/** @param address as for {@link workerOf} @returns counts them anew at each call */
export function holdingsOf(address: string): () => Holdings {
  const { worker, keeper, folder, mark } = workerOf(address);
  const [, group = ''] = /table inet baton-(\d+)/.exec(textOf(`${keeper}/root/run/netns/.rules`)) ?? [];
  return () => {
    const mounts = textOf(`${keeper}/mountinfo`).split('\n');
    const held = linksOf(worker);
    const links = JSON.parse(execFileSync('ip', ['-json', 'link'], { encoding: 'utf8' })) as {
      group: string;
    }[];
    return {
      processes: pidsWhere((variable) => variable('BATON_WORKER_LIFE') === mark).length,
      cgroups: found('/sys/fs/cgroup', '-type', 'd', '-path', `*${mark}*`),
      files: found(folder) + found(`${keeper}/root${folder}/mounts`, '-xdev'),
      // Those of a jail last as long as the worker holds its directory.
      mounts: [...mounts, ...held].filter((line) => line.includes(folder)).length,
      namespaces: held.filter((link) => /^(?:net|mnt):/.test(link)).length,
      interfaces: links.filter((link) => Number(link.group) >> 2 === Number(group) >> 2).length,
    };
  };
}

/** Once the counts have stopped changing; with the descriptors of this process, which is the worker. */
export async function atRest(look: () => Holdings): Promise<Holdings & { readonly descriptors: number }> {
  let [last, sinceMs] = ['', 0];
  const steady = await until(
    'a worker at rest',
    () => {
      const now = look();
      if (JSON.stringify(now) !== last) [last, sinceMs] = [JSON.stringify(now), performance.now()];
      return performance.now() - sinceMs >= STEADY_MS && now;
    },
    TIMEOUT_MS,
  );
  return { ...steady, descriptors: readdirSync('/proc/self/fd').length };
}

/** Each is called once. Every tenth is a module; the others are programs, which boot faster. */
export async function startMany(bench: Bench, count: number): Promise<readonly Started[]> {
  const all: Started[] = [];
  await concurrently([...Array(count).keys()], AT_ONCE, async (i) => {
    const started = await (i % 10 === 0
      ? bench.start(MODULE)
      : bench.start(PROGRAM, program('perl', 'server.pl')));
    all[i] = started;
    const { status } = await callOnce(started.address);
    if (status !== 200) throw new Error(`${started.id} answered ${status}`);
  });
  return all;
}

/** Clones of a JavaScript and of a Python function in turns, each called once. */
export async function cloneMany(bench: Bench, count: number): Promise<readonly Started[]> {
  const all: Started[] = [];
  await concurrently([...Array(count).keys()], AT_ONCE, async (i) => {
    const isPython = i % 4 >= 2 && HAS_PYTHON;
    const started = await (isPython ? bench.start(RANDOM_PYTHON, CLONED_PYTHON) : bench.start(MODULE, CLONE));
    if (started.template === undefined) throw new Error(`${started.id} is no clone: ${started.notCloned}`);
    all[i] = started;
    await callOnce(started.address);
  });
  return all;
}

/** Their clones go on. */
export function endTemplates(bench: Bench, clones: readonly Started[]): void {
  for (const { template } of clones) if (template !== undefined) bench.driver.kill(template.id);
}

/** Pauses all, and resumes and calls every second one. @returns them under their present ids */
export async function pauseAll(bench: Bench, all: readonly Started[]): Promise<readonly Started[]> {
  const pause = async (started: Started, i: number): Promise<Started> => {
    const obstacle = await bench.driver.pause(started.id, TIMEOUT_MS);
    if (obstacle !== undefined) throw new Error(`${started.id} was not paused: ${obstacle}`);
    if (i % 2 === 0) return started;
    const resumed = await bench.resume(started.id);
    const { status } = await callOnce(resumed.address);
    if (status !== 200) throw new Error(`${resumed.id} answered ${status}`);
    return resumed;
  };
  return Promise.all(all.map(pause));
}

/** All at once: a third is drained, a third is killed, and a third loses its OCI runtime. */
export async function endAll(bench: Bench, all: readonly Started[]): Promise<void> {
  for (const [i, { id, pid }] of all.entries()) {
    if (i % 3 === 0) bench.driver.drain(id, TIMEOUT_MS / 2);
    else if (i % 3 === 1) bench.driver.kill(id);
    else process.kill(pid, 'SIGKILL');
  }
  await until('all have ended', () => all.every(({ id }) => bench.exitsOf(id).length === 1), TIMEOUT_MS);
}
