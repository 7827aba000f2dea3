/**
 * Deploys awkward programs with real builds of 0.4 and 0.5, and upgrades the cluster. It compares their responses, variables, signals and
 * processes: as stored, deployed again, and deployed under a new name. Each difference must be a correction or a new default.
 */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { packageRoot } from '../../cluster/package-root.ts';
import { previousProgram } from '../../cluster/testbed/previous-release.ts';
import type { Sandbox } from '../../src/api/client/client.ts';
import { hasDefault, LATEST_DEFAULTS, type DefaultName } from '../../src/lib/defaults.ts';
import { AWKWARD_PROGRAMS, type AwkwardProgram } from '../fixtures/awkward-programs.ts';
import { Folder } from '../unit/cli/folder.ts';
import { http, TestCluster, until, type ClusterView } from './harness.ts';

const WAIT_MS = 120_000;
const AT_ONCE = 8;
const SCALES_TO_ZERO = ['--set', 'stableWindowMs=2000', '--set', 'scaleToZeroGraceMs=0'];
/** Only their presence is compared. */
const VARIES = /^(?:PORT|BATON_(?:FUNCTION|SANDBOX|GENERATION|REVISION|URL|WORKER_LIFE))$/;
/** Without jails, the function's directory is named by its artifact. */
const DIGEST = /[\da-f]{64}/g;

/** By the fact that may differ. */
const NEW_DEFAULTS: Readonly<Record<string, DefaultName>> = {
  processes: 'procfileCommands',
  $FORWARDED_ALLOW_IPS: 'callerInPython',
  $BATON_FORWARDED: 'callerInPython',
  $PYTHONPATH: 'callerInPython',
  $PATH: 'workersNode',
};

/** Words of the changelog. */
const CORRECTIONS = { signals: 'no longer reaches the children of a running program', bash: 'run in bash' };

type Facts = Readonly<Record<string, string>>;
type Stage = 'as stored' | 'deployed again' | 'under a new name';

function reasonFor(fact: string, program: AwkwardProgram, stage: Stage, release: string): string | undefined {
  if (fact === 'signals') return program.hasSeveralProcesses && CORRECTIONS.signals;
  const isInBash = 'Procfile' in program.files && stage !== 'as stored';
  if (isInBash && ['$_', '$SHLVL'].includes(fact)) return CORRECTIONS.bash;
  const row = stage === 'under a new name' ? NEW_DEFAULTS[fact] : undefined;
  return row === undefined || hasDefault(release, row) ? undefined : row;
}

async function forEach<Item>(items: readonly Item[], work: (item: Item) => Promise<void>): Promise<void> {
  const queue = items.values();
  const lane = async (): Promise<void> => {
    for (const item of queue) await work(item);
  };
  await Promise.all(Array.from({ length: AT_ONCE }, lane));
}

async function deploy(cluster: TestCluster, words: readonly string[]): Promise<void> {
  const { code, stderr } = await cluster.run('deploy', ...words);
  expect(code, stderr).toBe(0);
}

/** Calls the function, and waits until that sandbox has been scaled away. */
async function observe(cluster: TestCluster, name: string): Promise<Facts> {
  const call = async () => {
    const response = await http(`${cluster.view.dataPlanes[0]?.url}/function/${name}/page`, {
      timeoutMs: WAIT_MS,
    });
    const isLoading = response.status === 503 && response.body.includes('BATON_SANDBOX');
    return !isLoading && response;
  };
  const { status, headers, body } = await until(`a response of ${name}`, call, WAIT_MS);
  expect(status, `${name}: ${body}`).toBe(200);
  const variables = JSON.parse(body) as Facts;
  const id = variables['BATON_SANDBOX'] ?? '';
  const remaining = async (): Promise<Sandbox[] | false> => {
    const listed = await http(`${cluster.view.replicas[0]?.http}/v1/sandboxes`);
    const { rows } = JSON.parse(listed.body) as { rows: Sandbox[] };
    return rows.every((row) => row.id !== id) && rows.filter((row) => row.function === name);
  };
  const others = await until(`the end of ${name}`, remaining, WAIT_MS);
  const { stdout } = await cluster.run('logs', name, '--sandbox', id);
  const stable = Object.entries(variables).map(
    ([key, value]) => [`$${key}`, VARIES.test(key) ? 'set' : value.replace(DIGEST, '')] as const,
  );
  return {
    headers: Object.keys(headers).toSorted().join(),
    signals: (stdout.match(/(?<=signals: ).*/g) ?? []).join(),
    processes: [...new Set(others.flatMap(({ process }) => process ?? []))].join(),
    ...Object.fromEntries(stable),
  };
}

it('the changelog lists the corrections', () => {
  const changelog = readFileSync(join(packageRoot(), 'CHANGELOG.md'), 'utf8');
  for (const words of Object.values(CORRECTIONS)) expect(changelog).toContain(words);
});

it.for(['0.4', '0.5'] as const)(
  'programs of %s behave as before',
  { timeout: 1_500_000 },
  async (release) => {
    const previous = previousProgram(release);
    const cluster = new TestCluster();
    const folder = new Folder();
    onTestFinished(() => cluster.close().finally(() => folder.remove()), WAIT_MS);
    const earlier = async (command: string, ...words: readonly string[]): Promise<string> =>
      (await promisify(execFile)(process.execPath, [previous, command, '--dir', cluster.dir, ...words]))
        .stdout;
    const deployment = (source: string, name: string, { flags }: AwkwardProgram): string[] => [
      folder.at(source),
      '--name',
      name,
      ...SCALES_TO_ZERO,
      ...flags,
    ];
    const programs = Object.entries(AWKWARD_PROGRAMS).filter(
      ([, { needs04 }]) => release === '0.4' || !needs04,
    );

    const size = ['--replicas', '1', '--data-planes', '1', '--workers', '1'];
    cluster.view = JSON.parse(await earlier('up', '--detach', '--json', ...size)) as ClusterView;
    const baselines = new Map<string, Facts>();
    await forEach(programs, async ([name, program]) => {
      for (const [file, text] of Object.entries(program.files)) folder.write({ [`${name}/${file}`]: text });
      await earlier('deploy', ...deployment(name, name, program));
      baselines.set(name, await observe(cluster, name));
    });
    await earlier('down');
    await cluster.up();

    const explained: Record<string, number> = {};
    const compare = async (
      stage: Stage,
      source: string,
      program: AwkwardProgram,
      before: Facts = {},
    ): Promise<void> => {
      const isNew = stage === 'under a new name';
      const name = isNew ? `new-${source}` : source;
      const what = `${source}, ${stage}`;
      if (stage !== 'as stored') await deploy(cluster, deployment(source, name, program));
      const after = await observe(cluster, name);
      expect.soft(after['signals'], what).toBe('SIGTERM,finished');
      expect
        .soft(after['processes'], what)
        .toBe(isNew ? (program.processes ?? []).join() : before['processes']);
      expect
        .soft(await cluster.json('describe', name), what)
        .toMatchObject({ defaults: isNew ? LATEST_DEFAULTS : release });
      for (const fact of Object.keys({ ...before, ...after })) {
        if (after[fact] === before[fact]) continue;
        const reason = reasonFor(fact, program, stage, release);
        const key = `${stage}: ${fact} (${reason})`;
        expect.soft(reason, `${what}: ${fact} was ${before[fact]}, and is ${after[fact]}`).toBeDefined();
        explained[key] = (explained[key] ?? 0) + 1;
      }
    };
    for (const stage of ['as stored', 'deployed again', 'under a new name'] as const)
      await forEach(programs, ([name, program]) => compare(stage, name, program, baselines.get(name)));
    console.log(JSON.stringify({ release, programs: programs.length, explained }, undefined, 2));
  },
);
