/** Codecs for the parts of a specification, and for the functions that data planes get. */
import { digest, functionName, functionUid, revisionId, type Digest } from '../lib/ids.ts';
import { fromHex, toHex } from '../lib/hex.ts';
import { limits } from '../lib/limits.ts';
import {
  EGRESS,
  FUNCTION_RUNTIMES,
  LOAD_BALANCING,
  PLACEMENT_STRATEGIES,
  type RoutedFunction,
  type RoutedRevision,
  type RoutingSpec,
  type SandboxSpec,
  type ScalingSpec,
} from '../core/model/function.ts';
import type { Label, ResourceSpec } from '../core/model/resources.ts';
import type * as wire from './gen/baton/v1/common.ts';
import { settingsFrom, settingsTo } from './settings-codec.ts';
import { fieldsOf, oneOf, required, WireError } from './wire-error.ts';

const runtimeFrom = oneOf('runtime', FUNCTION_RUNTIMES);
const egressFrom = oneOf('egress', EGRESS);
const balancingFrom = oneOf('loadBalancing', LOAD_BALANCING);
const placementFrom = oneOf('placement', ['default', ...PLACEMENT_STRATEGIES]);

export const digestTo = (value: Digest): Uint8Array => fromHex(value);
export const digestFrom = (bytes: Uint8Array): Digest => digest(toHex(bytes));

export function routingTo({ bufferBodyMiB, ...routing }: RoutingSpec): wire.RoutingSpec {
  return { bufferBodyMib: bufferBodyMiB, ...routing };
}

export function routingFrom(message: wire.RoutingSpec | undefined): RoutingSpec {
  const { bufferBodyMib, ...routing } = fieldsOf(required(message, 'routing'));
  return {
    ...routing,
    loadBalancing: balancingFrom(routing.loadBalancing),
    ...(bufferBodyMib === undefined ? {} : { bufferBodyMiB: bufferBodyMib }),
  };
}

export function sandboxSpecTo(spec: SandboxSpec): wire.SandboxSpec {
  const { cpuMillis, memoryMiB } = spec.resources;
  // New keys precede the spread (CONTRIBUTING.md, "Hot paths").
  return {
    memoryLimitMib: spec.memoryLimitMiB,
    scratchMib: spec.scratchMiB,
    ...spec,
    args: spec.args ?? [],
    secrets: spec.secrets ?? [],
    hostPorts: spec.hostPorts ?? [],
    ...(spec.hostPorts?.length === 0 && { noHostPorts: true }),
    artifact: digestTo(spec.artifact),
    resources: { cpuMillis, memoryMib: memoryMiB },
  };
}

export function sandboxSpecFrom(message: wire.SandboxSpec | undefined): SandboxSpec {
  const {
    memoryLimitMib,
    ready,
    image,
    egress,
    port,
    args,
    startTimeoutMs,
    scratchMib,
    hostPorts,
    noHostPorts,
    user,
    keepPausedMs,
    secrets,
    secretsStamp,
    ...spec
  } = fieldsOf(required(message, 'sandbox'));
  if (spec.env.length > limits.envVars) throw new WireError('malformed', 'sandbox.env');
  return {
    ...spec,
    runtime: runtimeFrom(spec.runtime),
    artifact: digestFrom(spec.artifact),
    env: spec.env.map(({ name, value }) => ({ name, value })),
    resources: resourcesFrom(spec.resources),
    // Absent fields stay absent (ADR 15).
    ...(memoryLimitMib === undefined ? {} : { memoryLimitMiB: memoryLimitMib }),
    ...(ready === undefined ? {} : { ready }),
    ...(image === undefined ? {} : { image }),
    ...(egress === undefined ? {} : { egress: egressFrom(egress) }),
    ...(port === undefined ? {} : { port }),
    ...(args.length === 0 ? {} : { args }),
    ...(startTimeoutMs === undefined ? {} : { startTimeoutMs }),
    ...(scratchMib === undefined ? {} : { scratchMiB: scratchMib }),
    ...(hostPorts.length === 0 && noHostPorts !== true ? {} : { hostPorts }),
    ...(user === undefined ? {} : { user }),
    ...(keepPausedMs === undefined ? {} : { keepPausedMs }),
    ...(secrets.length === 0 ? {} : { secrets }),
    ...(secretsStamp === undefined ? {} : { secretsStamp }),
  };
}

export function resourcesFrom(message: wire.ResourceSpec | undefined): ResourceSpec {
  const { cpuMillis, memoryMib } = required(message, 'resources');
  return { cpuMillis, memoryMiB: memoryMib };
}

export function scalingFrom(message: wire.ScalingSpec | undefined): ScalingSpec {
  const scaling = fieldsOf(required(message, 'scaling'));
  return {
    ...scaling,
    placement: placementFrom(scaling.placement),
    selector: labelsFrom(scaling.selector, 'scaling.selector'),
  };
}

export function labelsFrom(labels: readonly wire.Label[], what: string): Label[] {
  if (labels.length > limits.labels) throw new WireError('malformed', what);
  return labels.map(({ name, value }) => ({ name, value }));
}

export function routesFrom(routes: readonly wire.Route[]): RoutedFunction['routes'] {
  return routes.map(({ revision, percent }) => ({ revision: revisionId(revision), percent }));
}

export function tagsFrom(tags: readonly wire.Tag[]): RoutedFunction['tags'] {
  return tags.map(({ name, revision }) => ({ name, revision: revisionId(revision) }));
}

export function routedTo(routed: RoutedFunction): wire.RoutedFunction {
  return {
    ...routed,
    settings: settingsTo(routed.settings),
    revisions: routed.revisions.map(routedRevisionTo),
  };
}

/** A data plane of an earlier release rejects the whole message for an unknown policy, but skips an unknown field. */
function routedRevisionTo(revision: RoutedRevision): wire.RoutedRevision {
  const routing = routingTo(revision.routing);
  return routing.loadBalancing === 'cookie'
    ? { ...revision, routing: { ...routing, loadBalancing: 'two-choices' }, hasAffinity: true }
    : { ...revision, routing };
}

export function routedFrom(message: wire.RoutedFunction): RoutedFunction {
  return {
    uid: functionUid(message.uid),
    name: functionName(message.name),
    specIndex: message.specIndex,
    routes: routesFrom(message.routes),
    tags: tagsFrom(message.tags),
    revisions: message.revisions.map(({ id, number, routing, isProgram, hasAffinity }) => ({
      id: revisionId(id),
      number,
      routing: { ...routingFrom(routing), ...(hasAffinity === true && { loadBalancing: 'cookie' }) },
      isProgram,
    })),
    ...settingsFrom(message.settings),
  };
}
