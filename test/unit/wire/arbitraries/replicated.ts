/** Any value of what replicas send each other and store, within what the schema can hold. */
import * as fc from 'fast-check';
import type { Arbitrary } from 'fast-check';
import type { FunctionSpecOfFormat1 } from '../../../../src/core/model/functions/format-1.ts';
import {
  PLACEMENT_STRATEGIES,
  type FunctionRecord,
  type FunctionSpec,
} from '../../../../src/core/model/function.ts';
import type {
  MetadataOutcome,
  ProposedCommand,
  PutFunctionOfFormat1,
  RequestId,
} from '../../../../src/core/model/metadata.ts';
import { ROLES } from '../../../../src/core/model/cluster/token.ts';
import type { MetadataSnapshot } from '../../../../src/core/metadata/metadata-state.ts';
import type { RaftBody, RaftMessage } from '../../../../src/core/raft/types.ts';
import { replicaId } from '../../../../src/lib/ids.ts';
import { BALANCING_OF_FORMAT_1, PLACEMENT_OF_FORMAT_1 } from '../format-1.ts';
import {
  uint32,
  uint64,
  double,
  text,
  bytes,
  bool,
  few,
  label,
  name,
  uid,
  revision,
  incarnation,
  labels,
  routingSpec,
  firstSandboxSpec,
  sandboxSpec,
  routes,
  tags,
} from './values.ts';

const replica = label.map((id) => replicaId(id));

const replicaOrNone = fc.option(replica, { nil: '' as const });

const placement = fc.constantFrom('default' as const, ...PLACEMENT_STRATEGIES);

/** As format 1 had it. */
const scaling = {
  target: double,
  targetUtilizationPct: double,
  min: uint32,
  max: uint32,
  initial: uint32,
  activation: uint32,
  stableWindowMs: uint32,
  panicWindowPct: double,
  panicThresholdPct: double,
  maxScaleUpRate: double,
  maxScaleDownRate: double,
  scaleDownDelayMs: uint32,
  scaleToZeroGraceMs: uint32,
  burstCapacity: fc.integer({ min: -1, max: 1_000_000 }),
};

const spec: Arbitrary<FunctionSpec> = fc.record({
  routing: routingSpec,
  sandbox: sandboxSpec,
  scaling: fc.record({ ...scaling, placement, selector: labels }),
});

const specOfFormat1: Arbitrary<FunctionSpecOfFormat1> = fc
  .tuple(
    firstSandboxSpec,
    fc.record({
      name,
      containerConcurrency: uint32,
      scaling: fc.record(scaling),
      timeoutMs: uint32,
      queueTimeoutMs: uint32,
      runtime: fc.constantFrom('javascript', 'program'),
      loadBalancing: fc.constantFrom(...BALANCING_OF_FORMAT_1),
      placement: fc.constantFrom(...PLACEMENT_OF_FORMAT_1),
      selector: labels,
    }),
  )
  .map(([sandboxPart, rest]) => ({ ...sandboxPart, ...rest }));

const record: Arbitrary<FunctionRecord> = fc.record({
  uid,
  name,
  generation: uint64,
  specIndex: uint64,
  routes,
  tags,
  revisions: few(
    fc.record({ id: revision, number: uint64, generation: uint64, createdMs: uint64, origin: text, spec }),
  ),
  previous: few(revision),
});

const requestId: Arbitrary<RequestId> = fc.record({ base: uint64, nonce: text });

const ifGeneration = fc.option(uint64, { nil: undefined });

const token = fc.record(
  {
    name: text,
    role: fc.constantFrom(...ROLES),
    prefix: text,
    hash: spec.map(({ sandbox }) => sandbox.artifact),
    createdMs: uint64,
    expiresMs: uint64,
  },
  { requiredKeys: ['name', 'role', 'prefix', 'hash', 'createdMs'] },
);

const base64 = bytes.map((data) => Buffer.from(data).toString('base64'));
const dataKey = fc.record({ id: text, wrappedBy: text, wrapped: base64 });
const encrypted = {
  key: text,
  updatedMs: uint64,
  asFile: fc.boolean(),
  bytes: uint32,
  dataKey: text,
  ciphertext: base64,
};
const secret = fc.record({ ...encrypted, version: uint32 });

export const metadataCommand: Arbitrary<ProposedCommand> = fc.oneof(
  fc.record({
    kind: fc.constant('put-function' as const),
    requestId,
    ifGeneration,
    name,
    spec,
    origin: text,
    percent: uint32,
    tag: text,
    deployment: fc.record({ epoch: uint64, createdMs: uint64, keep: uint32 }),
  }),
  fc.record({
    kind: fc.constant('route-function' as const),
    requestId,
    ifGeneration,
    name,
    routes: fc.oneof(
      fc.constantFrom('keep' as const, 'back' as const),
      few(fc.record({ number: uint64, percent: uint32 })),
    ),
    tags: few(fc.record({ name: text, number: uint64 })),
  }),
  fc.record({ kind: fc.constant('delete-function' as const), requestId, name, ifGeneration }),
  fc.record({ kind: fc.constant('create-token' as const), requestId, token }),
  fc.record({ kind: fc.constant('revoke-token' as const), requestId, name: text }),
  fc.record({
    kind: fc.constant('put-quota' as const),
    requestId,
    prefix: text,
    limits: fc.record(
      { sandboxes: uint32, memoryMiB: uint32, cpuMillis: uint32, functions: uint32, queueBytes: uint64 },
      { requiredKeys: [] },
    ),
    unlimited: few(fc.constantFrom('memoryMiB' as const, 'queueBytes' as const)),
  }),
  fc.record({ kind: fc.constant('delete-quota' as const), requestId, prefix: text }),
  fc.record({
    kind: fc.constant('put-secrets' as const),
    requestId,
    name,
    stage: fc.boolean(),
    set: few(fc.record(encrypted)),
    remove: few(text),
    digest: uint32,
  }),
  fc.record({
    kind: fc.constant('restore-secrets' as const),
    requestId,
    name,
    stage: fc.boolean(),
    secrets: few(secret),
  }),
  fc.record({
    kind: fc.constant('put-data-keys' as const),
    requestId,
    keys: few(dataKey),
    retired: few(text),
  }),
  fc.record({
    kind: fc.constant('restore-revision' as const),
    requestId,
    name,
    epoch: uint64,
    position: uint32,
    revision: fc.record({ number: uint64, generation: uint64, createdMs: uint64, origin: text, spec }),
    completes: fc.option(
      fc.record({
        generation: uint64,
        routes: few(fc.record({ number: uint64, percent: uint32 })),
        tags: few(fc.record({ name: text, number: uint64 })),
        previous: few(uint64),
      }),
      { nil: undefined },
    ),
  }),
);

export const commandOfFormat1: Arbitrary<PutFunctionOfFormat1> = fc.record({
  kind: fc.constant('put-function-1' as const),
  requestId,
  ifGeneration,
  spec: specOfFormat1,
});

const outcome: Arbitrary<MetadataOutcome> = fc.oneof(
  fc.record(
    {
      kind: fc.constant('put' as const),
      uid,
      generation: uint64,
      specIndex: uint64,
      revision: uint64,
      unchanged: fc.constant(true as const),
    },
    { requiredKeys: ['kind', 'uid', 'generation', 'specIndex'] },
  ),
  fc.record({
    kind: fc.constant('over-quota' as const),
    prefix: text,
    resource: fc.constant('memoryMiB' as const),
    limit: uint64,
    own: uint64,
    others: uint64,
  }),
  fc.record({ kind: fc.constant('no-revision' as const), number: uint64 }),
  fc.record({ kind: fc.constant('deleted' as const), uid, specIndex: uint64 }),
  fc.record({ kind: fc.constant('generation-mismatch' as const), generation: uint64 }),
  fc.record({
    kind: fc.constantFrom(
      'not-found' as const,
      'too-many-functions' as const,
      'too-many-tags' as const,
      'done' as const,
      'token-exists' as const,
      'too-many-tokens' as const,
      'too-many-secrets' as const,
      'out-of-order' as const,
      'request-expired' as const,
      'request-id-reused' as const,
    ),
  }),
);

export const metadataSnapshot: Arbitrary<MetadataSnapshot> = fc.record({
  index: uint64,
  specIndex: uint64,
  functions: few(record),
  requests: few(fc.record({ id: requestId, index: uint64, fingerprint: uint32, outcome })),
  evictedIndex: uint64,
  tokens: few(token),
  restoring: few(record),
  dataKeys: few(dataKey),
  secrets: few(fc.record({ name, live: few(secret), staged: fc.option(few(secret), { nil: undefined }) })),
});

/** Those of an append follow one another. */
const appended = fc
  .record({
    prevIndex: fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER - 1_000 }),
    rest: few(fc.record({ term: uint64, data: bytes })),
  })
  .map(({ prevIndex, rest }) => ({
    prevIndex,
    entries: rest.map((entry, i) => ({ index: prevIndex + 1 + i, ...entry })),
  }));

const body: Arbitrary<RaftBody> = fc.oneof(
  fc.record({
    kind: fc.constant('vote-request' as const),
    pre: bool,
    lastIndex: uint64,
    lastTerm: uint64,
    hint: bool,
    force: bool,
  }),
  fc.record({ kind: fc.constant('vote-reply' as const), pre: bool, granted: bool, asked: uint64 }),
  fc
    .record({
      kind: fc.constant('append' as const),
      prevTerm: uint64,
      commit: uint64,
      round: uint64,
      successor: replicaOrNone,
      log: appended,
    })
    .map(({ log, ...rest }) => ({ ...rest, ...log })),
  fc.record({
    kind: fc.constant('append-reply' as const),
    ok: bool,
    index: uint64,
    hintTerm: uint64,
    refused: uint64,
    round: uint64,
  }),
  fc.record({
    kind: fc.constant('snapshot' as const),
    index: uint64,
    lastTerm: uint64,
    offset: uint64,
    total: uint64,
    data: bytes,
    round: uint64,
  }),
  fc.record({
    kind: fc.constant('snapshot-reply' as const),
    index: uint64,
    offset: uint64,
    installed: bool,
    round: uint64,
  }),
  fc.constant<RaftBody>({ kind: 'timeout-now' }),
  incarnation.map((one): RaftBody => ({ kind: 'diverged', incarnation: one })),
  fc.record({ kind: fc.constant('ping' as const), number: uint64 }),
  fc.record({
    kind: fc.constant('pong' as const),
    number: uint64,
    diskPromptMs: uint32,
    links: fc.array(fc.record({ to: replica, promptMs: uint32 }), { maxLength: 4 }),
    isPausing: bool,
  }),
  fc.constantFrom<RaftBody>({ kind: 'handover', cause: 'disk' }, { kind: 'handover', cause: 'links' }),
  fc.record({ kind: fc.constant('rejoin-request' as const), nonce: uint32 }),
  fc.record({
    kind: fc.constant('rejoin-reply' as const),
    nonce: uint32,
    confirmedCommit: uint64,
    knownIncarnationMs: uint64,
  }),
);

export const raftMessage: Arbitrary<RaftMessage> = fc.record({
  cluster: text,
  epoch: uint64,
  memberHash: uint32,
  from: replica,
  to: replica,
  term: uint64,
  incarnation,
  commandVersion: uint32,
  voter: bool,
  body,
});
