/**
 * Budgets model Let's Encrypt's rate limits (https://letsencrypt.org/docs/rate-limits/) as token buckets. An
 * order is a request for a certificate, and steps.ts delays one that would exceed a limit, unless the account
 * ignores rate limits. A bucket is stored in the replicated state as the time at which it is full again, so a
 * full one needs no row.
 */
import { limits } from '../../lib/limits.ts';

const HOUR_MS = 3_600_000;
const WEEK_MS = 168 * HOUR_MS;

export interface Budget {
  readonly name: string;
  readonly size: number;
  /** An empty bucket is full after this long. */
  readonly periodMs: number;
  /** The text that completes "the limit of". */
  readonly text: string;
}

/** The time at which each bucket is full again, by the budget's name. */
export type Budgets = ReadonlyMap<string, number>;

export const ORDERS: Budget = {
  name: 'orders',
  size: limits.certificateOrders,
  periodMs: 3 * HOUR_MS,
  text: `${limits.certificateOrders} orders in 3 hours`,
};

/**
 * The budget for the host names of tags (named revisions) and previews (temporary copies of functions). It is
 * baton's own limit, so that such short-lived names do not use up the budget of their domain.
 */
export const TAGS: Budget = {
  name: 'tags',
  size: limits.tagCertificates,
  periodMs: WEEK_MS,
  text: `${limits.tagCertificates} new certificates a week for tags and previews`,
};

export const domainBudget = (domain: string): Budget => ({
  name: `domain ${domain}`,
  size: limits.domainCertificates,
  periodMs: WEEK_MS,
  text: `${limits.domainCertificates} new certificates a week under ${domain}`,
});

export const hostBudget = (host: string): Budget => ({
  name: `host ${host}`,
  size: limits.hostCertificates,
  periodMs: WEEK_MS,
  text: `${limits.hostCertificates} certificates a week for ${host}`,
});

/** Returns when the bucket is full. One that was charged while the clock was far ahead counts as full now. */
function fullMsOf(budgets: Budgets, { name, periodMs }: Budget, wallMs: number): number {
  const fullMs = budgets.get(name) ?? 0;
  return fullMs > wallMs + 3 * periodMs ? wallMs : Math.max(wallMs, fullMs);
}

const refillMs = ({ periodMs, size }: Budget): number => Math.floor(periodMs / size);

/** Returns when the bucket next has a token, which may be in the past. */
export function availableMs(budgets: Budgets, budget: Budget, wallMs: number): number {
  return fullMsOf(budgets, budget, wallMs) - budget.periodMs + refillMs(budget);
}

/** Returns the rows after one token is taken from each bucket. */
export function charged(budgets: Budgets, used: readonly Budget[], wallMs: number): Record<string, number> {
  return Object.fromEntries(used.map((one) => [one.name, fullMsOf(budgets, one, wallMs) + refillMs(one)]));
}

/** Returns the row of a bucket whose next token is available at this time. */
export function emptyUntil(budget: Budget, untilMs: number): Record<string, number> {
  return { [budget.name]: untilMs + budget.periodMs - refillMs(budget) };
}
