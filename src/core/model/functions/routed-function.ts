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
 * Removes a derived `stopFirst` that has yielded to a later revision (one-instance.ts). A data plane must not
 * get that key, because it refuses calls to tags beside a revision that has it.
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
    subscribersFollow: keepsStateInMemory(spec),
    ...(startWaitMs !== undefined && { startWaitMs }),
    ...routeProtectionOf(spec.sandbox, settings),
  };
}

const keepsStateInMemory = ({ routing, scaling }: FunctionSpec): boolean =>
  scaling.max === 1 || keepsCallers(routing);

/**
 * Returns {@link RoutedRevision.startWaitMs}, unless the user has set `queueTimeoutMs`. Without
 * `startTimeoutMs` it is the time for which a program may load behind its open port.
 */
export function startWaitOf(spec: FunctionSpec): number | undefined {
  if (isSet(spec, 'queueTimeoutMs')) return undefined;
  return spec.sandbox.startTimeoutMs ?? limits.loadMs;
}
