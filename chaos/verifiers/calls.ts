/**
 * Checks a history of asynchronous calls, once none is open. The simulator shares {@link wrongEnds}.
 *
 *   ENDS-ONCE   a call that got a 202 has a final state, no caller has seen another, and its runs agree with
 *               it;
 *   RUNS-ONCE   no attempt runs twice;
 *   EXPLAINED   a call runs again only after a failed response, or after a kill that could interrupt its
 *               previous run;
 *   FOLLOW-UP   each success and failure makes exactly one call to `onSuccess` or `onFailure`.
 */
import type { FaultBand } from '../histories/chronicle.ts';

export interface CallStatus {
  readonly state: string;
  readonly attempts: number;
}

export interface Attempt {
  readonly id: string;
  readonly attempt: number;
}

export interface CallHistory<Run extends Attempt = Attempt> {
  /** The ids of all 202s. */
  readonly accepted: Iterable<string>;
  /** The last status of each call that exists. */
  readonly statuses: ReadonlyMap<string, CallStatus>;
  /** Final states that a caller or an outcome has reported before. */
  readonly shown: Iterable<readonly [id: string, state: string]>;
  /** As the function recorded them. */
  readonly runs: readonly Run[];
}

export interface TimedRun extends Attempt {
  readonly worker: string;
  readonly startMs: number;
  /** Undefined: the function never responded. */
  readonly end: { readonly atMs: number; readonly status: number } | undefined;
}

/** A run of a call to `onSuccess` or `onFailure`. */
export interface Outcome {
  readonly callId: string;
  readonly of: string;
  readonly state: string;
}

export const isFinal = (state: string): boolean => ['succeeded', 'failed', 'cancelled'].includes(state);

/** ENDS-ONCE and RUNS-ONCE. @returns the violations */
export function wrongEnds({ accepted, statuses, shown, runs }: CallHistory): string[] {
  const wrong: string[] = [];
  const ran = new Set<string>();
  for (const { id, attempt } of runs) {
    const attempts = statuses.get(id)?.attempts ?? 0;
    if (ran.has(`${id} ${attempt}`)) wrong.push(`RUNS-ONCE: attempt ${attempt} of ${id} ran twice`);
    if (attempt > attempts) wrong.push(`RUNS-ONCE: attempt ${attempt} of ${id} ran, of ${attempts} attempts`);
    ran.add(`${id} ${attempt}`);
  }
  for (const id of accepted) if (!statuses.has(id)) wrong.push(`ENDS-ONCE: ${id} got a 202 and is lost`);
  for (const [id, { state, attempts }] of statuses) {
    if (!isFinal(state)) wrong.push(`ENDS-ONCE: ${id} is still ${state}`);
    if (state === 'succeeded' && !ran.has(`${id} ${attempts}`))
      wrong.push(`ENDS-ONCE: ${id} succeeded without a run`);
  }
  for (const [id, state] of shown) {
    const last = statuses.get(id)?.state;
    if (last !== state) wrong.push(`ENDS-ONCE: ${id} was ${state}, and is ${last ?? 'lost'}`);
  }
  return wrong;
}

/** FOLLOW-UP. @param ids of the calls whose function has both keys */
export function wrongOutcomes(
  ids: readonly string[],
  statuses: CallHistory['statuses'],
  outcomes: readonly Outcome[],
): string[] {
  const calls = new Map(ids.map((id) => [id, new Set<string>()]));
  for (const { of, callId } of outcomes) calls.get(of)?.add(callId);
  return [...calls].flatMap(([id, { size }]) =>
    size === (statuses.get(id)?.state === 'cancelled' ? 0 : 1) ? [] : [`FOLLOW-UP: ${id} has ${size}`],
  );
}

/**
 * A request that was sent before a kill may start this much later, and a sandbox outlives its worker by less.
 */
const IN_TRANSIT_MS = 1_000;
/** From a response until its outcome is stored. */
const WRITE_MS = 1_500;
/**
 * The same from the end of an outage of the queue: a write times out after 3 s, and is repeated within 0.5 s.
 */
const LATE_WRITE_MS = 3_500;

export interface Repeats {
  /** Repeated runs by cause: `retry`, or the kind of the fault. */
  readonly causes: Readonly<Record<string, number>>;
  readonly wrong: readonly string[];
}

/**
 * EXPLAINED, and the agreement of each final state with the last response. A kill of a leader or of a NATS
 * server explains nothing.
 */
export function explainRuns(
  { runs, statuses }: CallHistory<TimedRun>,
  faults: readonly FaultBand[],
): Repeats {
  const causes: Record<string, number> = {};
  const wrong: string[] = [];
  const latest = new Map<string, TimedRun>();
  for (const run of runs.toSorted((a, b) => a.attempt - b.attempt)) {
    const previous = latest.get(run.id);
    latest.set(run.id, run);
    if (previous === undefined) continue;
    const earlier = faults.filter(({ fromMs }) => fromMs <= run.startMs);
    const cause = (previous.end?.status ?? 0) >= 500 ? 'retry' : killDuring(previous, earlier)?.kind;
    if (cause !== undefined) causes[cause] = (causes[cause] ?? 0) + 1;
    else wrong.push(`EXPLAINED: ${run.id} ran again, and no kill interrupted ${describe(previous)}`);
  }
  for (const [id, { state }] of statuses) {
    const run = latest.get(id);
    const status = run?.end?.status;
    const agrees = status !== undefined && status < 400 === (state === 'succeeded');
    if ((state === 'succeeded' || state === 'failed') && !agrees)
      wrong.push(`ENDS-ONCE: ${id} ${state} after ${run === undefined ? 'no run' : describe(run)}`);
  }
  return { causes, wrong };
}

function killDuring({ worker, startMs, end }: TimedRun, faults: readonly FaultBand[]): FaultBand | undefined {
  // Only the death of its sandbox keeps the function from responding.
  const respondedMs = end?.atMs ?? Number.POSITIVE_INFINITY;
  const outage = faults.find(
    ({ kind, fromMs, toMs }) =>
      kind === 'nats-kill' && fromMs <= respondedMs + WRITE_MS && respondedMs <= toMs,
  );
  const storedMs = outage === undefined ? respondedMs + WRITE_MS : outage.toMs + LATE_WRITE_MS;
  return faults.find(({ kind, target, fromMs }) => {
    if (fromMs < startMs - IN_TRANSIT_MS) return false;
    if (kind === 'worker-kill') return target === worker && fromMs <= respondedMs + IN_TRANSIT_MS;
    return (kind === 'data-plane-kill' || kind === 'kill') && fromMs <= storedMs;
  });
}

function describe({ attempt, worker, startMs, end }: TimedRun): string {
  const seconds = (ms: number): string => `${(ms / 1_000).toFixed(2)} s`;
  const response = end === undefined ? 'no response' : `${end.status} at ${seconds(end.atMs)}`;
  return `attempt ${attempt} (on ${worker} at ${seconds(startMs)}, ${response})`;
}
