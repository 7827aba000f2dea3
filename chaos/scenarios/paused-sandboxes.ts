/**
 * Leaders, workers and templates are killed while real sandboxes and clones pause and resume. Only requests
 * that are open at a killed worker may fail, and no paused process may be left.
 */
import { killLeader, killTemplate, killWorker } from '../faults/outages.ts';
import type { Play } from '../play.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';
import { diedWithSandbox } from '../verifiers/excuses.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';

/**
 * Each function is called every 3.2 s, and paused in between. The last pauses expire before resources are
 * compared.
 */
const COLD = {
  functions: 8,
  cloned: 4,
  everyMs: 400,
  settings: { stableWindowMs: 1_000, keepPausedMs: 8_000, concurrency: 1 },
};

/** None on a host without jails, where the functions are booted. */
const killedTemplates = new WeakMap<Play, number>();

export const pausedSandboxes: Scenario = siege({
  name: 'paused-sandboxes',
  about: 'leaders and workers killed while sandboxes and clones pause and resume',
  plan: { driver: 'process', hasStore: true },
  traffic: { functions: 1, ratePerSecond: 20, cold: COLD },
  usual: { kind: 'time', faultsMs: 30_000, least: 4 },
  async strike(play, random, n) {
    if (await killTemplate(play, random)) killedTemplates.set(play, (killedTemplates.get(play) ?? 0) + 1);
    await (n % 3 === 2 ? killWorker(play, random) : killLeader(play, random));
  },
  leaderChanges: (strikes) => strikes - Math.floor(strikes / 3),
  mayElectMore: true,
  isStable: false,
  isExcused: ({ chronicle }, failure) => diedWithSandbox(chronicle.faults, failure),
  verdicts: (play) => ({ resumes: judgeResumes(play) }),
});

function judgeResumes(play: Play): Verdict {
  const workers = [...play.observer.workers.values()];
  const pauses = workers.reduce((sum, worker) => sum + worker.pauses, 0);
  const resumes = workers.reduce((sum, worker) => sum + worker.resumes, 0);
  return verdict(
    resumes === 0 ? ['no sandbox was resumed'] : [],
    `${pauses} pauses, ${resumes} resumes, ${killedTemplates.get(play) ?? 0} templates killed`,
  );
}
