/**
 * The routes of a function that last served. Data planes fall back on them while newer routes have no sandboxes
 * (docs/internals/adr/0025-a-function-is-routes-to-revisions.md).
 *
 *   GR1  their index only rises, and their revisions are not pruned;
 *   GR2  a function has them from its first change of routes after the cluster's version allows it. They begin as the replaced routes, at
 *        index 0: nobody has confirmed those, so only a data plane without routes of its own adopts them;
 *   GR3  after a wait for the data planes, routes settle if their sandboxes are published. At scale zero, that waits for the first request;
 *   GR4  the leader commits that before it replies to the change, and before it retires the replaced revisions;
 *   GR5  routes that a user chooses among existing revisions replace them at once, so that no fallback undoes a rollback. They get the
 *        index of the replaced record: data planes still hand over without a gap, and no earlier change can settle afterwards.
 */
import { CAPABILITIES } from '../model/capabilities.ts';
import { isSettled, type FunctionRecord, type SettledRoutes } from '../model/function.ts';
import { canonical } from './canonical.ts';

/**
 * GR2, GR5. Adds the settled routes to the record that replaces `current`.
 * @param isDeployment the change adds a revision, or is the next step of a canary
 */
export function inheritSettled(
  current: FunctionRecord | undefined,
  next: FunctionRecord,
  clusterVersion: number,
  isDeployment: boolean,
): FunctionRecord {
  if (current === undefined || next === current) return next;
  if (clusterVersion < CAPABILITIES.settledRoutes) return next;
  const { settled, routes } = current;
  const isRerouted = canonical(routes) !== canonical(next.routes);
  if (isRerouted && !isDeployment && clusterVersion >= CAPABILITIES.chosenRoutes)
    return { ...next, settled: { specIndex: current.specIndex, routes: next.routes } };
  if (isRerouted || !isSettled(current)) return { ...next, settled: settled ?? { specIndex: 0, routes } };
  // A change of tags or settings needs no second command.
  return settled === undefined ? next : { ...next, settled: { specIndex: next.specIndex, routes } };
}

/** GR1. Later changes may have overtaken the command, even the deletion of the function. */
export function acceptsSettled(record: FunctionRecord, { specIndex, routes }: SettledRoutes): boolean {
  const isKept = routes.every(({ revision }) => record.revisions.some(({ id }) => id === revision));
  return isKept && !isSettled(record, specIndex);
}
