/**
 * Derives the part of a function's record that data planes receive. The leader does so before it sends a
 * function to them (function-feed.ts). Besides the routing keys, it has a few facts that follow from the
 * parts of the specification which data planes do not get.
 */
import { limits } from '../../../lib/limits.ts';
import { CURRENT_VERSION } from '../capabilities.ts';
import {
  isInUse,
  keepsCallers,
  percentOf,
  type FunctionRecord,
  type FunctionSpec,
  type Revision,
  type Route,
  type RoutedFunction,
  type RoutedRevision,
} from '../function.ts';
import { asDeclared, excludeEachOther, isDerived } from './one-instance.ts';
import { routeProtectionOf } from './protected-routes.ts';
import { isSet } from './set-keys.ts';
import { routedSettings, type FunctionSettings } from './settings.ts';

/**
 * Returns the record for data planes. It leaves out the environment, the command and the artifact, because
 * they may contain secrets.
 */
export function routedFunction({
  uid,
  name,
  specIndex,
  routes,
  tags,
  revisions,
  settings: all,
  settled,
  canary,
}: FunctionRecord): RoutedFunction {
  const settings = routedSettings(all);
  const inUse = revisions.filter((revision) => isInUse({ routes, tags }, revision));
  return {
    uid,
    name,
    specIndex,
    routes,
    tags,
    version: CURRENT_VERSION,
    revisions: revisions.map((revision) => routedRevision(besideLater(revision, inUse, routes), all)),
    ...(settings && { settings }),
    ...(settled && { settled }),
    ...(canary?.state === 'running' && { canaryStepMs: canary.stepMs }),
  };
}

/**
 * With `stopFirst`, a revision's sandbox never runs beside another. If the leader added that key itself, it
 * no longer applies beside a later revision without it (one-instance.ts), and is removed here. A data plane
 * must not get the key then, because it would refuse calls to the function's other, tagged revisions.
 */
function besideLater(revision: Revision, inUse: readonly Revision[], routes: readonly Route[]): Revision {
  const hasYielded =
    isDerived(revision.spec) &&
    percentOf({ routes }, revision.id) > 0 &&
    inUse.some((other) => !excludeEachOther(revision, other));
  const { spec } = revision;
  return hasYielded ? { ...revision, spec: { ...spec, routing: asDeclared(spec).routing } } : revision;
}

function routedRevision(
  { id, number, spec }: Revision,
  settings: FunctionSettings | undefined,
): RoutedRevision {
  const startWaitMs = startWaitOf(spec);
  return {
    id,
    number,
    routing: spec.routing,
    isProgram: spec.sandbox.runtime !== 'javascript',
    // UPGRADE(0.12): false is sent too. Without the field, its data planes report an older leader.
    subscribersFollow: keepsStateInMemory(spec),
    ...(startWaitMs !== undefined && { startWaitMs }),
    ...routeProtectionOf(spec.sandbox, settings),
  };
}

/**
 * Whether the function probably keeps its callers' state in memory: it has one sandbox, or ties callers to
 * theirs.
 */
const keepsStateInMemory = ({ routing, scaling }: FunctionSpec): boolean =>
  scaling.max === 1 || keepsCallers(routing);

/**
 * Returns the most that a slow cold start adds to a request's time in the queue, or undefined if the user has
 * set `queueTimeoutMs`. That is `startTimeoutMs`, or else the time for which a program may load behind its
 * open port.
 */
export function startWaitOf(spec: FunctionSpec): number | undefined {
  if (isSet(spec, 'queueTimeoutMs')) return undefined;
  return spec.sandbox.startTimeoutMs ?? limits.loadMs;
}
