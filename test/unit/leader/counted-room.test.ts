/** A new leader hears of a full worker long before it hears what fills it. */
import { expect, it } from 'vitest';
import type { WorkerReport } from '../../../src/core/model/messages/worker-report.ts';
import { workerId } from '../../../src/lib/ids.ts';
import { Stage } from './stage.ts';

const CAPACITY = { cpuMillis: 1_000, memoryMiB: 1_024, sandboxes: 4 };
const incarnation = { ms: 1, nonce: 1 };

it('takes a worker for as full as it says, until it has said what it runs', () => {
  const stage = new Stage();
  const { revision, spec } = stage.put('hello', 0);
  const say = (report: WorkerReport): void => stage.leader.workerReport(workerId('w1'), report, stage.nowMs);
  const heartbeat = {
    ...({ kind: 'heartbeat', incarnation, seq: 1, natsServer: '', capacity: CAPACITY } as const),
    ...{ cordoned: false, draining: false, driver: '', isolation: '', isolates: false, labels: [] },
    ...{ fence: { epoch: 1, term: 1 }, lastCommand: 0, sinceVersion: 7, version: 7, changes: [] },
    ...{ artifactsAdded: [], artifactsRemoved: [] },
  };
  const allocated = () => stage.leader.workers()[0]?.allocated;

  say({ kind: 'hello', heartbeat, counts: [{ revision, starting: 1, ready: 3 }], artifacts: [] });
  const { cpuMillis, memoryMiB } = spec.sandbox.resources;
  expect(allocated()).toEqual({ cpuMillis: 4 * cpuMillis, memoryMiB: 4 * memoryMiB, sandboxes: 4 });

  say({ kind: 'inventory', incarnation, version: 7, part: 0, parts: 1, sandboxes: [], artifacts: [] });
  expect(allocated()).toEqual({ cpuMillis: 0, memoryMiB: 0, sandboxes: 0 });
});
