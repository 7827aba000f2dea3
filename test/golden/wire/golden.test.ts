/**
 * What lies on disks and what members of different versions say to each other, as bytes written by the first
 * version that had them. A fixture is never edited: whatever comes later must read it, or a log written today
 * is lost. A change of the schema that adds a field keeps these readable; when the bytes written change with
 * it, add a fixture beside the old one and keep the old one among those that are only read.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { MetadataState, type MetadataSnapshot } from '../../../src/core/metadata/metadata-state.ts';
import type { FunctionSpecOfFormat1 } from '../../../src/core/model/functions/format-1.ts';
import type { FunctionRecord, FunctionSpec, Revision } from '../../../src/core/model/function.ts';
import type { ProposedCommand, PutFunctionOfFormat1 } from '../../../src/core/model/metadata.ts';
import type { RaftBody, RaftMessage } from '../../../src/core/raft/types.ts';
import { digest, functionName, functionUid, replicaId, revisionId } from '../../../src/lib/ids.ts';
import {
  decodeMetadataCommand,
  decodeMetadataSnapshot,
  encodeMetadataCommand,
  encodeMetadataSnapshot,
} from '../../../src/wire/metadata-codec.ts';
import { decodeRaftMessage, encodeRaftMessage } from '../../../src/wire/raft-codec.ts';

const scaling = {
  target: 100,
  targetUtilizationPct: 70,
  min: 0,
  max: 20,
  initial: 1,
  activation: 1,
  stableWindowMs: 60_000,
  panicWindowPct: 10,
  panicThresholdPct: 200,
  maxScaleUpRate: 1_000,
  maxScaleDownRate: 2,
  scaleDownDelayMs: 0,
  scaleToZeroGraceMs: 30_000,
  burstCapacity: -1,
};

const spec: FunctionSpec = {
  routing: { timeoutMs: 30_000, queueTimeoutMs: 10_000, concurrency: 1, loadBalancing: 'two-choices' },
  sandbox: {
    runtime: 'javascript',
    artifact: digest('00112233445566778899aabbccddeeff'.repeat(2)),
    artifactBytes: 70_000,
    entry: 'index.js',
    command: [],
    env: [
      { name: 'GREETING', value: 'grüß dich' },
      { name: 'LEVEL', value: '' },
    ],
    resources: { cpuMillis: 100, memoryMiB: 128 },
  },
  scaling: { ...scaling, placement: 'default', selector: [] },
};

const program: FunctionSpec = {
  routing: { ...spec.routing, concurrency: 0, loadBalancing: 'least-loaded' },
  sandbox: {
    ...spec.sandbox,
    runtime: 'program',
    entry: '',
    command: ['./server', '--port', '$PORT'],
    env: [],
  },
  scaling: spec.scaling,
};

/** Flat, as format 1 had it. */
function flat(name: string, { routing, sandbox }: FunctionSpec): FunctionSpecOfFormat1 {
  const { concurrency: containerConcurrency, ...rest } = routing;
  const own = { name: functionName(name), containerConcurrency, placement: 'default', selector: [] } as const;
  // The samples use only values that format 1 had.
  return { ...own, ...sandbox, ...rest, scaling } as FunctionSpecOfFormat1;
}

const revision = (
  id: number,
  number: number,
  what: FunctionSpec,
  rest: Partial<Revision> = {},
): Revision => ({
  id: revisionId(id),
  number,
  generation: number,
  createdMs: 0,
  origin: '',
  spec: what,
  ...rest,
});

/** Of format 1: with one revision, and the number of its generation. */
const record = (name: string, uid: number, generation: number, specIndex: number): FunctionRecord => ({
  uid: functionUid(uid),
  name: functionName(name),
  generation,
  specIndex,
  routes: [{ revision: revisionId(specIndex), percent: 100 }],
  tags: [],
  revisions: [revision(specIndex, generation, name === 'hello' ? spec : program)],
  previous: [],
});

const COMMANDS: Record<string, ProposedCommand> = {
  'deploy-function': {
    kind: 'put-function',
    requestId: { base: 41, nonce: 'b7c1' },
    ifGeneration: undefined,
    name: functionName('hello'),
    spec: {
      ...spec,
      scaling: {
        ...spec.scaling,
        placement: 'bin-packing',
        selector: [{ name: 'example.com/zone', value: 'a' }],
      },
    },
    origin: 'main@4f2a',
    percent: 10,
    tag: 'canary',
    deployment: { epoch: 2, createdMs: 1_700_000_000_000, keep: 10 },
  },
  // "Must not exist" and "whatever is there" are told apart by the presence of a zero.
  'deploy-function-if-absent': {
    kind: 'put-function',
    requestId: { base: 0, nonce: 'x' },
    ifGeneration: 0,
    name: functionName('prog-2'),
    spec: program,
    origin: '',
    percent: 0,
    tag: '',
    deployment: { epoch: 0, createdMs: 0, keep: 2 },
  },
  'route-function': {
    kind: 'route-function',
    requestId: { base: 300, nonce: 'r' },
    ifGeneration: 7,
    name: functionName('hello'),
    routes: [
      { number: 3, percent: 90 },
      { number: 12, percent: 10 },
    ],
    tags: [
      { name: 'stable', number: 3 },
      { name: 'canary', number: 0 },
    ],
  },
  'route-function-back': {
    kind: 'route-function',
    requestId: { base: 300, nonce: 'b' },
    ifGeneration: undefined,
    name: functionName('hello'),
    routes: 'back',
    tags: [],
  },
  'route-function-keep': {
    kind: 'route-function',
    requestId: { base: 300, nonce: 'k' },
    ifGeneration: undefined,
    name: functionName('hello'),
    routes: 'keep',
    tags: [{ name: 'stable', number: 3 }],
  },
  'delete-function': {
    kind: 'delete-function',
    requestId: { base: 5_000_000_000, nonce: 'del' },
    name: functionName('hello'),
    ifGeneration: 3,
  },
};

const COMMANDS_OF_FORMAT_1: Record<string, PutFunctionOfFormat1> = {
  'put-function': {
    kind: 'put-function-1',
    requestId: { base: 41, nonce: 'b7c1' },
    spec: flat('hello', spec),
    ifGeneration: undefined,
  },
  'put-function-if-absent': {
    kind: 'put-function-1',
    requestId: { base: 0, nonce: 'x' },
    spec: flat('prog-2', program),
    ifGeneration: 0,
  },
};

const request = (
  index: number,
): { id: { base: number; nonce: string }; index: number; fingerprint: number } => ({
  id: { base: index - 1, nonce: `n${index}` },
  index,
  fingerprint: 0xdead_0000 + index,
});

const SNAPSHOT_OF_FORMAT_1: MetadataSnapshot = {
  index: 300,
  specIndex: 212,
  functions: [record('hello', 7, 3, 212), record('prog-2', 9, 1, 9)],
  requests: [
    { ...request(20), outcome: { kind: 'put', uid: functionUid(7), generation: 2, specIndex: 20 } },
    { ...request(21), outcome: { kind: 'deleted', uid: functionUid(8), specIndex: 21 } },
    { ...request(22), outcome: { kind: 'not-found' } },
    { ...request(23), outcome: { kind: 'generation-mismatch', generation: 0 } },
    { ...request(24), outcome: { kind: 'too-many-functions' } },
    { ...request(25), outcome: { kind: 'request-expired' } },
    { ...request(26), outcome: { kind: 'request-id-reused' } },
  ],
  evictedIndex: 19,
  tokens: [],
  restoring: [],
  dataKeys: [],
  secrets: [],
};

const deployed = { kind: 'put', uid: functionUid(7), generation: 5, specIndex: 400 } as const;

const SNAPSHOTS: Record<string, MetadataSnapshot> = {
  'snapshot-empty': {
    index: 0,
    specIndex: 0,
    functions: [],
    requests: [],
    evictedIndex: 0,
    tokens: [],
    restoring: [],
    dataKeys: [],
    secrets: [],
  },
  'snapshot-revisions': {
    ...SNAPSHOT_OF_FORMAT_1,
    index: 500,
    specIndex: 400,
    functions: [
      {
        uid: functionUid(7),
        name: functionName('hello'),
        generation: 5,
        specIndex: 400,
        routes: [
          { revision: revisionId(212), percent: 90 },
          { revision: revisionId(390, 2), percent: 10 },
        ],
        tags: [
          { name: 'canary', revision: revisionId(390, 2) },
          { name: 'stable', revision: revisionId(212) },
        ],
        revisions: [
          revision(212, 3, spec),
          revision(revisionId(390, 2), 4, program, { createdMs: 1_700_000_000_000, origin: 'main@4f2a' }),
        ],
        previous: [],
      },
      record('prog-2', 9, 1, 9),
    ],
    requests: [
      ...SNAPSHOT_OF_FORMAT_1.requests,
      { ...request(390), outcome: { ...deployed, revision: 4 } },
      { ...request(391), outcome: { ...deployed, revision: 4, unchanged: true } },
      { ...request(400), outcome: deployed },
      { ...request(401), outcome: { kind: 'no-revision', number: 0 } },
    ],
  },
  'snapshot-previous': {
    index: 500,
    specIndex: 400,
    functions: [{ ...record('hello', 7, 3, 400), previous: [revisionId(212), revisionId(390, 2)] }],
    requests: [],
    evictedIndex: 0,
    tokens: [],
    restoring: [],
    dataKeys: [],
    secrets: [],
  },
};

function message(body: RaftBody): RaftMessage {
  return {
    cluster: 'c1',
    epoch: 1,
    memberHash: 0x9abc_def0,
    from: replicaId('r1'),
    to: replicaId('r2'),
    term: 12,
    incarnation: { ms: 1_700_000_000_000, nonce: 4_000_000_000 },
    commandVersion: 1,
    voter: true,
    body,
  };
}

const MESSAGES: Record<string, RaftMessage> = {
  'vote-request': message({
    kind: 'vote-request',
    pre: true,
    lastIndex: 300,
    lastTerm: 11,
    hint: true,
    force: true,
  }),
  'vote-reply': message({ kind: 'vote-reply', pre: false, granted: true, asked: 12 }),
  append: message({
    kind: 'append',
    prevIndex: 299,
    prevTerm: 11,
    entries: [
      { index: 300, term: 12, data: new Uint8Array(0) },
      { index: 301, term: 12, data: Uint8Array.of(1, 2, 3) },
    ],
    commit: 298,
    round: 77,
    successor: replicaId('r3'),
  }),
  heartbeat: message({
    kind: 'append',
    prevIndex: 0,
    prevTerm: 0,
    entries: [],
    commit: 0,
    round: 1,
    successor: '',
  }),
  'append-reply': message({
    kind: 'append-reply',
    ok: false,
    index: 250,
    hintTerm: 9,
    refused: 299,
    round: 77,
  }),
  snapshot: message({
    kind: 'snapshot',
    index: 200,
    lastTerm: 8,
    offset: 393_216,
    total: 400_000,
    data: Uint8Array.of(9, 8, 7),
    round: 78,
  }),
  'snapshot-reply': message({
    kind: 'snapshot-reply',
    index: 200,
    offset: 400_000,
    installed: true,
    round: 78,
  }),
  'timeout-now': message({ kind: 'timeout-now' }),
  'rejoin-request': message({ kind: 'rejoin-request', nonce: 3_000_000_000 }),
  'rejoin-reply': message({
    kind: 'rejoin-reply',
    nonce: 3_000_000_000,
    confirmedCommit: 298,
    knownIncarnationMs: 0,
  }),
};

interface Golden {
  readonly file: string;
  readonly value: unknown;
  readonly read: (bytes: Uint8Array) => unknown;
}

interface Written extends Golden {
  readonly written: Uint8Array;
}

const WRITTEN: readonly Written[] = [
  ...Object.entries(COMMANDS).map(([name, value]) => ({
    file: `command-${name}`,
    value,
    written: encodeMetadataCommand(value),
    read: decodeMetadataCommand,
  })),
  ...Object.entries(SNAPSHOTS).map(([name, value]) => ({
    file: `metadata-${name}`,
    value,
    written: encodeMetadataSnapshot(value),
    read: decodeMetadataSnapshot,
  })),
  ...Object.entries(MESSAGES).map(([name, value]) => ({
    file: `raft-${name}`,
    value,
    written: encodeRaftMessage(value),
    read: decodeRaftMessage,
  })),
];

/** Of format 1, which nobody writes any more. */
const ONLY_READ: readonly Golden[] = [
  ...Object.entries(COMMANDS_OF_FORMAT_1).map(([name, value]) => ({
    file: `command-${name}`,
    value,
    read: decodeMetadataCommand,
  })),
  { file: 'metadata-snapshot', value: SNAPSHOT_OF_FORMAT_1, read: decodeMetadataSnapshot },
];

/** Hexadecimal, in lines of 32 bytes. */
const lines = (bytes: Uint8Array): string =>
  Buffer.from(bytes)
    .toString('hex')
    .replaceAll(/.{64}(?=.)/g, '$&\n')
    .concat('\n');

const fixture = (file: string): string => readFileSync(new URL(`${file}.hex`, import.meta.url), 'utf8');
const bytesOf = (file: string): Uint8Array =>
  Uint8Array.from(Buffer.from(fixture(file).replaceAll(/\s/g, ''), 'hex'));

it.each([...WRITTEN, ...ONLY_READ])('$file is read as it was meant', ({ file, value, read }) => {
  expect(read(bytesOf(file))).toEqual(value);
});

it.each(WRITTEN)('$file is still written like that', ({ file, written }) => {
  expect(lines(written)).toBe(fixture(file));
});

it('every fixture is read by somebody', () => {
  const there = readdirSync(new URL('.', import.meta.url)).filter((name) => name.endsWith('.hex'));
  const known = [...WRITTEN, ...ONLY_READ].map(({ file }) => `${file}.hex`);
  expect(there.sort()).toEqual(known.sort());
});

it('commands of format 1 are remembered as format 1 did, so that a retry after an upgrade is told from another request', () => {
  const state = new MetadataState();
  for (const [i, name] of ['put-function', 'put-function-if-absent', 'delete-function'].entries())
    state.apply(i + 1, decodeMetadataCommand(bytesOf(`command-${name}`)));
  // Reckoned by the last version that wrote format 1.
  expect(state.snapshot().requests.map(({ fingerprint }) => fingerprint)).toEqual([
    343_642_942, 834_544_031, 3_871_411_591,
  ]);
});
