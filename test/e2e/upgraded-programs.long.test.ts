/**
 * Deploys awkward programs with a real build of the last release, and upgrades the cluster. Their responses,
 * variables, arguments, files, signals, processes and restarts must stay the same: as stored, deployed again,
 * and deployed under a new name.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { LAST_RELEASE, previousProgram } from '../../cluster/testbed/previous-release.ts';
import type { ProcessState, Sandbox } from '../../src/api/client/client.ts';
import {
  AWKWARD_PROGRAMS,
  POLLER,
  UNJAILED_PROGRAMS,
  type AwkwardProgram,
} from '../fixtures/awkward-programs.ts';
import { Folder } from '../unit/cli/folder.ts';
import { http, TestCluster, until, type ClusterView } from './harness.ts';

const WAIT_MS = 120_000;
const AT_ONCE = 8;
const SCALES_TO_ZERO = ['--set', 'stableWindowMs=2000', '--set', 'scaleToZeroGraceMs=0'];
/** Only their presence is compared. */
const VARIES = /^(?:PORT|BATON_(?:FUNCTION|SANDBOX|GENERATION|REVISION|URL|WORKER_LIFE))$/;
/** Without jails, paths contain the function's artifact, or the place where baton is installed. */
const INSTALLED = /[\da-f]{64}[.\da-f]*|[^:]*\/dist\/processes/g;

type Facts = Readonly<Record<string, string>>;

async function forEach<Item>(items: readonly Item[], work: (item: Item) => Promise<unknown>): Promise<void> {
  const queue = items.values();
  const lane = async (): Promise<void> => {
    for (const item of queue) await work(item);
  };
  await Promise.all(Array.from({ length: AT_ONCE }, lane));
}

/** Waits until its polling process has been started twice more, or stays stopped. */
async function restartsOf(cluster: TestCluster, name: string): Promise<string> {
  const count = async (): Promise<number | undefined> => {
    const { processes = [] } = await cluster.json<{ processes?: ProcessState[] }>('describe', name);
    return processes.find((one) => one.name === POLLER)?.count;
  };
  if ((await count()) === undefined) return '';
  const batches = async (): Promise<number> =>
    (await cluster.run('logs', name)).stdout.split('one batch').length;
  const before = await batches();
  const outcome = async (): Promise<string | false> =>
    (await count()) === 0 ? 'stays stopped' : (await batches()) >= before + 2 && 'restarted';
  return until(`the restarts of ${name}`, outcome, 2 * WAIT_MS);
}

/** Calls the function, and waits until that sandbox has been scaled away. */
async function observe(cluster: TestCluster, name: string, { files }: AwkwardProgram): Promise<Facts> {
  const call = async () => {
    const response = await http(`${cluster.view.dataPlanes[0]?.url}/function/${name}/page`, {
      timeoutMs: WAIT_MS,
    });
    const isLoading = response.status === 503 && response.body.includes('BATON_SANDBOX');
    return !isLoading && response;
  };
  const { status, headers, body } = await until(`a response of ${name}`, call, WAIT_MS);
  expect(status, `${name}: ${body}`).toBe(200);
  const { variables, ...seen } = JSON.parse(body) as Record<'arguments' | 'tree' | 'times', string> & {
    variables: Facts;
  };
  const id = variables['BATON_SANDBOX'] ?? '';
  const remaining = async (): Promise<Sandbox[] | false> => {
    const listed = await http(`${cluster.view.replicas[0]?.http}/v1/sandboxes`);
    const { rows } = JSON.parse(listed.body) as { rows: Sandbox[] };
    return rows.every((row) => row.id !== id) && rows.filter((row) => row.function === name);
  };
  const others = await until(`the end of ${name}`, remaining, WAIT_MS);
  const { stdout } = await cluster.run('logs', name, '--sandbox', id);
  const stable = Object.entries(variables).map(
    ([key, value]) => [`$${key}`, VARIES.test(key) ? 'set' : value.replace(INSTALLED, '')] as const,
  );
  return {
    headers: Object.keys(headers).toSorted().join(),
    signals: (stdout.match(/(?<=signals: ).*/g) ?? []).join(),
    processes: [...new Set(others.flatMap(({ process }) => process ?? []))]
      .filter((process) => process !== POLLER)
      .join(),
    restarts: files['Procfile']?.includes(POLLER) === true ? await restartsOf(cluster, name) : '',
    ...seen,
    ...Object.fromEntries(stable),
  };
}

it.for([
  ['auto', AWKWARD_PROGRAMS],
  ['none', UNJAILED_PROGRAMS],
] as const)(
  'programs of the last release behave as before, with isolation %s',
  { timeout: 1_500_000 },
  async ([isolation, all]) => {
    const previous = previousProgram(LAST_RELEASE);
    const cluster = new TestCluster();
    const folder = new Folder();
    onTestFinished(() => cluster.close().finally(() => folder.remove()), WAIT_MS);
    const run = async (program: string, command: string, ...words: readonly string[]): Promise<string> =>
      (await promisify(execFile)(process.execPath, [program, command, '--dir', cluster.dir, ...words]))
        .stdout;
    const deploy = (program: string, source: string, ...flags: readonly string[]): Promise<string> =>
      run(program, 'deploy', folder.at(source), ...SCALES_TO_ZERO, ...flags, ...(all[source]?.flags ?? []));
    const revisionsOf = async (name: string): Promise<number> =>
      (await cluster.json<unknown[]>('revisions', name)).length;
    const programs = Object.entries(all);

    const size = ['--replicas', '1', '--data-planes', '1', '--workers', '1', '--isolation', isolation];
    cluster.view = JSON.parse(await run(previous, 'up', '--detach', '--json', ...size)) as ClusterView;
    await forEach(programs, async ([name, { files }]) => {
      for (const [file, text] of Object.entries(files)) folder.write({ [`${name}/${file}`]: text });
      await deploy(previous, name);
    });

    const baselines = new Map<string, Facts>();
    await forEach(programs, async ([name, program]) => {
      const facts = await observe(cluster, name, program);
      expect
        .soft(facts, name)
        .toMatchObject({ signals: 'SIGTERM,finished', processes: (program.processes ?? []).join() });
      baselines.set(name, facts);
    });
    await run(previous, 'down');
    await cluster.up();

    await forEach(programs, async ([name, program]) => {
      const stored = baselines.get(name) ?? {};
      expect.soft(await observe(cluster, name, program), `${name}, as stored`).toEqual(stored);

      const revisions = await revisionsOf(name);
      const { counts = [] } = program;
      const refusal = counts.length === 0 ? '' : await deploy(batonProgram(), name).catch(String);
      expect.soft(refusal, `${name}, without its counts`).toContain(counts.join(' '));
      await deploy(batonProgram(), name, ...counts);
      const added = program.counts === undefined ? 0 : 1;
      expect.soft(await revisionsOf(name), `the revisions of ${name}`).toBe(revisions + added);
      expect.soft(await observe(cluster, name, program), `${name}, deployed again`).toEqual(stored);

      await deploy(batonProgram(), name, '--name', `new-${name}`, ...counts);
      expect
        .soft(await observe(cluster, `new-${name}`, program), `${name}, under a new name`)
        .toEqual(stored);
    });
  },
);
