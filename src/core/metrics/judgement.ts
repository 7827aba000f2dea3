/**
 * Chooses the requests by which a canary is compared with its baseline, the revision before it. canaries.ts
 * in the leader calls `judge`, and comparison.ts has the statistics. A visitor is a browser that a cookie
 * keeps on one revision, so its requests are not independent samples (ADR 86). Declined requests are those
 * with a status from 300 to 498, except 304. The outlier is the visitor with the most of them, if any has
 * some.
 *
 * A side is the canary or its baseline.
 *
 *   JG1  Each side is judged without the outlier's declined requests, if enough others are left. The
 *        outlier's server errors count.
 *   JG2  If the canary has too few requests besides the outlier's, declined requests can delay the verdict,
 *        but cause no rollback.
 *   JG3  The sides may have different proportions of visitors. So a rise of declined requests must also show
 *        among the visitors alone, or among the other callers alone.
 */
import { limits } from '../../lib/limits.ts';
import {
  minus,
  NO_RESPONSES,
  type Outcomes,
  type Responses,
  type VisitorCounts,
} from '../model/messages/request-counts.ts';
import { compare, compareDeclined, unserved, type Comparison } from './comparison.ts';

/** All requests of a revision in one step of the canary. */
export interface Side extends Responses {
  readonly visitors: VisitorCounts;
}

export interface Judgement {
  readonly comparison: Comparison;
  /**
   * The reason for the comparison's result. With `declined`, the errors in `own` and `baseline` include
   * redirects and 4xx statuses. With `one-visitor` they do too, and JG2 applies.
   */
  readonly basis: 'errors' | 'declined' | 'one-visitor';
  readonly own: Outcomes;
  readonly baseline: Outcomes;
}

export function judge(canary: Side, baseline: Side): Judgement {
  const byErrors = judgeErrors(errorsOf(canary), errorsOf(baseline));
  if (byErrors.comparison === 'worse' || byErrors.comparison === 'too-few') return byErrors;
  const byDeclined = judgeDeclined(groupsOf(canary), groupsOf(baseline));
  return byDeclined.comparison === 'acceptable' ? byErrors : byDeclined;
}

function judgeErrors(own: Outcomes, baseline: Outcomes): Judgement {
  return { comparison: compare(own, baseline), basis: 'errors', own, baseline };
}

/**
 * Returns the errors among the requests without the outlier's declined ones, because a flood of 404s would
 * dilute the error rate (JG1). This does not lower the number of requests below `limits.canaryRequests`.
 */
function errorsOf(side: Side): Outcomes {
  const others = side.requests - outlierOf(side).declined;
  return { requests: Math.max(others, Math.min(side.requests, limits.canaryRequests)), errors: side.errors };
}

interface Groups {
  readonly all: Responses;
  readonly visitors: Responses;
  readonly others: Responses;
  /**
   * Whether the outlier is still among the visitors, because too few requests would be left without it (JG2).
   */
  readonly hasOutlier: boolean;
}

function groupsOf(side: Side): Groups {
  const outlier = outlierOf(side);
  const hasOutlier = side.requests - outlier.requests < limits.canaryRequests;
  const omitted = hasOutlier ? NO_RESPONSES : outlier;
  const others = minus(side, side.visitors);
  return { all: minus(side, omitted), visitors: minus(side.visitors, omitted), others, hasOutlier };
}

function outlierOf({ visitors }: Side): Responses {
  const [first] = visitors.rows;
  return first !== undefined && first.declined > 0 ? first : NO_RESPONSES;
}

function judgeDeclined(own: Groups, baseline: Groups): Judgement {
  const overall = compareDeclined(own.all, baseline.all);
  const alike = [
    compareDeclined(own.visitors, baseline.visitors),
    compareDeclined(own.others, baseline.others),
  ];
  const counts = { own: unserved(own.all), baseline: unserved(baseline.all) };
  if (overall === 'acceptable' || alike.every((one) => one === 'acceptable'))
    return { comparison: 'acceptable', basis: 'declined', ...counts };
  if (own.hasOutlier) return { comparison: 'unclear', basis: 'one-visitor', ...counts };
  return { comparison: alike.includes('worse') ? overall : 'unclear', basis: 'declined', ...counts };
}
