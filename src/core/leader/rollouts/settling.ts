/**
 * Decides whether a change of a function's routes, which divide its traffic among revisions, has come to
 * serve. If so, control-plane/functions/settler.ts commits them as settled: they become the routes that data
 * planes fall back on when later ones have no sandbox (core/metadata/settled-routes.ts).
 *
 * So routes must settle only on evidence that their revisions can start, which is a published or ready
 * sandbox. A missing report is no evidence. `routeProgress` only reads the state, and the settler polls it.
 */
import { percentOf, type FunctionRecord, type Route } from '../../model/function.ts';
import { isPublished } from '../sandboxes/stalled.ts';
import { scaleOf } from '../sandboxes/counts.ts';
import type { LeaderState } from '../state.ts';
import { isResting } from './fallback.ts';
import { follows } from './rollout.ts';

/**
 * The state of a change of routes:
 *
 * - `serving`: the routes may be committed as settled.
 * - `pending`: they may come to serve, so the caller asks again.
 * - `stalled`: the function has no sandbox, so a wait would not help.
 * - `resting`: the function neither has nor needs a sandbox. The routes can settle after its next request.
 */
export type RouteProgress = 'serving' | 'pending' | 'stalled' | 'resting';

/**
 * Returns the state of the change. Call this after the wait for the data planes.
 * @param record the function as of that change. Later changes may have replaced it
 */
export function routeProgress(s: LeaderState, record: FunctionRecord): RouteProgress {
  if (record.routes.every((route) => isServing(s, record, route))) return 'serving';
  if (isFollowed(s, record)) {
    if (!s.isReconstructed) return 'pending';
    if (record.routes.every((route) => isServing(s, record, route) || isReady(s, route))) return 'serving';
  }
  if (isResting(s, record)) return 'resting';
  return s.revisions.touchedOf(record).some(({ placed }) => placed.size > 0) ? 'pending' : 'stalled';
}

/** Whether the route's revision has a published sandbox, or gains no traffic and so has nothing to prove. */
function isServing(s: LeaderState, record: FunctionRecord, { revision, percent }: Route): boolean {
  const node = s.revisions.get(revision);
  if (node === undefined) return false;
  if (isPublished(s, node)) return true;
  return node.rolloutFloor === 0 && percent <= percentOf(record.settled ?? record, revision);
}

/** Whether the route's revision needs no endpoint, or one is about to be published, as after a trial. */
function isReady(s: LeaderState, { revision }: Route): boolean {
  const node = s.revisions.get(revision);
  return node !== undefined && (node.spec.routing.web === false || scaleOf(s, node).ready > 0);
}

/**
 * Whether all live data planes follow exactly this change. One that follows a later change may have skipped
 * this one.
 */
function isFollowed(s: LeaderState, { uid, specIndex }: FunctionRecord): boolean {
  if (s.revisions.function(uid)?.specIndex !== specIndex) return false;
  const live = s.liveDataPlanes();
  return live.length > 0 && live.every((dataPlane) => follows(dataPlane, uid, specIndex));
}
