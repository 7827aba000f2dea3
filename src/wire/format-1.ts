/** Reads specifications in format 1, which is not written any more. */
import { functionName, functionUid } from '../lib/ids.ts';
import type { FunctionRecordOfFormat1, FunctionSpecOfFormat1 } from '../core/model/functions/format-1.ts';
import type * as wire from './gen/baton/v1/common.ts';
import { digestFrom, labelsFrom, resourcesFrom } from './spec-codec.ts';
import { enumeration, fieldsOf, required } from './wire-error.ts';

const runtimes = enumeration<FunctionSpecOfFormat1['runtime']>('runtime', { javascript: 1, program: 2 });
const balancing = enumeration<FunctionSpecOfFormat1['loadBalancing']>('loadBalancing', {
  'two-choices': 1,
  'round-robin': 2,
  random: 3,
  'least-loaded': 4,
});
/** 0: from a log that is older than this field. */
const placements = enumeration<FunctionSpecOfFormat1['placement']>('placement', {
  default: 0,
  'least-allocated': 1,
  'bin-packing': 2,
  random: 3,
  'round-robin': 4,
  'artifact-locality': 5,
});

export function specOfFormat1(message: wire.FunctionSpec | undefined): FunctionSpecOfFormat1 {
  const spec = fieldsOf(required(message, 'spec'));
  const {
    placement: _p,
    selector: _s,
    processes: _later,
    ...scaling
  } = fieldsOf(required(spec.scaling, 'spec.scaling'));
  return {
    ...spec,
    name: functionName(spec.name),
    runtime: runtimes.from(spec.runtime),
    artifact: digestFrom(spec.artifact),
    env: spec.env.map(({ name, value }) => ({ name, value })),
    scaling,
    resources: resourcesFrom(spec.resources),
    loadBalancing: balancing.from(spec.loadBalancing),
    placement: placements.from(spec.placement),
    selector: labelsFrom(spec.selector, 'spec.selector'),
  };
}

export function recordOfFormat1(record: wire.FunctionRecord): FunctionRecordOfFormat1 {
  const { uid, generation, specIndex, spec } = record;
  return { uid: functionUid(uid), generation, specIndex, spec: specOfFormat1(spec) };
}
