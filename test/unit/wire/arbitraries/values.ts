/** Arbitrary ids, numbers and specifications, as parts of messages, within what the schema can hold. */
import * as fc from 'fast-check';
import type { Arbitrary } from 'fast-check';
import type { Fence, Incarnation } from '../../../../src/core/model/fence.ts';
import {
  EGRESS,
  LOAD_BALANCING,
  type LoadBalancing,
  type Route,
  type Tag,
  type RoutingSpec,
  type SandboxSpec,
} from '../../../../src/core/model/function.ts';
import type { Label } from '../../../../src/core/model/functions/resources.ts';
import {
  dataPlaneId,
  digest,
  functionName,
  functionUid,
  revisionId,
  sandboxId,
  workerId,
  type DataPlaneId,
  type Digest,
  type FunctionName,
  type FunctionUid,
  type RevisionId,
  type SandboxId,
  type WorkerId,
} from '../../../../src/lib/ids.ts';

/** Small and huge numbers, and those around 2³² — there the encodings differ. */
export const uint32: Arbitrary<number> = fc.oneof(
  fc.nat(300),
  fc.integer({ min: 0, max: 0xffff_ffff }),
  fc.constant(0xffff_ffff),
);

export const uint64: Arbitrary<number> = fc.oneof(
  fc.nat(300),
  fc.maxSafeNat(),
  fc.constantFrom(0x7fff_ffff, 0x8000_0000, 0xffff_ffff, 0x1_0000_0000, Number.MAX_SAFE_INTEGER),
);

export const double: Arbitrary<number> = fc.double({ min: 0, max: 1e12, noNaN: true });

export const text: Arbitrary<string> = fc.string({ unit: 'grapheme', maxLength: 12 });

export const bytes: Arbitrary<Uint8Array<ArrayBuffer>> = fc.uint8Array({ maxLength: 20 });

export const bool: Arbitrary<boolean> = fc.boolean();

export const few = <T>(one: Arbitrary<T>): Arbitrary<T[]> => fc.array(one, { maxLength: 3 });

export const label: Arbitrary<string> = fc.stringMatching(/^[a-z0-9]([a-z0-9-]{0,9}[a-z0-9])?$/);

export const sandbox: Arbitrary<SandboxId> = label.map((id) => sandboxId(id));

export const worker: Arbitrary<WorkerId> = label.map((id) => workerId(id));

export const dataPlane: Arbitrary<DataPlaneId> = label.map((id) => dataPlaneId(id));

export const name: Arbitrary<FunctionName> = label.map((id) => functionName(id));

export const uid: Arbitrary<FunctionUid> = uint64.map(functionUid);

export const revision: Arbitrary<RevisionId> = uint64.map((id) => revisionId(id));

export const anyDigest: Arbitrary<Digest> = fc
  .uint8Array({ minLength: 32, maxLength: 32 })
  .map((hash) => digest(Buffer.from(hash).toString('hex')));

export const fence: Arbitrary<Fence> = fc.record({ epoch: uint64, term: uint64 });

export const incarnation: Arbitrary<Incarnation> = fc.record({ ms: uint64, nonce: uint32 });

export const labels: Arbitrary<Label[]> = few(fc.record({ name: text, value: text }));

const resources = fc.record({ cpuMillis: uint32, memoryMiB: uint32 });

export const loadBalancing: Arbitrary<LoadBalancing> = fc.constantFrom(...LOAD_BALANCING);

export const routingSpec: Arbitrary<RoutingSpec> = fc.record(
  {
    timeoutMs: uint32,
    queueTimeoutMs: uint32,
    concurrency: uint32,
    loadBalancing,
    bufferBodyMiB: uint32,
    affinityHeader: fc.string(),
    stopFirst: fc.boolean(),
  },
  { requiredKeys: ['timeoutMs', 'queueTimeoutMs', 'concurrency', 'loadBalancing'] },
);

type FirstKeys = 'runtime' | 'artifact' | 'artifactBytes' | 'entry' | 'command' | 'env' | 'resources';

/** As format 1 had it. */
export const firstSandboxSpec: Arbitrary<Pick<SandboxSpec, FirstKeys>> = fc.record({
  runtime: fc.constantFrom('javascript', 'program'),
  artifact: anyDigest,
  artifactBytes: uint64,
  entry: text,
  command: few(text),
  env: few(fc.record({ name: text, value: text })),
  resources,
});

const laterKeys = fc.record(
  {
    runtime: fc.constant('image' as const),
    memoryLimitMiB: uint32,
    ready: text,
    image: text,
    egress: fc.constantFrom(...EGRESS),
    port: fc.nat(65_535),
    args: fc.array(fc.string(), { minLength: 1, maxLength: 3 }),
    startTimeoutMs: fc.nat(),
    scratchMiB: fc.nat(),
    hostPorts: fc.array(fc.nat(65_535), { maxLength: 3 }),
    user: text,
    keepPausedMs: fc.nat(),
    clone: fc.boolean(),
    allowSharedRandomness: fc.boolean(),
    signalChildren: fc.boolean(),
    volumes: fc.array(fc.string(), { maxLength: 2 }),
    volumeIds: text,
    setKeys: text,
    interpreter: text,
  },
  { requiredKeys: [] },
);

export const sandboxSpec: Arbitrary<SandboxSpec> = fc
  .tuple(firstSandboxSpec, laterKeys)
  .map(([first, later]) => ({ ...first, ...later }));

export const routes: Arbitrary<Route[]> = few(fc.record({ revision, percent: uint32 }));

export const tags: Arbitrary<Tag[]> = few(fc.record({ name: text, revision }));
