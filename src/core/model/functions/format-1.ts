/**
 * Format 1 is the first stored format of functions, which old logs and snapshots still have. Its
 * specifications are flat, and each function has one revision. `recordFromFormat1` converts such a record
 * when it is read or applied. The types are frozen. They borrow nothing from today's specification, so a new
 * key, runtime or policy does not change them.
 */
import { revisionId, type Digest, type FunctionName, type FunctionUid } from '../../../lib/ids.ts';
import type { FunctionRecord, FunctionSpec } from '../function.ts';

interface NamedValue {
  readonly name: string;
  readonly value: string;
}

export interface FunctionSpecOfFormat1 {
  readonly name: FunctionName;
  readonly runtime: 'javascript' | 'program';
  readonly artifact: Digest;
  readonly artifactBytes: number;
  readonly entry: string;
  readonly command: readonly string[];
  readonly env: readonly NamedValue[];
  readonly containerConcurrency: number;
  readonly scaling: {
    readonly target: number;
    readonly targetUtilizationPct: number;
    readonly min: number;
    readonly max: number;
    readonly initial: number;
    readonly activation: number;
    readonly stableWindowMs: number;
    readonly panicWindowPct: number;
    readonly panicThresholdPct: number;
    readonly maxScaleUpRate: number;
    readonly maxScaleDownRate: number;
    readonly scaleDownDelayMs: number;
    readonly scaleToZeroGraceMs: number;
    readonly burstCapacity: number;
  };
  readonly timeoutMs: number;
  readonly queueTimeoutMs: number;
  readonly resources: { readonly cpuMillis: number; readonly memoryMiB: number };
  readonly loadBalancing: 'two-choices' | 'round-robin' | 'random' | 'least-loaded';
  readonly placement:
    'default' | 'least-allocated' | 'bin-packing' | 'random' | 'round-robin' | 'artifact-locality';
  readonly selector: readonly NamedValue[];
}

export interface FunctionRecordOfFormat1 {
  readonly uid: FunctionUid;
  readonly generation: number;
  readonly specIndex: number;
  readonly spec: FunctionSpecOfFormat1;
}

/**
 * Converts a record to today's form. Snapshots and log entries must convert to the same record, or replicas
 * that read one or the other would diverge.
 */
export function recordFromFormat1(record: FunctionRecordOfFormat1): FunctionRecord {
  const { uid, generation, specIndex, spec } = record;
  const id = revisionId(specIndex);
  return {
    uid,
    name: spec.name,
    generation,
    specIndex,
    routes: [{ revision: id, percent: 100 }],
    tags: [],
    revisions: [
      { id, number: generation, generation, createdMs: 0, origin: '', spec: specFromFormat1(spec) },
    ],
    previous: [],
  };
}

function specFromFormat1(spec: FunctionSpecOfFormat1): FunctionSpec {
  const { timeoutMs, queueTimeoutMs, loadBalancing, placement, selector } = spec;
  const { runtime, artifact, artifactBytes, entry, command, env, resources } = spec;
  return {
    routing: { timeoutMs, queueTimeoutMs, concurrency: spec.containerConcurrency, loadBalancing },
    sandbox: { runtime, artifact, artifactBytes, entry, command, env, resources },
    scaling: { ...spec.scaling, placement, selector },
  };
}
