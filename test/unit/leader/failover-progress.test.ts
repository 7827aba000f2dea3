/**
 * The leader's report of its progress after a failover: the phase of its reconstruction, the time of each
 * stage, and the reason why a request waits. reconstruction.test.ts specifies the reconstruction itself.
 */
import { describe, expect, it } from 'vitest';
import { revisionId, sandboxId, workerId } from '../../../src/lib/ids.ts';
import { heartbeat } from '../fleet/fixtures.ts';
import { Stage, SUSPICION_MS } from './stage.ts';

/** The data plane reports that it uses an endpoint on this worker. */
function syncEndpointOn(stage: Stage, worker: string): void {
  const endpoint = {
    sandbox: sandboxId(`on-${worker}`),
    revision: revisionId(1),
    worker: workerId(worker),
    address: 'unix:/sandbox',
    owner: undefined,
  };
  stage.syncEndpoints([endpoint]);
}

const AWAITS_WORKERS = /; waiting for the first worker to report$/;

/** A request waits for a function without sandboxes, and no worker has reported. */
function withQueuedRequest(): Stage {
  const stage = new Stage();
  const { revision } = stage.put('hello', 0, { scaling: { min: 0, max: 0 } });
  stage.loads = [{ revision, inFlight: 0, queued: 1 }];
  stage.run(100);
  return stage;
}

const noCapacityEvents = ({ events }: Stage): Stage['events'] =>
  events.filter(({ event }) => event === 'no-capacity');

describe('the progress of a reconstruction', () => {
  it('passes through three phases, and has the time of each stage', () => {
    const stage = new Stage();
    stage.run(50);
    expect(stage.leader.reconstruction()).toEqual({
      phase: 'announced',
      ageMs: 50,
      knownWorkers: 0,
      reportedWorkers: 0,
      firstWorkerMs: undefined,
      allReportedMs: undefined,
      reconciledMs: undefined,
    });
    stage.worker('w1');
    stage.run(100);
    expect(stage.leader.reconstruction()).toMatchObject({
      phase: 'known-workers',
      knownWorkers: 1,
      reportedWorkers: 1,
      firstWorkerMs: 50,
      allReportedMs: 50,
    });
    stage.run(2 * SUSPICION_MS);
    const { phase, firstWorkerMs, reconciledMs = 0 } = stage.leader.reconstruction();
    expect([phase, firstWorkerMs]).toEqual(['reconciled', 50]);
    expect(reconciledMs, 'not before the timeout for workers').toBeGreaterThanOrEqual(SUSPICION_MS);
  });

  it('shows that a request waits for the first worker, and reports no lack of capacity', () => {
    const stage = withQueuedRequest();
    expect(stage.reason()).toMatch(AWAITS_WORKERS);
    stage.worker('w1');
    expect(stage.spread()).toEqual({ w1: 1 });
    expect(noCapacityEvents(stage)).toEqual([]);
  });

  it('still shows that wait if a heartbeat arrives before the hello with the worker’s capacity', () => {
    const stage = withQueuedRequest();
    const late = heartbeat(1, 2, [], { incarnation: { ms: 1_000 + stage.nowMs, nonce: 1 } });
    stage.leader.workerReport(workerId('w1'), late, stage.nowMs);
    expect(stage.reason()).toMatch(AWAITS_WORKERS);
    stage.worker('w1');
    expect(stage.spread()).toEqual({ w1: 1 });
    expect(noCapacityEvents(stage)).toEqual([]);
  });

  it('shows a lack of capacity if no worker reports within the timeout after NATS has connected', () => {
    const stage = withQueuedRequest();
    stage.run(SUSPICION_MS / 2);
    stage.leader.busStatus({ up: true, server: 'n1' }, stage.nowMs);
    stage.run(SUSPICION_MS - 200);
    expect(stage.reason()).toMatch(AWAITS_WORKERS);
    stage.run(400);
    expect(stage.reason()).toContain('no worker has capacity for 1 more (0 of 0 workers)');
  });

  it('is incomplete until a worker that a data plane’s endpoint names has reported', () => {
    const stage = new Stage();
    stage.worker('w1');
    syncEndpointOn(stage, 'w2');
    stage.run(100);
    expect(stage.leader.reconstruction()).toMatchObject({
      knownWorkers: 2,
      reportedWorkers: 1,
      allReportedMs: undefined,
    });
    stage.worker('w2');
    expect(stage.leader.reconstruction()).toMatchObject({ reportedWorkers: 2, allReportedMs: 100 });
  });

  it('counts a worker that a data plane names without an endpoint', () => {
    const stage = new Stage();
    stage.worker('w1');
    stage.syncEndpoints([], ['w2']);
    stage.run(100);
    expect(stage.leader.reconstruction()).toMatchObject({ knownWorkers: 2, reportedWorkers: 1 });
  });

  it('ends without a time for all reports if a known worker never reports', () => {
    const stage = new Stage();
    stage.worker('w1');
    syncEndpointOn(stage, 'w2');
    stage.reconstructed();
    expect(stage.leader.reconstruction()).toMatchObject({
      phase: 'reconciled',
      knownWorkers: 2,
      reportedWorkers: 1,
      allReportedMs: undefined,
    });
  });

  it('keeps its times when a worker reports after the end', () => {
    const stage = new Stage();
    stage.worker('w1');
    stage.reconstructed();
    const before = stage.leader.reconstruction();
    stage.worker('w2');
    const { ageMs } = stage.leader.reconstruction();
    expect(stage.leader.reconstruction()).toEqual({ ...before, ageMs, knownWorkers: 2, reportedWorkers: 2 });
  });

  it('starts again with the next leader', () => {
    const stage = new Stage();
    stage.worker('w1');
    stage.reconstructed();
    stage.failover();
    stage.run(25);
    expect(stage.leader.reconstruction()).toMatchObject({
      phase: 'known-workers',
      ageMs: 25,
      firstWorkerMs: 0,
      allReportedMs: 0,
      reconciledMs: undefined,
    });
  });
});

it('a leader reports no usage by revision during reconstruction, instead of partial counts', () => {
  const stage = new Stage();
  stage.worker('w1');
  stage.put('hello', 2);
  stage.reconstructed().failover();
  stage.run(100);
  expect([stage.leader.counts().ready, [...stage.leader.usage()]]).toEqual([2, []]);
  expect([...stage.reconstructed().leader.usage()]).toMatchObject([{ name: 'hello', ready: 2 }]);
});
