/**
 * The state of this folder, `s.views`. The folder serves the queries about the leader's state, and keeps only
 * the counts of requests that data planes report. The counts themselves are in each revision's `history`.
 * activity.ts writes them, and this index.
 */
import type { FunctionUid } from '../../../lib/ids.ts';
import type { FailureRun } from '../../metrics/failure-run.ts';
import type { RevisionNode } from '../nodes.ts';

export class ViewTables {
  /**
   * The revisions with recent requests in their history, the least recently used first. So the histories that
   * have become empty are found at the front, and can be freed.
   */
  readonly requested: ReadonlySet<RevisionNode> = new Set();
  /** The failed requests in a row of each function that has had requests in this term. */
  readonly failureRuns: ReadonlyMap<FunctionUid, FailureRun> = new Map();
}
