/**
 * Finds load that is very unevenly divided among hosts, as after a host was added, and the functions whose
 * restart would improve that. `baton status` calls `unevenView` through ../leader-views.ts, and prints the
 * result as advice.
 *
 * The leader itself moves no sandbox for even load, because a move loses the sandbox's memory at a time that
 * nobody chose. A restart or a deployment does use an emptier host (placing/placing.ts). This file applies
 * the same conditions, so that it names only functions that would really move.
 */
import type { FunctionName, WorkerId } from '../../../lib/ids.ts';
import type { ResourceSpec } from '../../model/functions/resources.ts';
import { areVeryUneven, fullnessOf, isWorthMoving } from '../../placement/evenness.ts';
import { fits } from '../../placement/filter.ts';
import { Spread } from '../../placement/spread.ts';
import { fitRequestOf, type Placed, type RevisionNode, type WorkerNode } from '../nodes.ts';
import { doubtsOf } from '../placing/avoidance.ts';
import { canMoveBack } from '../placing/moving.ts';
import { isSpread, stays } from '../placing/spreading.ts';
import type { LeaderState } from '../state.ts';

/**
 * A full worker, a much emptier one on another host, and the functions whose restart would move load between
 * them.
 */
export interface UnevenView {
  readonly fullWorker: WorkerId;
  readonly emptyWorker: WorkerId;
  readonly functions: readonly FunctionName[];
}

const MAX_FUNCTIONS = 5;
/** How many of the fullest workers are examined. The sandboxes of the very fullest may all be bound to it. */
const FULLEST_WORKERS = 3;

/**
 * Returns the advice, or undefined if no restart would help or a new leader is still in reconstruction.
 * Workers on hosts with any known problem are left out.
 * @param isShown selects the functions that the caller may see
 */
export function unevenView(s: LeaderState, isShown: (name: FunctionName) => boolean): UnevenView | undefined {
  if (!s.isReconstructed) return undefined;
  const failing = failingHosts(s);
  const doubts = [...doubtsOf(s, []), ({ host }: WorkerNode) => failing.has(host)];
  const [empty, ...others] = s.cluster.roster
    .filter((worker) => worker.availability === 'available' && !doubts.some((doubt) => doubt(worker)))
    .sort((a, b) => fullnessOf(a) - fullnessOf(b));
  if (empty === undefined) return undefined;
  for (const full of others.slice(-FULLEST_WORKERS).reverse()) {
    if (full.host === empty.host || !areVeryUneven(full, empty)) continue;
    const moved = new Map<FunctionName, ResourceSpec>();
    for (const placed of full.placed.values()) {
      if (placed.kind === 'task' || moved.size === MAX_FUNCTIONS) continue;
      const node = s.revisions.peek(placed.revision);
      if (node === undefined || !isShown(node.name) || !canMove(s, node, placed, empty)) continue;
      if (isWorthMoving(placed.resources, full, empty, [...moved.values()]))
        moved.set(node.name, placed.resources);
    }
    if (moved.size > 0) return { fullWorker: full.id, emptyWorker: empty.id, functions: [...moved.keys()] };
  }
  return undefined;
}

/** The hosts where the requests of any function keep failing. */
function failingHosts(s: LeaderState): Set<string> {
  const troubles = [...s.placing.troubled.keys()].flatMap(
    (name) => s.placing.hostRecords.get(name)?.troubles ?? [],
  );
  return new Set(troubles.flatMap(({ work, worker }) => (work === 'requests' ? worker.host : [])));
}

/**
 * Whether a restart would move this sandbox to that worker, without harming its revision's spread. An idle
 * sandbox without a minimum does not count, because it stops by itself.
 */
function canMove(s: LeaderState, node: RevisionNode, placed: Placed, to: WorkerNode): boolean {
  const { name, spec, min, load } = node;
  if (min + load === 0 || !stays(s, node, placed) || !isSpread(s, spec) || !canMoveBack(s, node, node.record))
    return false;
  if (!fits(to, fitRequestOf(node)) || s.placing.troubled.has(name)) return false;
  const spread = Spread.of(node.placed, (one) => one !== placed && stays(s, node, one), min);
  return spread === undefined || spread.crowding(to) <= spread.crowding(placed.worker);
}
