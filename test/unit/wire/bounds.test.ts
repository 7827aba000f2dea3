/** Every message fits the bus: lists are split before they are encoded, and what is read is bounded too. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { reportBounds } from '../../../src/data-plane/config.ts';
import {
  dataPlaneId,
  digest,
  functionName,
  functionUid,
  revisionId,
  sandboxId,
  workerId,
  type SandboxId,
} from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import type { RoutedFunction, RoutingSpec } from '../../../src/core/model/function.ts';
import type { Endpoint, SandboxOwner, SandboxStatus } from '../../../src/core/model/sandbox.ts';
import { encodeSpecBatch, fitsSpecBatch } from '../../../src/wire/broadcast-codec.ts';
import {
  decodeDataPlaneMessage,
  encodeDataPlaneMessage,
  splitEndpoints,
  splitSync,
} from '../../../src/wire/data-plane-codec.ts';
import { encodeMetadataCommand } from '../../../src/wire/metadata-codec.ts';
import {
  decodeCommand,
  decodeWorkerReport,
  encodeCommand,
  encodeWorkerReport,
  splitStatuses,
} from '../../../src/wire/worker-codec.ts';
import { createSandbox, functionRecord, functionSpec } from '../../fixtures/functions.ts';
import { put as deploy } from '../metadata/commands.ts';
import * as any from './arbitraries/bus-messages.ts';

const FENCE = { epoch: 1, term: 2 };
const FULL_OF_ARTIFACTS = Array.from({ length: limits.artifactsPerWorker }, (_, i) =>
  digest(i.toString(16).padStart(64, '0')),
);
const INCARNATION = { ms: 1_700_000_000_000, nonce: 0xffff_ffff };

function inventory(sandboxes: readonly SandboxStatus[], part: number, parts: number): Uint8Array {
  return encodeWorkerReport({
    kind: 'inventory',
    incarnation: INCARNATION,
    version: Number.MAX_SAFE_INTEGER,
    part,
    parts,
    sandboxes,
    artifacts: FULL_OF_ARTIFACTS,
  });
}

const OWNER: SandboxOwner = {
  dataPlane: dataPlaneId('d'.repeat(63)),
  incarnation: { ms: Number.MAX_SAFE_INTEGER, nonce: 0xffff_ffff },
};

function status(id: string, log: string): SandboxStatus {
  return {
    id: sandboxId(id),
    revision: revisionId(Number.MAX_SAFE_INTEGER),
    state: 'gone',
    version: Number.MAX_SAFE_INTEGER,
    address: `unix:/${'a'.repeat(100)}`,
    pid: 0xffff_ffff,
    trial: true,
    owner: OWNER,
    reason: 'exited with status 1',
    log,
    startStages: [{ name: 'specialise', micros: 12_000 }],
  };
}

describe('statuses', () => {
  it('are split so that every part fits a message, with the longest names and the longest last words', () => {
    const worst = '\u{10ffff}'.repeat(limits.exitLogBytes / 4);
    const sandboxes = Array.from({ length: limits.sandboxesPerWorker }, (_, i) =>
      status(`${'s'.repeat(57)}-${i}`, i % 100 === 0 ? worst : ''),
    );
    const parts = splitStatuses(sandboxes);
    expect(parts.length).toBeGreaterThan(1);
    expect(parts.flat()).toEqual(sandboxes);
    for (const [part, list] of parts.entries()) {
      expect(inventory(list, part, parts.length).length).toBeLessThanOrEqual(limits.messageBytes);
    }
  });

  it('keep their order and are never lost, whatever they are', async () => {
    await fc.assert(
      fc.property(fc.array(any.status, { maxLength: 20 }), (list) => {
        expect(splitStatuses(list).flat()).toEqual(list);
      }),
      { seed: 41, numRuns: 50 },
    );
  });

  it('that are none make one empty part: an empty inventory is said', () => {
    expect(splitStatuses([])).toEqual([[]]);
    expect(splitEndpoints([])).toEqual([[]]);
  });

  it('of more sandboxes than a worker may have are refused', () => {
    const heartbeat = (changes: number): Uint8Array =>
      encodeWorkerReport({
        kind: 'heartbeat',
        incarnation: INCARNATION,
        seq: 1,
        natsServer: '',
        capacity: { cpuMillis: 1, memoryMiB: 1, sandboxes: 1 },
        cordoned: false,
        draining: false,
        driver: '',
        isolation: '',
        isolates: false,
        labels: [],
        fence: FENCE,
        lastCommand: 0,
        sinceVersion: 0,
        version: 1,
        changes: Array.from({ length: changes }, (_, i) => ({
          ...status(`s-${i}`, ''),
          address: '',
          owner: undefined,
          startStages: [],
        })),
        artifactsAdded: FULL_OF_ARTIFACTS,
        artifactsRemoved: [],
      });
    expect(decodeWorkerReport(heartbeat(limits.sandboxesPerWorker))).toMatchObject({ kind: 'heartbeat' });
    expect(() => decodeWorkerReport(heartbeat(limits.sandboxesPerWorker + 1))).toThrow('changes: malformed');
  });
});

describe('artifacts', () => {
  it('of more than a worker reports are refused', () => {
    const hello = (count: number): Uint8Array =>
      encodeWorkerReport({
        kind: 'inventory',
        incarnation: INCARNATION,
        version: 1,
        part: 0,
        parts: 1,
        sandboxes: [],
        artifacts: Array.from({ length: count }, () => digest('a'.repeat(64))),
      });
    expect(decodeWorkerReport(hello(limits.artifactsPerWorker))).toMatchObject({ kind: 'inventory' });
    expect(() => decodeWorkerReport(hello(limits.artifactsPerWorker + 1))).toThrow('artifacts: malformed');
  });
});

describe('parts', () => {
  it.each([
    [0, 0],
    [1, 1],
    [7, 3],
  ])('%i of %i is no part', (part, parts) => {
    expect(() => decodeWorkerReport(inventory([], part, parts))).toThrow('part: malformed');
    const sync = encodeDataPlaneMessage({
      kind: 'sync',
      incarnation: INCARNATION,
      part,
      parts,
      endpoints: [],
      workers: [],
    });
    expect(() => decodeDataPlaneMessage(sync)).toThrow('part: malformed');
  });
});

describe('endpoints', () => {
  it('are split so that every part fits a message, with the longest names', () => {
    const endpoints: Endpoint[] = Array.from({ length: 5_000 }, (_, i) => ({
      sandbox: sandboxId(`${'s'.repeat(58)}-${i}`),
      revision: revisionId(Number.MAX_SAFE_INTEGER),
      worker: workerId('w'.repeat(63)),
      address: `unix:/${'a'.repeat(250)}`,
      owner: OWNER,
    }));
    const workers = Array.from({ length: limits.workers }, (_, i) => workerId(`${'w'.repeat(56)}-${i}`));
    const parts = splitSync(endpoints, workers);
    expect(parts.flatMap((part) => part.endpoints)).toEqual(endpoints);
    expect(parts.flatMap((part) => part.workers)).toEqual(workers);
    for (const [part, told] of parts.entries()) {
      const sync = encodeDataPlaneMessage({
        kind: 'sync',
        incarnation: INCARNATION,
        part,
        parts: parts.length,
        ...told,
      });
      expect(sync.length).toBeLessThanOrEqual(limits.messageBytes);
    }
  });
});

describe('a report', () => {
  it.each([
    ['withdrawals', reportBounds.withdrawing, 0],
    ['request counts', reportBounds.withdrawingWithCounts, limits.reportedRevisions],
  ])(
    'with the most %s, and as much of all else as it may hold, fits a message',
    (_what, withdrawn, counted) => {
      const sandboxes = (count: number): SandboxId[] =>
        Array.from({ length: count }, (_, i) => sandboxId(`${'s'.repeat(56)}-${String(i).padStart(6, '0')}`));
      const revision = revisionId(Number.MAX_SAFE_INTEGER);
      const uid = functionUid(Number.MAX_SAFE_INTEGER);
      const most = Number.MAX_SAFE_INTEGER;
      const report = encodeDataPlaneMessage({
        kind: 'report',
        incarnation: INCARNATION,
        seq: Number.MAX_SAFE_INTEGER,
        natsServer: 'n'.repeat(253),
        caller: 'c'.repeat(300),
        advertiseUrl: 'a'.repeat(300),
        peer: 'p'.repeat(300),
        fence: FENCE,
        endpointSeq: Number.MAX_SAFE_INTEGER,
        specIndex: Number.MAX_SAFE_INTEGER,
        loads: Array.from({ length: reportBounds.loads }, () => ({
          revision,
          inFlight: 10_000,
          queued: 10_000,
        })),
        withdrawing: sandboxes(withdrawn).map((sandbox) => ({ sandbox, inFlight: 10_000 })),
        refused: sandboxes(reportBounds.refused),
        failing: reportBounds.refused,
        quarantined: sandboxes(reportBounds.quarantined),
        owned: Array.from({ length: reportBounds.owned }, () => revision),
        unfollowed: Array.from({ length: reportBounds.unfollowed }, () => uid),
        times: Array.from({ length: reportBounds.times }, () => ({
          revision,
          buckets: Array.from({ length: 128 }, (_, bucket) => bucket),
          counts: Array.from({ length: 128 }, () => 10_000),
          coldStart: {
            queue: most,
            placement: most,
            command: most,
            start: most,
            travel: most,
            dispatch: most,
          },
        })),
        results: {
          rows: sandboxes(counted === 0 ? 0 : limits.resultRows).map((sandbox) => ({
            sandbox,
            results: Array.from({ length: limits.resultsPerRow }, () => 'failed' as const),
            failedAgoMs: 1e9,
          })),
        },
        nested: {
          rows: Array.from({ length: counted === 0 ? 0 : reportBounds.nested }, () => ({
            caller: functionName('f'.repeat(63)),
            revision,
          })),
        },
        counted: {
          rows: Array.from({ length: counted }, () => {
            const buckets = Array.from({ length: limits.reportedBuckets / counted + 1 }, () => 127);
            const counts = buckets.map(() => 1e9);
            return {
              revision,
              requests: 1e9,
              errors: 1e9,
              abandoned: 1e9,
              declined: 1e9,
              coldStarts: 1e9,
              buckets,
              counts,
            };
          }),
        },
      });
      // The visitors of the last row may exceed the budget of buckets.
      const visitorBytes = counted === 0 ? 0 : 25 * (limits.talliedVisitors + 1);
      expect(report.length + visitorBytes).toBeLessThanOrEqual(limits.messageBytes);
    },
  );
});

/**
 * With the longest names and numbers, and as many revisions. All of them have traffic, and half of them tags.
 */
function longest(name: string, revisions: number): RoutedFunction {
  const most = Number.MAX_SAFE_INTEGER;
  const ids = Array.from({ length: revisions }, (_, i) => revisionId(most - i));
  const routing: RoutingSpec = {
    timeoutMs: 0xffff_ffff,
    queueTimeoutMs: 0xffff_ffff,
    concurrency: 0xffff_ffff,
    loadBalancing: 'least-loaded',
  };
  return {
    uid: functionUid(most),
    version: 15,
    name: functionName(name.padEnd(63, '0')),
    specIndex: most,
    routes: ids.map((revision) => ({ revision, percent: 100 })),
    tags: ids.slice(revisions / 2).map((revision, i) => ({ name: `t${i}`.padEnd(60, '0'), revision })),
    revisions: ids.map((id) => ({
      id,
      number: most,
      routing,
      isProgram: true,
      subscribersFollow: true,
      startWaitMs: 600_000,
      onlyGatewaysOf: 'p'.repeat(63),
    })),
  };
}

describe('functions for data planes', () => {
  it.each([1, 2, 100])('that are said to fit a batch do, with %i revisions each', (revisions) => {
    const put: RoutedFunction[] = [];
    while (put.length < 5_000 && fitsSpecBatch(put)) put.push(longest(`f${put.length}-`, revisions));
    put.pop();
    expect(put.length, 'one always does').toBeGreaterThan(0);
    const batch = { fence: FENCE, prevSpecIndex: 1, specIndex: 2, put, deleted: [] };
    expect(encodeSpecBatch(batch).length).toBeLessThanOrEqual(limits.messageBytes);
  });
});

describe('a specification', () => {
  it('with more variables than the limit is not read', () => {
    const command = (count: number): Uint8Array => {
      const env = Array.from({ length: count }, (_, i) => ({ name: `V${i}`, value: '' }));
      const create = createSandbox('s-1', functionRecord(7, { sandbox: { env } }));
      return encodeCommand({ fence: FENCE, incarnation: INCARNATION, seq: 1, command: create });
    };
    expect(() => decodeCommand(command(limits.envVars + 1))).toThrow('sandbox.env: malformed');
    expect(() => decodeCommand(command(limits.envVars))).not.toThrow();
  });
});

describe('a programmer’s error', () => {
  it('is to encode more than fits', () => {
    const put = Array.from({ length: 10_000 }, (_, i) => longest(`f${i}-`, 1));
    const batch = { fence: FENCE, prevSpecIndex: 0, specIndex: 1, put, deleted: [] };
    expect(() => encodeSpecBatch(batch)).toThrow('over the limit');
    const spec = functionSpec({ sandbox: { entry: 'x'.repeat(limits.commandBytes) } });
    expect(() => encodeMetadataCommand({ ...deploy('a'), spec })).toThrow('a command is bounded');
  });
});
