/** The checks at the end of a scenario under traffic, the same for all. */
import { explain, isBatonError } from '../src/lib/errors.ts';
import type { Play } from './play.ts';
import type { ScenarioResult } from './scenario.ts';
import { judgeEffects, type EffectsVerdict } from './verifiers/effects.ts';
import { metTheEnd } from './verifiers/excuses.ts';
import { judgeLedger, type Failure } from './verifiers/ledger.ts';
import { excess, type Usage } from './verifiers/resources.ts';
import { verdict, type Verdict } from './verifiers/verdict.ts';
import { equalHashes } from './views.ts';
import type { RegistryVerdicts } from './workloads/registry.ts';

const SETTLE_TIMEOUT_MS = 60_000;
const ENDED_TIMEOUT_MS = 60_000;
/** Surplus sandboxes after a partition are removed after the autoscaler's window of a minute. */
const RESOURCES_TIMEOUT_MS = 90_000;

export interface PlayEnd {
  /** The planned faults, and the leader changes that they must cause: with fewer the run proves nothing. */
  readonly faults: number;
  readonly leaderChanges: number;
  /** Most leader changes that the faults can cause; undefined: any number. */
  readonly mostLeaderChanges?: number | undefined;
  /** @see ScenarioResult */
  readonly steps?: readonly object[];
  /** Evaluated when the last request has ended. */
  readonly verdicts?: () => Readonly<Record<string, Verdict>>;
  readonly figures?: Readonly<Record<string, unknown>> | undefined;
  /** Failures that the faults must cause. */
  readonly isExcused?: (failure: Failure) => boolean;
  /** Resources of a process that need not return to their baseline. */
  readonly unbounded?: (id: string) => readonly (keyof Usage)[];
}

/** Stops everything that the scenario began, also when it throws. */
export async function judge(play: Play, end: PlayEnd): Promise<ScenarioResult> {
  try {
    const verdicts = await ask(play, end);
    return result(play, end, verdicts);
  } finally {
    await play.stop();
  }
}

interface Answers {
  readonly verdicts: Readonly<Record<string, Verdict>>;
  readonly registry: RegistryVerdicts | undefined;
  readonly effects: EffectsVerdict | undefined;
  /** At the end, idle again. */
  readonly usage: ReadonlyMap<string, Usage>;
}

async function ask(play: Play, end: PlayEnd): Promise<Answers> {
  const { stage, chronicle, ledger, observer, misconduct } = play;
  play.say('waiting until all views agree');
  play.trickle?.stop();
  const conv = await answer(() => play.untilSettled(SETTLE_TIMEOUT_MS), 'desired = placed = every view');
  await play.retireClones();
  play.warm.stop();
  play.say('waiting for the last requests');
  await play.clients?.stop();
  // Requests that never end are reported by the ledger.
  await answer(() => stage.until('the last request', ENDED_TIMEOUT_MS, () => ledger.open === 0), '');
  play.caller.close();
  const effects = await play.keys?.judge();
  const registry = await play.clients?.judge(`seed ${play.world.options.seed}`, (line) => play.say(line));
  const hash = await equalHashes(stage);
  play.say('checking for resource leaks');
  const res = await resources(play, end);
  const usage = play.usage();
  await play.stop();
  const wrong = [...misconduct, ...(registry?.wrong ?? [])];
  const { lin, lost } = registry?.verdicts ?? {};
  const endings = stage.endings.map(({ id, fromMs, toMs }) => ({
    id,
    fromMs: chronicle.at(fromMs),
    toMs: chronicle.at(toMs),
  }));
  const verdicts: Record<string, Verdict> = {
    ledger: judgeLedger(
      ledger,
      (failure) => metTheEnd(endings, failure) || end.isExcused?.(failure) === true,
    ),
    ...end.verdicts?.(),
    ...(lin === undefined || lost === undefined ? {} : { lin, lost }),
    ...(effects && { effects: judgeEffects(effects) }),
    conv,
    res,
    hash,
    fence: observer.judgeFences(),
    observed: verdict(
      observer.answers === 0 ? ['no replica ever responded'] : observer.agreement.violations,
      'one leader per term, one state per index',
    ),
    conduct: verdict(wrong, 'correct behaviour under every fault'),
    faults: injected(chronicle.faults.length, play.leaderChanges, end),
  };
  return { verdicts, registry: registry?.verdicts, effects, usage };
}

/** A run without its faults proves nothing. */
function injected(faults: number, changes: number, due: PlayEnd): Verdict {
  const wrong = [
    ...(faults < due.faults ? [`${faults} of ${due.faults} faults`] : []),
    ...(changes < due.leaderChanges
      ? [`${changes} leader changes, expected at least ${due.leaderChanges}`]
      : []),
    ...(changes > (due.mostLeaderChanges ?? changes)
      ? [`${changes} leader changes, expected at most ${due.mostLeaderChanges}`]
      : []),
  ];
  return verdict(wrong, `${faults} faults, ${changes} leader changes`);
}

async function answer(check: () => Promise<unknown>, right: string): Promise<Verdict> {
  try {
    await check();
    return { ok: true, what: right };
  } catch (error) {
    if (isBatonError(error, 'canceled')) throw error;
    return { ok: false, what: explain(error) };
  }
}

/** RES: resources are as before the traffic. */
async function resources(play: Play, { unbounded = () => [] }: PlayEnd): Promise<Verdict> {
  const { stage, baseline } = play;
  const bounded = (usages: ReadonlyMap<string, Usage>): Map<string, Usage> =>
    new Map(
      [...usages].map(([id, usage]) => [
        id,
        { ...usage, ...Object.fromEntries(unbounded(id).map((key) => [key, 0])) },
      ]),
    );
  let wrong: string[] = [];
  await answer(
    () =>
      stage.until('all resources released', RESOURCES_TIMEOUT_MS, () => {
        wrong = excess(bounded(baseline), bounded(play.usage()));
        if (wrong.length > 0) play.note(`waiting for resources to be released: ${wrong.join('; ')}`);
        return wrong.length === 0;
      }),
    '',
  );
  return verdict(wrong, `${baseline.size} processes are back at their baseline resource usage`);
}

function result(play: Play, end: PlayEnd, { verdicts, registry, effects, usage }: Answers): ScenarioResult {
  const { chronicle, ledger, clients, caller, observer } = play;
  const counts: Record<string, number> = {};
  for (const { kind } of chronicle.faults) counts[kind] = (counts[kind] ?? 0) + 1;
  const [warm, cold] = [play.warm.latencies.distribution(), play.cold.latencies.distribution()];
  const told = Object.entries({ warm, cold }).filter(([, { n }]) => n > 0);
  const starts = [...observer.workers.values()].flatMap((worker) => [...worker.starts.values()]);
  return {
    verdicts,
    faults: counts,
    leaderChanges: play.leaderChanges,
    ...(end.steps === undefined ? {} : { steps: end.steps }),
    figures: {
      ...end.figures,
      requests: ledger.begun,
      failures: ledger.failed,
      causes: ledger.causes(),
      rerouted: caller.rerouted,
      usage: Object.fromEntries(
        [...play.baseline].map(([id, before]) => [id, { before, after: usage.get(id) }]),
      ),
      sandboxesStarted: starts.reduce((sum, count) => sum + count, 0),
      latencyMs: Object.fromEntries(told),
      ...clients?.figures(),
      ...(registry === undefined ? {} : { lostRegistrations: registry.lostRegistrations }),
    },
    summary: [
      `${ledger.begun} requests, ${ledger.failed} failed: ${JSON.stringify(ledger.causes())}`,
      ...told.map(
        ([name, { n, p50, p99, max }]) =>
          `${name}: ${n} requests, p50 ${p50}, p99 ${p99}, max ${max} ms from their scheduled time`,
      ),
    ],
    timeline: chronicle.timeline(),
    pictures: new Map([...(registry?.pictures ?? []), ...(effects?.pictures ?? [])]),
  };
}
