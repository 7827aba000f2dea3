/**
 * `npm run test:neighbours [-- --rounds 5 --json FILE]`: the latency of a function through a data plane while another on its worker makes each
 * attempt again and again, beside its latency just before. Exit code 1: an attempt succeeded, or a p99 is more than twice as high.
 *
 * For comparison the last line has no attempt: a process outside the cluster keeps one core busy.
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
const WANTED_RATIO = 2;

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
  readonly p99Ratio: number;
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

const BUSY_CORE: Disturbance = {
  what: '(any process that is busy)',
  run: () =>
    once(
      spawn('timeout', [String(WINDOW_MS / 1_000), 'sh', '-c', 'while :; do :; done'], { detached: true }),
      'exit',
    ),
};

async function measure(scene: Scene, { what, prepare, run }: Disturbance, rounds: number): Promise<Row> {
  const before: Distribution[] = [];
  const meanwhile: Distribution[] = [];
  while (before.length < rounds) {
    if (prepare !== undefined) await scene.neighbourDuring(prepare().then(() => delay(SETTLE_MS)));
    before.push(distribution(await scene.neighbourDuring(delay(WINDOW_MS))));
    meanwhile.push(distribution(await scene.neighbourDuring(run())));
  }
  const [beforeMs, meanwhileMs] = [overRounds(before), overRounds(meanwhile)];
  return { what, beforeMs, meanwhileMs, p99Ratio: round(meanwhileMs.p99 / beforeMs.p99) };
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
  const rows: Row[] = [];
  for (const disturbance of disturbancesOf(scene)) {
    say(disturbance.what);
    rows.push(await measure(scene, disturbance, rounds));
  }
  const busyCore = await measure(scene, BUSY_CORE, rounds);
  const lines = [...rows, busyCore].map((row) =>
    [row.what, row.beforeMs.p99, row.meanwhileMs.p99, row.p99Ratio].map(String),
  );
  process.stdout.write(table([['the neighbour’s p99, ms', 'before', 'meanwhile', 'ratio'], ...lines]));
  const ok = rows.every(({ p99Ratio }) => p99Ratio <= WANTED_RATIO);
  writeJson(json, { ok, rows, busyCore });
  return ok;
});
