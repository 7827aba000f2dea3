/**
 * Lets an API request wait until all data planes use its change of a function's routes, which divide the
 * traffic among revisions. A data plane follows new routes only when it has received them, and knows an
 * endpoint of each revision with traffic. Without this wait, a caller right after `baton deploy` could still
 * reach the old code.
 *
 * The control plane registers a wait with `waitForRoutes`. `advanceWaits` runs with the reports of data
 * planes and on the tick, and ends each wait with the effect `routes-followed`. That comes when every data
 * plane that still reports follows, or after `followTimeoutMs` with a list of those that do not, the
 * laggards.
 */
import type { FunctionUid } from '../../../lib/ids.ts';
import { awaitsDownload } from '../placing/placing.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';
import { follows } from './rollout.ts';

/** Downloads extend a wait up to this time, which is within the timeout of a client. */
const DOWNLOADS_MS = 15_000;

/**
 * Begins a wait for the function's routes as of the log index `specIndex`.
 * @param wait the caller's number for it, which the effect repeats
 */
export function waitForRoutes(s: LeaderState, wait: number, uid: FunctionUid, specIndex: number): void {
  edit(s.rollouts).waits.set(wait, {
    uid,
    specIndex,
    sinceMs: s.nowMs,
    deadlineMs: s.nowMs + s.options.followTimeoutMs,
  });
  advanceWaits(s);
}

/**
 * Ends the waits that are fulfilled or have timed out. A new leader first waits for one lease, the time for
 * which a data plane counts as live after a report. One that has not reported yet may still use the old
 * routes.
 */
export function advanceWaits(s: LeaderState): void {
  if (s.rollouts.waits.size === 0 || !s.oldLeasesOver) return;
  for (const [wait, open] of s.rollouts.waits) {
    const { uid, specIndex, sinceMs, deadlineMs } = open;
    if (s.nowMs - sinceMs < DOWNLOADS_MS && isDownloading(s, uid))
      edit(s.rollouts).waits.set(wait, { ...open, deadlineMs: s.nowMs + s.options.followTimeoutMs });
    const laggards = s.liveDataPlanes().filter((dataPlane) => !follows(dataPlane, uid, specIndex));
    if (laggards.length > 0 && s.nowMs < deadlineMs) continue;
    edit(s.rollouts).waits.delete(wait);
    s.effect({ kind: 'routes-followed', wait, laggards: laggards.map(({ id }) => id) });
  }
}

/**
 * Whether a new sandbox still downloads its code. The sandboxes of a new revision are published together, so
 * no data plane can follow before that.
 */
function isDownloading(s: LeaderState, uid: FunctionUid): boolean {
  const record = s.revisions.function(uid);
  const nodes = record === undefined ? [] : s.revisions.touchedOf(record);
  return nodes.some(
    (node) => node.isUnpublished && [...node.placed].some((placed) => awaitsDownload(node, placed)),
  );
}
