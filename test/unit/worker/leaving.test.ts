/**
 * A worker that is stopped: nobody comes to its sandboxes any more before they end, and what they are at they
 * finish.
 */
import { beforeEach, expect, it } from 'vitest';
import { MemoryBroker } from '../../../src/adapters/memory-bus/broker.ts';
import type { SandboxStatus } from '../../../src/core/model/sandbox.ts';
import { clusterId, replicaId, sandboxId, workerId } from '../../../src/lib/ids.ts';
import type { SandboxExit, SandboxDriver } from '../../../src/ports/sandbox-driver.ts';
import { encodeBeacon } from '../../../src/wire/broadcast-codec.ts';
import { subjects } from '../../../src/wire/subjects.ts';
import { decodeWorkerReport, encodeCommand, encodeNotice } from '../../../src/wire/worker-codec.ts';
import { workerDefaults } from '../../../src/worker/config.ts';
import { Worker } from '../../../src/worker/worker.ts';
import { EMPTY_BEACON } from '../../fixtures/beacons.ts';
import { createSandbox } from '../../fixtures/functions.ts';
import { quiet } from '../system/quiet-logger.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

const FENCE = { epoch: 1, term: 1 };
const NONCE = 7;
const names = subjects(clusterId('c'));
const [leader, id] = [replicaId('r1'), workerId('w1')];

let clock: ManualClock;
let worker: Worker;
/** What the driver was told, and what the leader heard, in order. */
let story: string[];
/** The leader's answer to a worker that stops. Undefined: none. */
let sandboxesWithCalls: number | undefined;
let exit: (exit: SandboxExit) => void;

const driver: SandboxDriver = {
  name: 'staged',
  isolation: '',
  isolates: false,
  needsArtifacts: false,
  prepare: () => Promise.resolve(),
  start: ({ sandbox }) => Promise.resolve({ address: `unix:/${sandbox}`, pid: 1, stages: [] }),
  drain: (sandbox, _graceMs, isInUse) =>
    void story.push(`drain ${sandbox}${isInUse === true ? ' once it is left' : ''}`),
  kill: (sandbox) => void story.push(`kill ${sandbox}`),
  onExit: (handler) => (exit = handler),
  pause: () => Promise.resolve('it cannot pause'),
  resume: () => Promise.reject(new Error('nothing is paused')),
  onLog: () => undefined,
  close: () => Promise.resolve(void story.push('close')),
};

async function pass(ms: number): Promise<void> {
  for (const endMs = clock.nowMs + ms; clock.nowMs < endMs;) {
    clock.advance(5);
    for (let turns = 0; turns < 10; turns++) {
      clock.turn();
      await Promise.resolve();
    }
  }
}

beforeEach(async () => {
  clock = new ManualClock();
  story = [];
  sandboxesWithCalls = 0;
  const broker = new MemoryBroker(clock, quiet);
  const bus = broker.connect('leader');
  const tell = ({ id: sandbox, state }: SandboxStatus): void => void story.push(`${sandbox} is ${state}`);
  bus.subscribe(names.leadInbox(FENCE.term), ({ payload }) => {
    const report = decodeWorkerReport(payload);
    if (report.kind !== 'heartbeat') return;
    report.changes.forEach(tell);
    if (report.stopping !== true || sandboxesWithCalls === undefined) return;
    const notice = { kind: 'running-calls', sandboxes: sandboxesWithCalls } as const;
    bus.publish(
      names.notice(id, leader),
      encodeNotice({ fence: FENCE, incarnation: report.incarnation, notice }),
    );
  });
  worker = new Worker(
    {
      ...workerDefaults,
      cluster: clusterId('c'),
      id,
      capacity: { cpuMillis: 1_000, memoryMiB: 1_000, sandboxes: 10 },
    },
    {
      clock,
      bus: broker.connect('w1'),
      driver,
      artifacts: {
        digests: () => [],
        ensure: () => Promise.resolve(''),
        onSandbox: () => undefined,
        forget: () => Promise.resolve(),
      },
      state: { load: () => Promise.resolve(undefined), save: () => Promise.resolve() },
      logger: quiet,
      nonce: NONCE,
      onFatal: (error) => {
        throw error;
      },
    },
  );
  await worker.start();
  const beacon = { ...EMPTY_BEACON, fence: FENCE, specIndex: 1, complete: true };
  bus.publish(names.beacon(leader), encodeBeacon(beacon));
  const envelope = {
    fence: FENCE,
    incarnation: { ms: clock.wall(), nonce: NONCE },
    seq: 1,
    command: createSandbox('s-1'),
  };
  await pass(10);
  bus.publish(names.command(id, leader), encodeCommand(envelope));
  await pass(20);
  expect(story.splice(0).at(-1)).toBe('s-1 is ready');
});

it('says that nobody is to come, lets its sandboxes finish, and ends when they have', async () => {
  const stopped = worker.stop().then(() => story.push('stopped'));
  await pass(500);
  expect(story).toEqual(['s-1 is draining', 'drain s-1 once it is left']);
  exit({ sandbox: sandboxId('s-1'), reason: 'drained', exit: { cause: 'stopped' }, log: '' });
  await pass(20);
  await stopped;
  expect(story.slice(2)).toEqual(['s-1 is gone', 'close', 'stopped']);
});

it('waits no longer than its grace', async () => {
  void worker.stop();
  await pass(workerDefaults.drainGraceMs - 50);
  expect(story).not.toContain('close');
  await pass(100);
  expect(story.at(-1)).toBe('close');
});

it('drains no sandbox while the leader reports calls', async () => {
  sandboxesWithCalls = 1;
  void worker.stop();
  await pass(2 * workerDefaults.drainGraceMs);
  expect(story).toEqual(['s-1 is draining']);
  sandboxesWithCalls = 0;
  await pass(workerDefaults.heartbeatMs + 200);
  expect(story.at(-1)).toBe('drain s-1 once it is left');
});

it('stops within its grace if the leader does not answer', async () => {
  sandboxesWithCalls = undefined;
  void worker.stop();
  await pass(workerDefaults.drainGraceMs + 50);
  expect(story).toEqual(['s-1 is draining', 'drain s-1 once it is left', 'close']);
});
