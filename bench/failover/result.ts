/** The result of a run, and whether it is right. */
import { distribution, type Distribution } from '../lib/figures.ts';
import type { Machine } from '../lib/machine.ts';
import type { Hint } from './cluster.ts';
import type { FaultKind, FaultRow } from './fault.ts';
import type { LoadFigures } from './load.ts';
import type { Records, TermSeen } from './records.ts';
import { overall, type StageName } from './stages.ts';

export interface FailoverResult {
  readonly ok: boolean;
  readonly fault: FaultKind;
  readonly hints: readonly Hint[];
  readonly tls: boolean;
  readonly seed: number;
  readonly warmPerSecond: number;
  readonly coldPerSecond: number;
  readonly kills: number;
  readonly newLeaderMs: Distribution;
  readonly firstColdStartMs: Distribution;
  /** One value for each fault. */
  readonly coldEverywhereMs: Distribution;
  readonly slowestWarmMs: Distribution;
  readonly stages: Readonly<Record<StageName, Distribution>>;
  /** How many faults each source reported first. */
  readonly detectedBy: Readonly<Record<string, number>>;
  /** `detection` of each. */
  readonly detectionMs: Readonly<Record<string, Distribution>>;
  readonly requests: number;
  readonly warm: LoadFigures;
  readonly cold: LoadFigures;
  readonly warmFailures: number;
  readonly coldFailures: number;
  /** Cold calls that were answered by the sandbox of the previous call. */
  readonly notCold: number;
  /** Terms that began although the leader had no fault. */
  readonly falseElections: number;
  readonly termsWithoutLeader: number;
  /** Actions of workers and data planes, and how many were under a lower fence than an earlier action. */
  readonly fencedActs: number;
  readonly staleActs: number;
  /** Messages of deposed leaders that data planes refused. */
  readonly refusedMessages: number;
  /** At the end all replicas have the state from before the first fault: nothing was registered meanwhile. */
  readonly oneState: boolean;
  readonly failures: readonly string[];
  readonly generatorLateMs: Distribution;
  /** Of the machine's monotonic clock; `atMs` of a row counts from here. */
  readonly beganMs: number;
  readonly seconds: number;
  readonly loadAverage: number;
  readonly machine: Machine;
  readonly rows: readonly FaultRow[];
}

export type Seen = Omit<
  FailoverResult,
  | 'ok'
  | 'kills'
  | 'newLeaderMs'
  | 'firstColdStartMs'
  | 'coldEverywhereMs'
  | 'slowestWarmMs'
  | 'generatorLateMs'
  | 'stages'
  | 'detectedBy'
  | 'detectionMs'
  | 'requests'
  | 'warmFailures'
  | 'coldFailures'
  | 'termsWithoutLeader'
>;

export function resultOf(seen: Seen): FailoverResult {
  const { rows, warm, cold } = seen;
  const causes = [...new Set(rows.map(({ cause }) => cause))];
  const by = (cause: string): readonly FaultRow[] => rows.filter((row) => row.cause === cause);
  const result = {
    ok: false,
    ...seen,
    kills: rows.length,
    newLeaderMs: distribution(rows.map(({ newLeaderMs }) => newLeaderMs)),
    firstColdStartMs: distribution(rows.map(({ firstColdStartMs }) => firstColdStartMs)),
    coldEverywhereMs: distribution(rows.flatMap(({ coldEverywhereMs }) => coldEverywhereMs ?? [])),
    slowestWarmMs: distribution(rows.map(({ slowestWarmMs }) => slowestWarmMs)),
    generatorLateMs: distribution(rows.map(({ generatorLateMs }) => generatorLateMs)),
    stages: overall(rows),
    detectedBy: Object.fromEntries(causes.map((cause) => [cause, by(cause).length])),
    detectionMs: Object.fromEntries(
      causes.map((cause) => [cause, distribution(by(cause).flatMap(({ stages }) => stages.detection ?? []))]),
    ),
    requests: warm.sent + cold.sent,
    warmFailures: warm.failed,
    coldFailures: cold.failed,
    termsWithoutLeader: rows.reduce((sum, row) => sum + row.termsWithoutLeader, 0),
  };
  return { ...result, ok: holds(result) };
}

function holds(result: FailoverResult): boolean {
  const wrong =
    result.warmFailures +
    result.coldFailures +
    result.falseElections +
    result.staleActs +
    Number(!result.oneState);
  const isLooked = result.fencedActs > 0 && result.kills > 0 && result.notCold * 100 <= result.cold.sent;
  return wrong === 0 && isLooked;
}

/**
 * Terms that began although the leader had no fault. Stricter than "no fault in the two seconds before": an
 * election that the return of the lost replica would cause counts too.
 *
 * @param beganMs when the first leader was known to lead
 * @param rows `atMs` counts from `beganMs`
 */
export function falseTerms(
  firstTerm: number,
  beganMs: number,
  rows: readonly Pick<FaultRow, 'atMs'>[],
  { terms, leaderships }: Pick<Records, 'terms' | 'leaderships'>,
): TermSeen[] {
  const faultsMs = rows.map(({ atMs }) => beganMs + atMs);
  return terms.filter(({ term, atMs }) => {
    const before = leaderships.findLast((leadership) => leadership.term < term && leadership.atMs <= atMs);
    return (
      term > firstTerm &&
      before !== undefined &&
      !faultsMs.some((faultMs) => faultMs > before.atMs && faultMs <= atMs)
    );
  });
}
