/**
 * `npm run test:neighbours [-- --rounds 3 --json FILE]`: the latency of a function through a data plane while another on its worker makes each
 * attempt again and again, beside its latency just before. Exit code 1: an attempt succeeded, or a p99 is more than twice as high.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { distribution, overRounds, round, type Distribution } from '../../bench/lib/figures.ts';
import { count, flagsOf, resultFiles, runBench, writeJson } from '../../bench/lib/program.ts';
import { table } from '../../bench/lib/table.ts';
import { ATTEMPTS, type Attempt } from './attempts.ts';
import { Scene } from './scene.ts';

const WINDOW_MS = 1_000;
const AGAIN_MS = 100;
const WARM_UP_MS = 10_000;
const WANTED_RATIO = 2;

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

/** @param prepare gives the work of one round */
async function measure(
  scene: Scene,
  what: string,
  rounds: number,
  prepare: () => Promise<() => Promise<unknown>>,
): Promise<Row> {
  const before: Distribution[] = [];
  const meanwhile: Distribution[] = [];
  while (before.length < rounds) {
    const work = await prepare();
    before.push(distribution(await scene.neighbourDuring(delay(WINDOW_MS))));
    meanwhile.push(distribution(await scene.neighbourDuring(work())));
  }
  const [beforeMs, meanwhileMs] = [overRounds(before), overRounds(meanwhile)];
  return { what, beforeMs, meanwhileMs, p99Ratio: round(meanwhileMs.p99 / beforeMs.p99) };
}

await runBench('test:neighbours', async ({ say, atEnd }) => {
  const flags = flagsOf({ rounds: { type: 'string', default: '3' }, json: { type: 'string' } });
  const rounds = count('rounds', flags.rounds);
  const { json } = resultFiles(flags);
  const scene = new Scene();
  atEnd(() => scene.close());
  say('starting a cluster, and warming up');
  await scene.open();
  await scene.neighbourDuring(delay(WARM_UP_MS));
  const rows: Row[] = [];
  for (const attempt of ATTEMPTS) {
    say(attempt.what);
    rows.push(
      await measure(scene, attempt.what, rounds, () => Promise.resolve(() => repeat(scene, attempt))),
    );
  }
  say('ignore SIGTERM');
  rows.push(await measure(scene, 'ignore SIGTERM', rounds, () => scene.deployStubborn()));
  const lines = rows.map((row) =>
    [row.what, row.beforeMs.p99, row.meanwhileMs.p99, row.p99Ratio].map(String),
  );
  process.stdout.write(table([['the neighbour’s p99, ms', 'before', 'meanwhile', 'ratio'], ...lines]));
  const ok = rows.every(({ p99Ratio }) => p99Ratio <= WANTED_RATIO);
  writeJson(json, { ok, rows });
  return ok;
});
