/**
 * Runs a workload with all controllers, or without one, and measures what its callers get. Only tests have
 * these switches.
 */
import { vi, type MockInstance } from 'vitest';
import { CpuScale } from '../../../src/core/autoscaler/cpu-scale.ts';
import { QueueOrder } from '../../../src/core/dispatch/queue-order.ts';
import { LongRequests } from '../../../src/core/leader/scaling/long-requests.ts';
import { CpuWeights } from '../../../src/core/worker/cpu-weights.ts';
import { RevisionCpu } from '../../../src/core/worker/revision-cpu.ts';
import { WorkerCore } from '../../../src/core/worker/worker-core.ts';
import { Throttles } from '../../../src/data-plane/invocation/throttles.ts';
import { assert } from '../../../src/lib/assert.ts';
import { Shop } from './shop.ts';
import { WORKLOADS } from './workloads.ts';

interface Controller {
  /** The row that justifies it. ADR 72 names the same one. */
  readonly winsIn: string;
  /** It is a special case of the held starts. Without it, baton does more, and not nothing. */
  readonly isException?: true;
  readonly switchOff: () => Pick<MockInstance, 'mockRestore'>;
}

export const CONTROLLERS: Readonly<Record<string, Controller>> = {
  'held starts': {
    winsIn: 'a burst of patient callers',
    switchOff: () => vi.spyOn(RevisionCpu.prototype, 'saturatedSinceMs', 'get').mockReturnValue(undefined),
  },
  'small scale': {
    winsIn: 'pages beside uploads',
    isException: true,
    switchOff: () => vi.spyOn(RevisionCpu.prototype, 'isSmall', 'get').mockReturnValue(false),
  },
  'long requests': {
    winsIn: 'pages beside 12 reports',
    isException: true,
    switchOff: () => vi.spyOn(LongRequests.prototype, 'review').mockReturnValue(),
  },
  'late batch': {
    winsIn: 'a batch of 72 × 0.5 s',
    isException: true,
    switchOff: () => vi.spyOn(LongRequests.prototype, 'isLateBatch').mockReturnValue(false),
  },
  'one per core': {
    winsIn: 'a retried burst of slow requests',
    switchOff: () => vi.spyOn(LongRequests.prototype, 'isCapped').mockReturnValue(false),
  },
  'newest first': {
    winsIn: 'twice the capacity',
    switchOff: () => vi.spyOn(QueueOrder.prototype, 'isNewestFirst').mockReturnValue(false),
  },
  throttle: {
    winsIn: 'a retried burst without a limit',
    switchOff: () => vi.spyOn(Throttles.prototype, 'suspect').mockReturnValue(),
  },
  'shared weight': {
    winsIn: 'a neighbour of an overload',
    switchOff: () => vi.spyOn(CpuWeights.prototype, 'review').mockReturnValue([]),
  },
  'scale by CPU': {
    winsIn: 'a steady 1.2 cores',
    switchOff: () => vi.spyOn(CpuScale.prototype, 'decide').mockReturnValue(0),
  },
  'visitors first': {
    winsIn: 'a visitor among scheduled starts',
    switchOff: () => vi.spyOn(WorkerCore.prototype, 'callersOf').mockReturnValue(0),
  },
};

export function switchOff(name: string): Pick<MockInstance, 'mockRestore'> {
  const controller = CONTROLLERS[name];
  assert(controller !== undefined, `${name} is a controller`);
  return controller.switchOff();
}

/** Of one kind of caller. */
export interface Outcome {
  readonly callers: string;
  readonly failed: number;
  /** Of the successes. */
  readonly p99Ms: number;
}

function outcomeOf(callers: string, latencies: readonly number[]): Outcome {
  const served = latencies.filter(Number.isFinite).sort((a, b) => a - b);
  const p99Ms = Math.round(served[Math.ceil(0.99 * served.length) - 1] ?? Infinity);
  return { callers, failed: latencies.length - served.length, p99Ms };
}

export async function measure(name: string, without?: string): Promise<Outcome[]> {
  const workload = WORKLOADS[name];
  assert(workload !== undefined, `${name} is a workload`);
  const spy = without === undefined ? undefined : switchOff(without);
  const shop = new Shop(workload);
  const outcomes: Outcome[] = [];
  try {
    await shop.play(workload.keys, async () => {
      for (const entry of Object.entries(await workload.play(shop))) outcomes.push(outcomeOf(...entry));
    });
  } finally {
    spy?.mockRestore();
  }
  return outcomes;
}

/**
 * The kinds of callers who have a further failure in the first run, or a p99 that is longer by more than
 * half.
 */
export function harmed(run: readonly Outcome[], other: readonly Outcome[]): string[] {
  const isWorse = (one: Outcome, { failed, p99Ms }: Outcome = one): boolean =>
    one.failed > failed || (one.failed === failed && one.p99Ms > 1.5 * p99Ms);
  return run.filter((one, i) => isWorse(one, other[i])).map(({ callers }) => callers);
}

export const textOf = (outcomes: readonly Outcome[]): string =>
  outcomes.map(({ callers, failed, p99Ms }) => `${callers}: ${failed} failed, p99 ${p99Ms} ms`).join('; ');
