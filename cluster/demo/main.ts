/**
 * `npm run demo [-- --json FILE]`: a failover on real processes, with timings. Exit code 1: an expectation
 * failed.
 *
 * It deploys examples, kills the leader under load, and counts the failed requests. Then it deploys
 * examples/shop, and kills the next leader while asynchronous calls are open. `--svg FILE` saves a chart.
 */
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { explain, isBatonError } from '../../src/lib/errors.ts';
import { canRunQueue } from '../../src/lib/nats/nats-version.ts';
import { coldAndWarm, deployExamples, failover, scaleOut, scaleToZero } from './acts.ts';
import { writable } from '../result-file.ts';
import { queuedCalls, type QueuedCalls } from './queued-calls.ts';
import { Stage } from './stage.ts';
import { failoverSvg } from './picture.ts';

async function play(
  stage: Stage,
  jsonFile: string | undefined,
  svgFile: string | undefined,
): Promise<boolean> {
  const say = (line: string): void => stage.say(line);
  say('1  start a cluster: 3 control-plane replicas, 2 data planes, 2 workers, a NATS server');
  const { version } = await stage.open();
  say('2  deploy three functions: TypeScript, a stream, a Python program');
  const deployed = await deployExamples(stage);
  say('3  send cold and warm requests through both data planes');
  const { cold, warm } = await coldAndWarm(stage);
  say('4  scale out under load');
  const scaled = await scaleOut(stage);
  say('5  kill the leader');
  const fallen = await failover(stage);
  say('6  scale to zero when idle');
  const zero = await scaleToZero(stage);
  say('7  deploy a shop, and kill the next leader while asynchronous calls are open');
  const calls = canRunQueue(version) ? await queuedCalls(stage) : undefined;
  if (calls === undefined) say(`       skipped: nats-server ${version} cannot run the queue`);
  const ok = stage.promises.every(({ kept }) => kept);
  const result = {
    ok,
    failover: fallen.failover,
    calls,
    coldStartMs: cold.p50,
    coldStarts: cold,
    warmP50Ms: warm.p50,
    warm,
    ...deployed,
    ...scaled,
    ...zero,
    rows: stage.promises,
  };
  if (jsonFile !== undefined) writeFileSync(jsonFile, `${JSON.stringify(result, null, 2)}\n`);
  if (svgFile !== undefined)
    writeFileSync(svgFile, failoverSvg(fallen.samples, fallen.killAtMs, fallen.failover));
  summary(result.failover, calls, cold.p50, warm.p50, stage);
  return ok;
}

function summary(
  fallen: Awaited<ReturnType<typeof failover>>['failover'],
  calls: QueuedCalls | undefined,
  coldMs: number,
  warmMs: number,
  stage: Stage,
): void {
  const queued =
    calls === undefined ? 'skipped' : `${calls.accepted}, ${calls.accepted - calls.succeeded} failed`;
  const rows: readonly (readonly [string, string])[] = [
    ['warm request, median', `${warmMs} ms`],
    ['cold start, median', `${coldMs} ms`],
    ['kill to new leader', `${fallen.newLeaderMs} ms`],
    ['kill to first cold start served', `${fallen.firstColdStartMs} ms`],
    ['kill to registration acknowledged', `${fallen.registrationMs} ms`],
    ['warm requests across the kill', `${fallen.warmRequests}, ${fallen.warmFailures} failed`],
    ['killed replica caught up', `${Math.round(fallen.catchUpMs)} ms`],
    ['asynchronous calls across a kill', queued],
    ['checks passed', `${stage.promises.filter(({ kept }) => kept).length} of ${stage.promises.length}`],
  ];
  process.stdout.write('\n');
  for (const [what, value] of rows) process.stdout.write(`  ${what.padEnd(36)} ${value}\n`);
}

function complain(error: unknown): void {
  const hint = isBatonError(error) && error.hint !== undefined ? ` — ${error.hint}` : '';
  process.stderr.write(`demo: ${explain(error)}${hint}\n`);
}

/** Checked first: a result that cannot be written would be lost. */
function parse(): { readonly json: string | undefined; readonly svg: string | undefined } {
  try {
    const { values } = parseArgs({ options: { json: { type: 'string' }, svg: { type: 'string' } } });
    return { json: writable('json', values.json), svg: writable('svg', values.svg) };
  } catch (error) {
    complain(error);
    return process.exit(2);
  }
}

const values = parse();
const stage = new Stage();
let ending: Promise<void> | undefined;
const end = (): Promise<void> => (ending ??= stage.close());
const interrupt = (): void => void end().then(() => process.exit(1));
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(name, interrupt);
// Whoever read may have seen enough: npm run demo | head
process.stdout.on('error', interrupt);
process.stderr.on('error', () => undefined);
try {
  if (!(await play(stage, values.json, values.svg))) process.exitCode = 1;
} catch (error) {
  process.exitCode = 1;
  // What was interrupted fails.
  if (ending === undefined) complain(error);
  if (values.json !== undefined)
    writeFileSync(
      values.json,
      `${JSON.stringify({ ok: false, error: explain(error), rows: stage.promises }, null, 2)}\n`,
    );
} finally {
  await end();
}
