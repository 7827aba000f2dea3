/**
 * `npm run test:neighbours [-- --rounds 5 --json FILE]`: the latency of a function through a data plane,
 * while another function on its worker repeats each blocked operation. Exit code 1: an attempt succeeded, or
 * the neighbour was too slow.
 *
 * The median is compared with the idle one just before. The p99 is compared with that beside a busy process
 * outside the cluster, because any busy process raises it: a woken process waits in the kernel's run queue,
 * with or without a jail.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { distribution, overRounds, round, type Distribution } from '../../bench/lib/figures.ts';
import { count, flagsOf, resultFiles, runBench, writeJson } from '../../bench/lib/program.ts';
import { table } from '../../bench/lib/table.ts';
import { ATTEMPTS, type Attempt } from './attempts.ts';
import { Scene } from './scene.ts';

const WINDOW_MS = 1_000;
const AGAIN_MS = 100;
/** V8 compiles on other threads for so long, in the caller and the data plane. */
const WARM_UP_CALLS = 40_000;
const CALLS_PER_ATTEMPT = 50;
/** After a deployment the worker makes networks and stem cells, which would raise the p99 before. */
const SETTLE_MS = 2_500;
const MAX_MEDIAN_RATIO = 2;
/**
 * Filling the memory gives up to about 2.2. With a CPU weight of the jails that is 100 times too high,
 * filling the processes gives 7.
 */
const MAX_P99_RATIO = 3;

interface Disturbance {
  readonly what: string;
  /** Deploys what one round needs. */
  readonly prepare?: (() => Promise<void>) | undefined;
  readonly run: () => Promise<unknown>;
}

interface Row {
  readonly what: string;
  readonly beforeMs: Distribution;
  readonly meanwhileMs: Distribution;
}

async function repeat(scene: Scene, { what, code, outcome }: Attempt): Promise<void> {
  for (const endMs = performance.now() + WINDOW_MS; performance.now() < endMs; await delay(AGAIN_MS)) {
    const answer = await scene.attempt(code);
    if (!outcome.test(answer)) throw new Error(`${what}: ${answer}`);
  }
}

function disturbancesOf(scene: Scene): readonly Disturbance[] {
  const attempts = ATTEMPTS.map((attempt) => ({
    what: attempt.what,
    prepare: attempt.endsSandbox && (() => scene.deployObedient()),
    run: () => repeat(scene, attempt),
  }));
  return [
    ...attempts,
    { what: 'ignore SIGTERM', prepare: () => scene.deployStubborn(), run: () => scene.deleteStubborn() },
  ];
}

function keepCoreBusy(): Promise<unknown> {
  const words = [String(WINDOW_MS / 1_000), 'sh', '-c', 'while :; do :; done'];
  return once(spawn('timeout', words, { detached: true }), 'exit');
}

async function measure(scene: Scene, { what, prepare, run }: Disturbance, rounds: number): Promise<Row> {
  const before: Distribution[] = [];
  const meanwhile: Distribution[] = [];
  while (before.length < rounds) {
    if (prepare !== undefined) await scene.neighbourDuring(prepare().then(() => delay(SETTLE_MS)));
    before.push(distribution(await scene.neighbourDuring(delay(WINDOW_MS))));
    meanwhile.push(distribution(await scene.neighbourDuring(run())));
  }
  return { what, beforeMs: overRounds(before), meanwhileMs: overRounds(meanwhile) };
}

interface JudgedRow extends Row {
  readonly medianRatio: number;
  readonly p99Ratio: number;
  readonly ok: boolean;
}

function judge(row: Row, busyCoreMs: Distribution): JudgedRow {
  const medianRatio = round(row.meanwhileMs.p50 / row.beforeMs.p50);
  const p99Ratio = round(row.meanwhileMs.p99 / busyCoreMs.p99);
  return { ...row, medianRatio, p99Ratio, ok: medianRatio <= MAX_MEDIAN_RATIO && p99Ratio <= MAX_P99_RATIO };
}

function report(rows: readonly JudgedRow[], busyCoreMs: Distribution): string {
  const header = ['the neighbour’s latency, ms', 'median', '× idle', 'p99', '× busy process', ''];
  const lines = rows.map(({ what, meanwhileMs, medianRatio, p99Ratio, ok }) =>
    [what, meanwhileMs.p50, medianRatio, meanwhileMs.p99, p99Ratio, ok ? '' : 'too slow'].map(String),
  );
  const busy = ['(a busy plain process)', busyCoreMs.p50, '', busyCoreMs.p99, '', ''].map(String);
  const limits = ['(limit)', '', MAX_MEDIAN_RATIO, '', MAX_P99_RATIO, ''].map(String);
  return table([header, ...lines, busy, limits]);
}

await runBench('test:neighbours', async ({ say, atEnd }) => {
  const flags = flagsOf({ rounds: { type: 'string', default: '5' }, json: { type: 'string' } });
  const rounds = count('rounds', flags.rounds);
  const { json } = resultFiles(flags);
  const scene = new Scene();
  atEnd(() => scene.close());
  say('starting a cluster, and warming up');
  await scene.open();
  for (let call = 0; call < WARM_UP_CALLS; call++)
    await (call % CALLS_PER_ATTEMPT === 0 ? scene.attempt('') : scene.callNeighbour());
  const measured: Row[] = [];
  const busyCore: Distribution[] = [];
  for (const disturbance of disturbancesOf(scene)) {
    say(disturbance.what);
    measured.push(await measure(scene, disturbance, rounds));
    // Spread over the whole run, since the machine's speed changes.
    busyCore.push(distribution(await scene.neighbourDuring(keepCoreBusy())));
  }
  const busyCoreMs = overRounds(busyCore);
  const rows = measured.map((row) => judge(row, busyCoreMs));
  process.stdout.write(report(rows, busyCoreMs));
  const ok = rows.every((row) => row.ok);
  writeJson(json, { ok, rows, busyCoreMs });
  return ok;
});
