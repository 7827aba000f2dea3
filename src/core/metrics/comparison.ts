/**
 * Compares the error rates of a canary and its baseline over the same period (ADR 40). A canary is a new
 * revision that gets traffic in steps, and the baseline is the revision before it. judgement.ts chooses the
 * requests that are compared. Declined requests are those with a redirect or a 4xx status.
 *
 *   CP1  There is no verdict before each side has `limits.canaryRequests` requests.
 *   CP2  `worse` needs strong evidence, because the leader repeats the test after every report.
 *   CP3  For errors, `acceptable` needs evidence too. A lack of evidence for `worse` is not enough.
 */
import { limits } from '../../lib/limits.ts';
import { errorRateOf, type Outcomes, type Responses } from '../model/messages/request-counts.ts';

/** A smaller difference of error rates is never a reason to roll back or to wait. */
const NEGLIGIBLE = 0.01;
/** A canary passes only if a difference of this size is ruled out. */
const RULED_OUT = 0.1;
/** The standard deviations for one-sided probabilities of 1 in 100,000 and of 1 in 20. */
const Z_CLEAR = 4.265;
const Z_LIKELY = 1.645;

/** The verdict on the canary. `too-few` and `unclear` mean that more requests are needed. */
export type Comparison = 'too-few' | 'unclear' | 'worse' | 'acceptable';

export function compare(canary: Outcomes, baseline: Outcomes): Comparison {
  if (Math.min(canary.requests, baseline.requests) < limits.canaryRequests) return 'too-few';
  const difference = errorRateOf(canary) - errorRateOf(baseline);
  const z = difference > NEGLIGIBLE ? Math.sqrt(gStatistic(canary, baseline)) : 0;
  if (z >= Z_CLEAR) return 'worse';
  // This is Newcombe's upper bound for a difference of proportions (Statistics in Medicine 17, 1998, method
  // 10).
  const above = wilsonBound(canary, Z_LIKELY) - errorRateOf(canary);
  const below = errorRateOf(baseline) - wilsonBound(baseline, -Z_LIKELY);
  return z < Z_LIKELY && difference + Math.hypot(above, below) < RULED_OUT ? 'acceptable' : 'unclear';
}

/** Counts declined requests as errors, so that a revision which turns 500 into 400 is no worse. */
export const unserved = ({ requests, errors, declined }: Responses): Outcomes => ({
  requests,
  errors: errors + declined,
});

/**
 * Compares the rates of errors and declined requests together. Redirects and 4xx statuses are often correct,
 * so only a large rise counts.
 */
export function compareDeclined(canary: Responses, baseline: Responses): Comparison {
  const [own, others] = [unserved(canary), unserved(baseline)];
  if (canary.declined === 0 || errorRateOf(own) - errorRateOf(others) <= RULED_OUT) return 'acceptable';
  return compare(own, others);
}

/**
 * Returns the statistic of the likelihood-ratio test for equal rates. Unlike the z-test, it does not overrate
 * a few errors on the smaller side.
 */
function gStatistic(a: Outcomes, b: Outcomes): number {
  const both = { requests: a.requests + b.requests, errors: a.errors + b.errors };
  return 2 * (logLikelihood(a) + logLikelihood(b) - logLikelihood(both));
}

function logLikelihood({ requests, errors }: Outcomes): number {
  const term = (count: number): number => (count === 0 ? 0 : count * Math.log(count / requests));
  return term(errors) + term(requests - errors);
}

/** Returns a bound of the Wilson score interval of the error rate. A negative `z` gives the lower one. */
function wilsonBound(outcomes: Outcomes, z: number): number {
  const [n, rate] = [outcomes.requests, errorRateOf(outcomes)];
  const spread = z * Math.sqrt((rate * (1 - rate)) / n + z ** 2 / (4 * n ** 2));
  return (rate + z ** 2 / (2 * n) + spread) / (1 + z ** 2 / n);
}
