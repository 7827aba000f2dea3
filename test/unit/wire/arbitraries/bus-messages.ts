/**
 * Any value of every message between the leader, workers and data planes, within what the schema can hold.
 */
import * as fc from 'fast-check';
import type { Arbitrary } from 'fast-check';
import { codeOf } from '../../../../src/core/model/function.ts';
import type {
  Beacon,
  EndpointBatch,
  EndpointChange,
  EndpointSnapshot,
  SpecBatch,
  SpecSnapshot,
} from '../../../../src/core/model/messages/broadcast.ts';
import type {
  CommandEnvelope,
  WorkerCommand,
  WorkerNotice,
} from '../../../../src/core/model/messages/command.ts';
import type {
  DataPlaneMessage,
  DemandAck,
  Lookup,
  LookupReply,
  Pull,
  PullReply,
  RevisionLoad,
} from '../../../../src/core/model/messages/data-plane-report.ts';
import { type RoutedFunction } from '../../../../src/core/model/function.ts';
import type { LogQuery, LogReply } from '../../../../src/core/model/messages/query.ts';
import type {
  Endpoint,
  RevisionOwner,
  SandboxOwner,
  SandboxStatus,
} from '../../../../src/core/model/sandbox.ts';
import type { RevisionTimes } from '../../../../src/core/model/messages/timing.ts';
import type { WorkerHeartbeat, WorkerReport } from '../../../../src/core/model/messages/worker-report.ts';
import {
  uint32,
  uint64,
  double,
  text,
  bytes,
  bool,
  few,
  sandbox,
  worker,
  dataPlane,
  name,
  uid,
  revision,
  anyDigest,
  fence,
  incarnation,
  labels,
  routingSpec,
  sandboxSpec,
  routes,
  tags,
} from './values.ts';

/** As data planes know it. */
const routed: Arbitrary<RoutedFunction> = fc.record({
  uid,
  version: fc.constantFrom(0, 15),
  name,
  specIndex: uint64,
  routes,
  tags,
  revisions: few(fc.record({ id: revision, number: uint64, routing: routingSpec, isProgram: fc.boolean() })),
});

const sandboxOwner: Arbitrary<SandboxOwner | undefined> = fc.option(fc.record({ dataPlane, incarnation }), {
  nil: undefined,
});

export const endpoint: Arbitrary<Endpoint> = fc.record({
  sandbox,
  revision,
  worker,
  address: text,
  owner: sandboxOwner,
});

const owner: Arbitrary<RevisionOwner> = fc.record({ dataPlane, incarnation, peer: text });

export const status: Arbitrary<SandboxStatus> = fc.record({
  id: sandbox,
  revision,
  state: fc.constantFrom('starting', 'ready', 'draining', 'paused', 'gone'),
  version: uint64,
  address: text,
  pid: uint32,
  trial: bool,
  owner: sandboxOwner,
  reason: text,
  log: text,
  startStages: few(fc.record({ name: text, micros: uint64 })),
});

const load: Arbitrary<RevisionLoad> = fc.oneof(
  fc.record({ revision, inFlight: uint32, queued: uint32 }),
  fc.record({ revision, inFlight: uint32, queued: uint32, calls: uint32, queuedCalls: uint32 }),
  fc.record({ revision, inFlight: uint32, queued: uint32, waitedMs: uint32, streams: uint32 }),
  fc.record({ revision, inFlight: uint32, queued: uint32, cheapPct: uint32 }),
);

const times: Arbitrary<RevisionTimes> = fc.record({
  revision,
  buckets: few(uint32),
  counts: few(uint32),
  coldStart: fc.option(
    fc.record({
      queue: uint64,
      placement: uint64,
      command: uint64,
      start: uint64,
      travel: uint64,
      dispatch: uint64,
    }),
    { nil: undefined },
  ),
});

export const beacon: Arbitrary<Beacon> = fc.record({
  fence,
  endpointSeq: uint64,
  digest: fc.record({ high: uint32, low: uint32 }),
  specIndex: uint64,
  specDigest: uint32,
  keyDigest: uint32,
  certificateDigest: uint32,
  leaseMs: uint32,
  suspicionMs: uint32,
  handlers: fc.record({ perWorker: uint32, workersPerHost: uint32 }),
  complete: bool,
  http: text,
  grpc: text,
});

const change: Arbitrary<EndpointChange> = fc.oneof(
  fc.record({
    kind: fc.constant('put' as const),
    endpoint,
    times: fc.option(
      fc.record(
        { placement: uint64, delivery: uint64, start: uint64, isResumed: fc.constant(true as const) },
        { requiredKeys: ['placement', 'delivery', 'start'] },
      ),
      { nil: undefined },
    ),
  }),
  fc.record({ kind: fc.constant('withdraw' as const), sandbox, revision }),
  fc.record({ kind: fc.constant('owner' as const), revision, owner: fc.option(owner, { nil: undefined }) }),
);

export const endpointBatch: Arbitrary<EndpointBatch> = fc.record({
  fence,
  seq: uint64,
  changes: few(change),
});

export const endpointSnapshot: Arbitrary<EndpointSnapshot> = fc.record({
  fence,
  seq: uint64,
  complete: bool,
  endpoints: few(endpoint),
  owners: few(fc.record({ revision, owner })),
  withdrawn: few(fc.record({ sandbox, revision })),
});

export const specBatch: Arbitrary<SpecBatch> = fc.record({
  fence,
  prevSpecIndex: uint64,
  specIndex: uint64,
  put: few(routed),
  deleted: few(uid),
});

export const specSnapshot: Arbitrary<SpecSnapshot> = fc.record({
  fence,
  specIndex: uint64,
  functions: few(routed),
});

/** A part and how many there are. */
const parts = fc.tuple(fc.nat(20), fc.nat(20)).map(([part, more]) => ({ part, parts: part + more + 1 }));

export const dataPlaneMessage: Arbitrary<DataPlaneMessage> = fc.oneof(
  fc.record({
    kind: fc.constant('report' as const),
    incarnation,
    seq: uint64,
    natsServer: text,
    caller: text,
    peer: text,
    fence,
    endpointSeq: uint64,
    specIndex: uint64,
    loads: few(load),
    withdrawing: few(fc.record({ sandbox, inFlight: uint32 })),
    refused: few(sandbox),
    failing: uint32,
    quarantined: few(sandbox),
    owned: few(revision),
    unfollowed: few(uid),
    times: few(times),
  }),
  fc
    .tuple(
      parts,
      fc.record({
        kind: fc.constant('sync' as const),
        incarnation,
        endpoints: few(endpoint),
        workers: few(worker),
      }),
    )
    .map(([part, sync]) => ({ ...sync, ...part })),
  fc.record({ kind: fc.constant('demand' as const), incarnation, seq: uint64, loads: few(load) }),
);

export const demandAck: Arbitrary<DemandAck> = fc.record({ fence, seq: uint64 });

export const lookup: Arbitrary<Lookup> = fc.record({ name });

export const lookupReply: Arbitrary<LookupReply> = fc.record({
  fence,
  specIndex: uint64,
  record: fc.option(routed, { nil: undefined }),
});

export const pull: Arbitrary<Pull> = fc.record(
  { stream: fc.constantFrom('endpoints', 'specs'), bound: uint64, chunk: uint32, settingsVersion: uint32 },
  { requiredKeys: ['stream', 'bound', 'chunk'] },
);

export const pullReply: Arbitrary<PullReply> = fc.record({
  fence,
  bound: uint64,
  chunk: uint32,
  chunks: uint32,
  bytes,
  heard: incarnation,
});

const command: Arbitrary<WorkerCommand> = fc.oneof(
  fc.record({
    kind: fc.constant('create' as const),
    sandbox,
    revision,
    uid,
    name,
    number: uint64,
    generation: uint64,
    spec: sandboxSpec,
    isLimited: bool,
    trial: bool,
    owner: sandboxOwner,
    artifactSources: few(text),
  }),
  fc.record({
    kind: fc.constant('adopt' as const),
    sandbox,
    revision,
    uid,
    owner: sandboxOwner,
  }),
  fc.record({ kind: fc.constant('drain' as const), sandbox, graceMs: uint32 }),
  fc.record({ kind: fc.constant('drain' as const), sandbox, graceMs: uint32, fault: fc.string() }),
  fc.record({
    kind: fc.constant('drain' as const),
    sandbox,
    graceMs: uint32,
    terms: fc.record({ leastMs: uint32, workMs: uint32 }),
  }),
  fc.record({
    kind: fc.constant('drain' as const),
    sandbox,
    graceMs: uint32,
    pause: fc.constant(true as const),
  }),
  fc.record({ kind: fc.constant('kill' as const), sandbox }),
  fc.record({ kind: fc.constant('hasten' as const), sandbox }),
  fc.record({ kind: fc.constant('hasten' as const), sandbox, callers: uint32 }),
  fc.record({ kind: fc.constant('cordon' as const), on: bool, drain: bool }),
  fc.record({
    kind: fc.constant('prefetch' as const),
    code: sandboxSpec.map(codeOf),
    artifactSources: few(text),
  }),
  fc.record({ kind: fc.constant('forget-artifacts' as const), digests: few(anyDigest) }),
);

export const commandEnvelope: Arbitrary<CommandEnvelope> = fc.record({
  fence,
  incarnation,
  seq: uint64,
  command,
});

export const notice: Arbitrary<WorkerNotice> = fc.record({
  fence,
  incarnation,
  notice: fc.oneof(
    fc.record({ kind: fc.constant('send-inventory' as const) }),
    fc.record({ kind: fc.constant('running-calls' as const), sandboxes: uint32 }),
    fc.record({ kind: fc.constant('drain-progress' as const), sandboxes: uint32 }),
    fc.record({ kind: fc.constant('duplicate-id' as const), other: incarnation }),
  ),
});

const heartbeat: Arbitrary<WorkerHeartbeat> = fc.record({
  kind: fc.constant('heartbeat' as const),
  incarnation,
  seq: uint64,
  natsServer: text,
  capacity: fc.record({ cpuMillis: uint32, memoryMiB: uint32, sandboxes: uint32 }),
  cordoned: bool,
  draining: bool,
  driver: text,
  isolation: text,
  isolates: fc.boolean(),
  hostPorts: fc.string(),
  hostId: fc.string(),
  room: fc.record({
    totalMiB: uint32,
    usedMiB: uint32,
    freeMiB: fc.integer(),
    lastMiB: fc.integer(),
    mappedMiB: uint32,
    hasFrozenStart: bool,
    spareCells: fc.record({ count: uint32, memoryMiB: uint32 }),
  }),
  begunStarts: uint32,
  labels,
  fence,
  lastCommand: uint64,
  sinceVersion: uint64,
  version: uint64,
  changes: few(status),
  artifactsAdded: few(anyDigest),
  artifactsRemoved: few(anyDigest),
});

export const workerReport: Arbitrary<WorkerReport> = fc.oneof(
  heartbeat,
  fc.record({
    kind: fc.constant('hello' as const),
    heartbeat,
    counts: few(fc.record({ revision, starting: uint32, ready: uint32 })),
    artifacts: few(anyDigest),
  }),
  fc
    .tuple(
      parts,
      fc.record({
        kind: fc.constant('inventory' as const),
        incarnation,
        version: uint64,
        sandboxes: few(status),
        artifacts: few(anyDigest),
      }),
    )
    .map(([part, inventory]) => ({ ...inventory, ...part })),
);

export const logQuery: Arbitrary<LogQuery> = fc.record({
  uid,
  sandbox: fc.option(sandbox, { nil: '' as const }),
  after: uint64,
  limit: uint32,
});

export const logReply: Arbitrary<LogReply> = fc.record({
  lines: few(
    fc.record({
      cursor: uint64,
      sandbox,
      uid,
      wallMs: double,
      stream: fc.constantFrom('stdout', 'stderr'),
      text,
    }),
  ),
  cursor: uint64,
  dropped: uint64,
  discarded: few(
    fc.record({
      uid,
      reason: fc.constantFrom('size', 'age', 'disk', 'purged'),
      lines: uint64,
      fromMs: double,
      toMs: double,
      cursor: uint64,
    }),
  ),
  more: fc.boolean(),
});
