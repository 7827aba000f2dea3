/** The checks of the scenario `overload`. A phase that measured nothing fails. */
import type { Sample } from '../../cluster/testbed/load.ts';
import type { Span } from './neighbours.ts';
import { all, verdict, type Verdict } from './verdict.ts';

const LEAST_GOODPUT = 0.8;
export const RECOVERY_MS = 40_000;
const LEAST_RECOVERED = 0.99;
export const PATIENT_RECOVERY_MS = 45_000;
/** The median leaves out the short queues of random arrivals. */
const PATIENT_MEDIAN_MS = 2_000;
const IDLE_HOST_MS = 5_000;
/** The autoscaler first needs a report of the load, and two hosts are never equally fast. */
const SCALING = { factor: 1.25, ms: 1_000 } as const;

/** Kinds of events in which the cluster takes a busy process for a broken one. */
export const MISJUDGEMENTS: readonly string[] = [
  'host-avoided',
  'start-failed',
  'sandbox-gone',
  'worker-dead',
  'worker-unreachable',
  'data-plane-gone',
];

export interface LeaderEvent {
  readonly kind: string;
  readonly subject: string;
  readonly message: string;
}

export interface Goodput {
  readonly function: string;
  readonly hasLimit: boolean;
  /** The offered rate, as a multiple of the capacity. */
  readonly factor: number;
  /** Requests a second at the best fixed scale. */
  readonly capacity: number;
  readonly servedPerSecond: number;
}

export interface Recovery {
  readonly function: string;
  /** Those that arrived {@link RECOVERY_MS} after the burst, or later. */
  readonly callers: number;
  readonly served: number;
}

export interface PatientRecovery {
  readonly function: string;
  /**
   * The median latency of the callers who arrived {@link PATIENT_RECOVERY_MS} after the burst, or later. A
   * failure counts as infinite.
   */
  readonly medianMs: number;
}

export interface IdleHost {
  /** The time counts from this event. */
  readonly after: string;
  /** Until the first response from the idle host; undefined: there was none. */
  readonly ms: number | undefined;
}

/** Times until a function has all its sandboxes; undefined: it never had. */
export interface Scaling {
  readonly sandboxes: number;
  readonly byLoadMs: number | undefined;
  readonly byMinMs: number | undefined;
}

/** The times at which callers got a success. */
export function successesMs(samples: readonly Sample[]): number[] {
  return samples.filter(({ failure }) => failure === '').map(({ dueMs, ms }) => dueMs + ms);
}

/** A success counts when it arrives, so a backlog that is served after the span does not raise the rate. */
export function servedPerSecond(samples: readonly Sample[], { fromMs, toMs }: Span): number {
  const inside = successesMs(samples).filter((ms) => fromMs <= ms && ms < toMs);
  return (1_000 * inside.length) / (toMs - fromMs);
}

export function recoveryOf(name: string, samples: readonly Sample[], burstEndMs: number): Recovery {
  const late = samples.filter(({ dueMs }) => dueMs >= burstEndMs + RECOVERY_MS);
  return { function: name, callers: late.length, served: successesMs(late).length };
}

export function patientRecoveryOf(
  name: string,
  samples: readonly Sample[],
  burstEndMs: number,
): PatientRecovery {
  const latencies = samples
    .filter(({ dueMs }) => dueMs >= burstEndMs + PATIENT_RECOVERY_MS)
    .map(({ ms, failure }) => (failure === '' ? ms : Infinity))
    .sort((a, b) => a - b);
  return { function: name, medianMs: Math.round(latencies[latencies.length >> 1] ?? Infinity) };
}

/** Without a concurrency limit, requests queue inside the sandbox, so that figure is only reported. */
export function judgeGoodput(rows: readonly Goodput[]): Verdict {
  return all(
    rows.map((row) => {
      const share = row.servedPerSecond / row.capacity;
      return {
        ok: row.capacity > 0 && (share >= LEAST_GOODPUT || !row.hasLimit),
        what: `${row.function} at ${row.factor} ×: ${share.toFixed(2)} of ${row.capacity.toFixed(1)}/s${row.hasLimit ? '' : ' (not judged)'}`,
      };
    }),
  );
}

export function judgeRecovery(rows: readonly Recovery[]): Verdict {
  return all(
    rows.map(({ function: name, callers, served }) => ({
      ok: served / callers >= LEAST_RECOVERED,
      what: `${name} served ${served} of ${callers} callers`,
    })),
  );
}

export function judgePatientRecovery(rows: readonly PatientRecovery[]): Verdict {
  return all(
    rows.map(({ function: name, medianMs }) => ({
      ok: medianMs <= PATIENT_MEDIAN_MS,
      what: Number.isFinite(medianMs)
        ? `${name} responded in ${medianMs} ms`
        : `most callers of ${name} failed`,
    })),
  );
}

export function judgeIdleHost(rows: readonly IdleHost[]): Verdict {
  return all(
    rows.map(({ after, ms }) => ({
      ok: ms !== undefined && ms <= IDLE_HOST_MS,
      what: ms === undefined ? `no response after ${after}` : `first response ${ms} ms after ${after}`,
    })),
  );
}

export function judgeScaling(rows: readonly Scaling[]): Verdict {
  const time = (ms: number | undefined): string => (ms === undefined ? 'never' : `in ${ms} ms`);
  return all(
    rows.map(({ sandboxes, byLoadMs, byMinMs }) => ({
      ok:
        byLoadMs !== undefined && byMinMs !== undefined && byLoadMs <= SCALING.factor * byMinMs + SCALING.ms,
      what: `${sandboxes} sandboxes ${time(byLoadMs)} by load, ${time(byMinMs)} by min`,
    })),
  );
}

export function judgeEvents(events: readonly LeaderEvent[]): Verdict {
  const wrong = MISJUDGEMENTS.flatMap((kind) => {
    const found = events.filter((event) => event.kind === kind);
    return found
      .slice(0, 1)
      .map(({ subject, message }) => `${found.length} × ${kind} (${subject}: ${message})`);
  });
  return verdict(wrong, 'no host was avoided or lost, and no sandbox failed');
}
