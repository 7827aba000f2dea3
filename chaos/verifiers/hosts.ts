/**
 * The checks and figures of faults of whole hosts. A limit on a time holds for the median of the faults, and
 * any other for each fault.
 */
import { distribution, type Distribution } from '../../cluster/testbed/latencies.ts';
import { verdict, type Verdict } from './verdict.ts';

const GETS = ['GET min 2', 'GET only sandbox', 'GET limit', 'GET cold', 'GET page'] as const;
const POSTS = ['POST min 2', 'POST only sandbox', 'POST limit'] as const;
const OTHERS = [
  'open POST',
  'stream',
  'submit',
  'call',
  'running call',
  'schedule',
  'process',
  'deploy',
] as const;

export type Work = (typeof GETS | typeof POSTS | typeof OTHERS)[number];
const WORK: readonly Work[] = [...GETS, ...POSTS, ...OTHERS];

export const WRONG_BYTES = 'wrong bytes';
/** The handler's response above its concurrency limit. */
const OVER_LIMIT = '409 by the function';
/** From this time after a fault on, deployments and cold starts succeed. */
export const RECOVERY_MS = 5_000;

export interface Observation {
  readonly work: Work;
  /** When it was due, from the beginning of the fault. */
  readonly atMs: number;
  /**
   * Until the response, or until the start of a call or tick. For a stream and a process, the longest
   * silence.
   */
  readonly ms: number;
  /** Empty: it succeeded. */
  readonly failure: string;
}

/** One fault. */
export interface Round {
  /** Such as `a (leader)`. */
  readonly target: string;
  /** The wall time of its beginning, for a search in the logs. */
  readonly time: string;
  /** When its repair began. */
  readonly repairMs: number;
  readonly slowPostStarts: number;
  readonly processStarts: number;
  readonly observations: readonly Observation[];
}

type Verdicts = Record<string, Verdict>;

/** @param timesMs ascending */
export function longestGap(fromMs: number, timesMs: readonly number[]): number {
  const later = timesMs.filter((ms) => ms > fromMs);
  return later.reduce((longest, ms, i) => Math.max(longest, ms - (later[i - 1] ?? fromMs)), 0);
}

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;

const of = ({ observations }: Round, works: readonly Work[]): Observation[] =>
  observations.filter(({ work }) => works.includes(work));

/** For each fault, the slowest work that was open during it, or that was due after its repair began. */
function slowest(rounds: readonly Round[], works: readonly Work[], phase: 'fault' | 'return'): Distribution {
  const times = rounds.map((round) =>
    of(round, works)
      .filter(({ atMs, ms }) =>
        phase === 'fault' ? atMs + ms >= 0 && atMs < round.repairMs : atMs >= round.repairMs,
      )
      .map(({ ms }) => ms),
  );
  return distribution(
    times.filter(({ length }) => length > 0).map((all) => all.reduce((a, b) => Math.max(a, b))),
  );
}

/** A line for each cause. */
function failuresIn(observations: readonly Observation[]): string[] {
  const causes = new Set(observations.map(({ failure }) => failure).filter(Boolean));
  return Array.from(causes, (cause) => {
    const failed = observations.filter(({ failure }) => failure === cause);
    const works = [...new Set(failed.map(({ work }) => work))].join(', ');
    const times = failed.map(({ atMs }) => atMs);
    return `${failed.length} × ${works}: ${cause}, due ${seconds(Math.min(...times))} to ${seconds(Math.max(...times))}`;
  });
}

function eachRound(rounds: readonly Round[], right: string, wrongIn: (round: Round) => string[]): Verdict {
  const wrong = rounds.flatMap((round, i) =>
    wrongIn(round).map((what) => `fault ${i + 1} of ${round.target}: ${what}`),
  );
  return verdict(rounds.length === 0 ? ['no fault'] : wrong, right);
}

function noneFails(
  rounds: readonly Round[],
  works: readonly Work[],
  right: string,
  fromMs = -Infinity,
): Verdict {
  return eachRound(rounds, right, (round) => {
    const due = of(round, works).filter(({ atMs }) => atMs >= fromMs);
    return due.length === 0 ? ['nothing was observed'] : failuresIn(due);
  });
}

function isWithin(rounds: readonly Round[], works: readonly Work[], limitMs: number): Verdict {
  const { n, p50, max } = slowest(rounds, works, 'fault');
  const what = `median ${p50} ms of ${n} faults, at most ${max} ms; the limit is ${limitMs} ms`;
  return { ok: n > 0 && n === rounds.length && p50 <= limitMs, what };
}

/** These hold under every fault. */
export function judgeSafety(rounds: readonly Round[]): Verdicts {
  const never = (cause: string, right: string): Verdict =>
    eachRound(rounds, right, ({ observations }) =>
      failuresIn(observations.filter(({ failure }) => failure.startsWith(cause))),
    );
  return {
    bytes: never(WRONG_BYTES, 'every response had the right bytes'),
    limit: never(OVER_LIMIT, 'no sandbox exceeded its concurrency limit'),
    once: eachRound(rounds, 'no open POST was repeated', ({ slowPostStarts }) =>
      slowPostStarts === 1 ? [] : [`the open POST started ${slowPostStarts} times`],
    ),
    calls: noneFails(rounds, ['call', 'schedule'], 'every accepted call and every tick ran'),
  };
}

export function judgeProcess(rounds: readonly Round[]): Verdict {
  return eachRound(rounds, 'the background process started once', ({ processStarts }) =>
    processStarts === 1 ? [] : [`the background process started ${processStarts} times`],
  );
}

/** For a host that is half broken. */
export function judgeRecovery(rounds: readonly Round[]): Verdicts {
  const right = `none failed from ${seconds(RECOVERY_MS)} after the fault on`;
  return {
    deploy: noneFails(rounds, ['deploy'], right, RECOVERY_MS),
    cold: noneFails(rounds, ['GET cold'], right, RECOVERY_MS),
    process: judgeProcess(rounds),
    warm: noneFails(rounds, [...GETS.filter((work) => work !== 'GET cold'), ...POSTS], right, RECOVERY_MS),
  };
}

/** For a host that the others cannot reach at all. */
export function judgeLoss(rounds: readonly Round[]): Verdicts {
  return {
    get: noneFails(rounds, GETS, 'no GET failed'),
    pair: isWithin(rounds, ['GET min 2'], 1_500),
    only: isWithin(rounds, ['GET only sandbox'], 2_500),
    owner: isWithin(rounds, ['GET limit'], 2_500),
    post: noneFails(rounds, POSTS, 'no POST failed that was sent more than 1 s after the fault', 1_001),
    open: isWithin(rounds, ['open POST', 'stream'], 5_000),
    restart: isWithin(rounds, ['running call'], 10_000),
    deploy: judgeDeployments(rounds),
  };
}

export function judgeDeployments(rounds: readonly Round[]): Verdict {
  return noneFails(rounds, ['deploy'], 'none failed');
}

export function judgeUnharmed(rounds: readonly Round[]): Verdict {
  return noneFails(rounds, WORK, 'nothing failed');
}

export interface WorkFigures {
  readonly work: Work;
  readonly sent: number;
  readonly failed: number;
  /** Over the faults. */
  readonly slowestMs: Distribution;
  readonly slowestOnReturnMs: Distribution;
}

export function figuresOf(rounds: readonly Round[]): WorkFigures[] {
  return WORK.map((work) => {
    const all = rounds.flatMap((round) => of(round, [work]));
    return {
      work,
      sent: all.length,
      failed: all.filter(({ failure }) => failure !== '').length,
      slowestMs: slowest(rounds, [work], 'fault'),
      slowestOnReturnMs: slowest(rounds, [work], 'return'),
    };
  }).filter(({ sent }) => sent > 0);
}

/** One fault in the JSON. */
export function stepOf(round: Round): object {
  const { target, time, repairMs, observations } = round;
  const slowestMs = Object.fromEntries(figuresOf([round]).map((row) => [row.work, row.slowestMs.max]));
  return { target, time, repairMs, slowestMs, failures: failuresIn(observations) };
}

export function summaryOf(rounds: readonly Round[]): string[] {
  const line = (first: string, ...cells: readonly (string | number)[]): string =>
    first.padEnd(18) + cells.map((cell, i) => `${cell}`.padStart(i < 2 ? 7 : 24)).join('');
  const times = ({ n, p50, max }: Distribution): string =>
    n === 0 ? '-' : `${seconds(p50)} (${seconds(max)})`;
  return [
    line('', 'sent', 'failed', 'slowest: median (max)', 'as the host returns'),
    ...figuresOf(rounds).map((row) =>
      line(row.work, row.sent, row.failed, times(row.slowestMs), times(row.slowestOnReturnMs)),
    ),
    ...rounds.flatMap(({ target, time, repairMs, observations }, i) => [
      `fault ${i + 1} of ${target} at ${time}, for ${seconds(repairMs)}`,
      ...failuresIn(observations).map((failure) => `  ${failure}`),
    ]),
  ];
}
