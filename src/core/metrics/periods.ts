/**
 * Merges the data planes' histories of one function's requests (function-history.ts) into the periods of a
 * chart, for metrics-history.ts in the API. A period is one slot of time, summed over all data planes. One
 * that no data plane knows has no figures, so that it does not look idle.
 */
import { RESOLUTIONS, type HistorySlot, type Resolution } from './function-history.ts';

/**
 * A data plane's slot counts only if it knows this much of it, because a rate over less time would be mostly
 * noise.
 */
const MIN_KNOWN_MS = 1_000;
/** The current slot is left out while it is younger than this. */
const MIN_CURRENT_MS = 5_000;
/**
 * A period still counts as complete if some data planes cover less of it than others, by up to this share of
 * a slot. That happens when they start one after the other.
 */
const TOLERANCE = 0.1;

export interface Period {
  /** With `partial`, some data plane lacks the period or a part of it, so the counts are lower bounds. */
  readonly coverage: 'complete' | 'partial' | 'unknown';
  readonly durationMs?: number;
  readonly rate?: number;
  readonly requests?: number;
  readonly errors?: number;
  readonly abandoned?: number;
  readonly coldStarts?: number;
  readonly rateLimited?: number;
  readonly p50Ms?: number;
  readonly p99Ms?: number;
}

export interface Range extends Resolution {
  /** The last slot began this long ago. */
  readonly lastAgoMs: number;
}

/** Returns the finest slots that cover the range, or undefined if it exceeds `limits.historyMs`. */
export function rangeOf(rangeMs: number, wallMs: number): Range | undefined {
  const slotMs = RESOLUTIONS.find((one) => one.slotMs * one.slots >= rangeMs)?.slotMs;
  if (slotMs === undefined) return undefined;
  const currentMs = wallMs % slotMs;
  const lastAgoMs = currentMs < MIN_CURRENT_MS ? currentMs + slotMs : currentMs;
  return { slotMs, slots: Math.ceil(rangeMs / slotMs), lastAgoMs };
}

/**
 * Merges the data planes' counts of one slot.
 * @param parts the slot of each data plane, or undefined for one that sent none
 */
export function periodOf(parts: readonly (HistorySlot | undefined)[], slotMs: number): Period {
  const known = parts.filter((part) => part !== undefined).filter(({ knownMs }) => knownMs >= MIN_KNOWN_MS);
  const sum = (value: (slot: HistorySlot) => number): number =>
    known.reduce((total, slot) => total + value(slot), 0);
  const durationMs = Math.max(0, ...known.map(({ knownMs }) => knownMs));
  const isComplete =
    known.length === parts.length && known.every(({ knownMs }) => knownMs >= durationMs - TOLERANCE * slotMs);
  const requests = sum((slot) => slot.requests);
  const rateLimited = sum((slot) => slot.rateLimited);
  // The data plane that is missing may have had all the requests.
  if (known.length === 0 || (!isComplete && requests + rateLimited === 0)) return { coverage: 'unknown' };
  return {
    coverage: isComplete ? 'complete' : 'partial',
    durationMs: Math.round(durationMs),
    rate: (1_000 * requests) / durationMs,
    requests,
    errors: sum((slot) => slot.errors),
    abandoned: sum((slot) => slot.abandoned),
    coldStarts: sum((slot) => slot.coldStarts),
    ...(rateLimited > 0 && { rateLimited }),
    ...(requests > 0 && {
      p50Ms: rounded(sum((slot) => slot.p50Ms * slot.requests) / requests),
      p99Ms: rounded(Math.max(...known.map(({ p99Ms }) => p99Ms))),
    }),
  };
}

/** Rounds to three digits, because the histograms are not more precise. */
const rounded = (ms: number): number => Number(ms.toPrecision(3));
