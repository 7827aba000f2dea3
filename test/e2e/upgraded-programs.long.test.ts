/**
 * Deploys awkward programs with a real build of the last release, takes the changelog's upgrade step, and
 * upgrades the cluster. Their responses, variables, arguments, files, signals, processes and restarts must
 * stay the same: as stored, deployed again, and deployed under a new name. The two intended differences are
 * the stand-ins of package managers, and the project file that an artifact no longer has.
 */
import { execFile, execFileSync } from 'node:child_process';
import { readFileSync, realpathSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { batonProgram, packageRoot } from '../../src/hosting/package-root.ts';
import { previousProgram } from '../../cluster/testbed/previous-release.ts';
import type { Sandbox } from '../../src/api/client/client.ts';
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
const STAND_INS = /[^:]*\/package-managers:/;

// Both releases must run the same Python. In the jails of 0.11, pyenv skips a version that is a link.
const python = execFileSync('python3', ['-c', 'import sys; print(sys.executable)'], { encoding: 'utf8' });
process.env['PATH'] = [dirname(realpathSync(python.trim())), process.env['PATH']].join(delimiter);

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
  const described = async (): Promise<string> => JSON.stringify(await cluster.json('describe', name));
  if (!(await described()).includes(`"${POLLER}"`)) return '';
  const batches = async (): Promise<number> =>
    (await cluster.run('logs', name)).stdout.split('one batch').length;
  const before = await batches();
  const outcome = async (): Promise<string | false> =>
    (await described()).includes('not restarted')
      ? 'stays stopped'
      : (await batches()) >= before + 2 && 'restarted';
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

/** Observes a function on this release, where only a Node project's PATH gains the stand-ins. */
async function observeUpgraded(cluster: TestCluster, name: string, program: AwkwardProgram): Promise<Facts> {
  const { $PATH: path = '', ...others } = await observe(cluster, name, program);
  expect.soft(STAND_INS.test(path), `the stand-ins of ${name}`).toBe('package.json' in program.files);
  return { ...others, $PATH: path.replace(STAND_INS, '') };
}

/** A deployment of this release leaves `baton.yaml` out. */
function withoutProjectFile({ tree = '', times = '', ...others }: Facts): Facts {
  const entry = /\('baton\.yaml', [^)]*\), /;
  return { ...others, tree: tree.replace(entry, ''), times: times.replace(entry, '') };
}

/** Runs the changelog's command that lists the functions with older defaults. */
async function withOlderDefaults(program: string, { dir }: TestCluster): Promise<string[]> {
  const changelog = readFileSync(join(packageRoot(), 'CHANGELOG.md'), 'utf8');
  const [line] = /baton get functions --json \| jq .*\.defaults .*/.exec(changelog) ?? [];
  expect(line).toBeDefined();
  const script = `baton() { "$NODE" "$PROGRAM" "$@"; }; ${line}`;
  const env = { ...process.env, NODE: process.execPath, PROGRAM: program, BATON_DIR: dir };
  const { stdout } = await promisify(execFile)('bash', ['-o', 'pipefail', '-c', script], { env });
  return stdout.split('\n').filter((name) => name !== '');
}

it.for([
  ['auto', AWKWARD_PROGRAMS],
  ['none', UNJAILED_PROGRAMS],
] as const)(
  'programs of 0.11 behave as before, with isolation %s',
  { timeout: 1_500_000 },
  async ([isolation, all]) => {
    const previous = previousProgram('0.11');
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
    await forEach(programs, async ([name, { files, olderDefaults }]) => {
      for (const [file, text] of Object.entries(files)) folder.write({ [`${name}/${file}`]: text });
      await deploy(previous, name, ...(olderDefaults === undefined ? [] : ['--defaults', olderDefaults]));
    });

    const listed = await withOlderDefaults(previous, cluster);
    const older = programs.filter(([, { olderDefaults }]) => olderDefaults !== undefined);
    expect(new Set(listed)).toEqual(new Set(older.map(([name]) => name)));
    await forEach(listed, (name) => deploy(previous, name, '--defaults', 'latest'));
    expect(await withOlderDefaults(previous, cluster)).toEqual([]);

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
      expect.soft(await observeUpgraded(cluster, name, program), `${name}, as stored`).toEqual(stored);

      const deployed = withoutProjectFile(stored);
      const revisions = (await revisionsOf(name)) + ('baton.yaml' in program.files ? 1 : 0);
      await deploy(batonProgram(), name);
      expect.soft(await revisionsOf(name), `the revisions of ${name}`).toBe(revisions);
      expect.soft(await observeUpgraded(cluster, name, program), `${name}, deployed again`).toEqual(deployed);

      await deploy(batonProgram(), name, '--name', `new-${name}`);
      expect
        .soft(await observeUpgraded(cluster, `new-${name}`, program), `${name}, under a new name`)
        .toEqual(deployed);
    });
  },
);
