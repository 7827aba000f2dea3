/**
 * Of four sandboxes under steady load, one after the other hangs, spins or returns only 503, and each time
 * the leader is killed. It must lose its requests in time, and be replaced. Then all four fail alike, and
 * none may be restarted.
 *
 * A sandbox has lost its requests once its share is below 2 %. The limits are the times that the manual gives
 * for replacing a sandbox.
 */
import type { Prng } from '../../src/lib/prng.ts';
import { pick } from '../draw.ts';
import { Extent } from '../extent.ts';
import { killLeader } from '../faults/outages.ts';
import { judge } from '../judgement.ts';
import { Play } from '../play.ts';
import type { Scenario } from '../scenario.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';
import {
  SickFunction,
  SICK_FUNCTION,
  SANDBOXES,
  TIMEOUT_MS,
  type Sickness,
} from '../workloads/sick-function.ts';

/**
 * The time after which a sick sandbox has lost its requests, as
 * docs/functions/debugging.md#sandboxes-that-hang-or-fail states it.
 */
const BOUND_MS: Readonly<Record<Sickness, number>> = {
  errors: 2_000,
  spins: TIMEOUT_MS + 2_000,
  hangs: 3 * TIMEOUT_MS + 15_000,
};
const MAX_SHARE = 0.02;
const PATIENT_MS = 15_000;
const IMPATIENT_MS = TIMEOUT_MS / 2;
const ROUND: readonly (readonly [Sickness, patienceMs: number])[] = [
  ['errors', PATIENT_MS],
  ['spins', IMPATIENT_MS],
  ['hangs', PATIENT_MS],
  ['spins', PATIENT_MS],
  ['hangs', IMPATIENT_MS],
];
/** Time to reach the sandboxes before their sickness begins. */
const LEAD_MS = 1_000;
/** The share is measured for at least this long after the bound. */
const MEASURED_MS = 4_000;
/** Twice the time that an outlier has to recover. */
const OUTAGE_MS = 20_000;
const REPLACED_TIMEOUT_MS = 60_000;
const FOR_EVER_MS = 3_600_000;

interface Step {
  readonly sickness: Sickness;
  readonly patienceMs: number;
  readonly boundMs: number;
  /** Of the requests before the bound, and after it. */
  readonly shareBefore: number;
  readonly share: number;
  readonly replacedMs: number;
}

export const sickSandboxes: Scenario = {
  name: 'sick-sandboxes',
  about: 'sandboxes hang, spin or return only errors while leaders are killed',
  plan: { dataPlanes: 2, workers: 2, driver: 'process' },

  async play(world) {
    await SickFunction.deploy(world);
    const play = await Play.open(world, { functions: 1, sandboxes: 1, ratePerSecond: 20 });
    const { chronicle } = play;
    const random = world.random.fork('strikes');
    const extent = new Extent(world.options, { kind: 'times', count: 1 }, 'round', () => chronicle.now());
    const sick = new SickFunction(play);
    const steps: Step[] = [];
    const restarted: string[] = [];
    let rounds = 0;
    sick.start();
    await play
      .act(async () => {
        for (; extent.goesOn(rounds); rounds++) {
          for (const [sickness, patienceMs] of ROUND) {
            play.say(`${extent.tell(rounds)}: one sandbox ${sickness}`);
            sick.patienceMs = patienceMs;
            steps.push(await sicken(play, sick, sickness, random));
          }
          play.say(`${extent.tell(rounds)}: all sandboxes fail`);
          sick.patienceMs = PATIENT_MS;
          restarted.push(...(await failAll(play, sick, random)));
        }
      })
      .finally(() => sick.stop());
    const strikes = extent.due(rounds) * (ROUND.length + 1);
    return judge(play, {
      faults: 2 * strikes,
      leaderChanges: strikes,
      steps,
      verdicts: () => ({
        share: judgeShares(steps),
        alike: verdict(
          restarted.map((sandbox) => `${sandbox} was stopped`),
          `no restart while all ${SANDBOXES} sandboxes failed for ${OUTAGE_MS / 1_000} s`,
        ),
      }),
      isExcused: ({ function: name, dueMs }) =>
        name === SICK_FUNCTION &&
        chronicle.faults.some(
          ({ kind, fromMs, toMs }) => kind.startsWith('sandbox-') && dueMs >= fromMs && dueMs <= toMs,
        ),
    });
  },
};

async function sicken(play: Play, sick: SickFunction, sickness: Sickness, random: Prng): Promise<Step> {
  const { stage, chronicle } = play;
  const sandbox = pick(random, sick.sandboxes());
  const boundMs = BOUND_MS[sickness];
  const fromMs = chronicle.now() + LEAD_MS;
  let replacedMs = 0;
  let toMs = 0;
  await play.fault(`sandbox-${sickness}`, sandbox, async () => {
    await sick.infect(sandbox, sickness, fromMs, fromMs + FOR_EVER_MS);
    await stage.pause(LEAD_MS + random.below(2 * TIMEOUT_MS));
    await killLeader(play, random);
    await stage.until(`the replacement of ${sandbox}`, REPLACED_TIMEOUT_MS, () => {
      const running = sick.sandboxes();
      return running.length === SANDBOXES && !running.includes(sandbox);
    });
    replacedMs = chronicle.now() - fromMs;
    toMs = fromMs + Math.max(replacedMs, boundMs + MEASURED_MS);
    // The last requests of the period must have ended.
    await stage.pause(toMs + TIMEOUT_MS - chronicle.now());
    return `replaced after ${Math.round(replacedMs)} ms`;
  });
  return {
    sickness,
    patienceMs: sick.patienceMs,
    boundMs,
    shareBefore: sick.failedShare(fromMs, fromMs + boundMs),
    share: sick.failedShare(fromMs + boundMs, toMs),
    replacedMs: Math.round(replacedMs),
  };
}

/** @returns the sandboxes that were stopped */
async function failAll(play: Play, sick: SickFunction, random: Prng): Promise<string[]> {
  const { stage, chronicle } = play;
  const before = sick.sandboxes();
  const fromMs = chronicle.now() + LEAD_MS;
  const untilMs = fromMs + OUTAGE_MS;
  await play.fault('sandbox-outage', SICK_FUNCTION, async () => {
    await Promise.all(before.map((sandbox) => sick.infect(sandbox, 'errors', fromMs, untilMs)));
    await stage.pause(LEAD_MS);
    await killLeader(play, random);
    await stage.pause(untilMs + MEASURED_MS - chronicle.now());
    const share = sick.failedShare(fromMs, untilMs);
    if (share < 0.9) throw new Error(`only ${percent(share)} of the requests failed`);
    return `${percent(share)} of the requests failed`;
  });
  const after = sick.sandboxes();
  return before.filter((sandbox) => !after.includes(sandbox));
}

function judgeShares(steps: readonly Step[]): Verdict {
  const describe = ({ sickness, patienceMs, boundMs, share, replacedMs }: Step): string =>
    `${sickness}${patienceMs < TIMEOUT_MS ? ' (callers give up)' : ''}: ${percent(share)} after ${boundMs} ms, replaced after ${replacedMs} ms`;
  const wrong = [
    ...steps.filter(({ share }) => share >= MAX_SHARE).map(describe),
    ...steps
      .filter(({ shareBefore }) => shareBefore === 0)
      .map(({ sickness }) => `${sickness}: no request failed`),
  ];
  return verdict(wrong, steps.map(describe).join('; '));
}

const percent = (share: number): string => `${(100 * share).toFixed(1)} %`;
