/**
 * A function whose traffic is split between two revisions: which share of the answers the smaller one gives.
 */
import { POLL_MS } from '../../cluster/testbed/testbed.ts';
import { systemClock } from '../../src/os/clock.ts';
import { until } from '../../src/lib/waiting.ts';
import { round } from '../lib/figures.ts';
import type { VersionedFunction } from '../updates/function.ts';
import { NO_CHANGES } from '../updates/plan.ts';
import { updatesRow } from '../updates/result.ts';
import { runUpdates } from '../updates/run.ts';

const IDLE_TIMEOUT_MS = 30_000;
const SOONEST_TO_ZERO = { stableWindowMs: 1_000, scaleToZeroGraceMs: 0 };

export interface SplitOptions {
  /** The smaller revision has no sandbox when the requests begin. */
  readonly fromZero: boolean;
  readonly percent: number;
  readonly requests: number;
  readonly perSecond: number;
  readonly seed: string;
}

export interface SplitRow {
  readonly fromZero: boolean;
  readonly requests: number;
  readonly failed: number;
  /** Of neither revision. */
  readonly stale: number;
  readonly wantedPercent: number;
  /** Of the answers. */
  readonly percent: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** @param fn not deployed yet */
export async function measureSplit(fn: VersionedFunction, options: SplitOptions): Promise<SplitRow> {
  const { fromZero, percent: wantedPercent, requests, perSecond, seed } = options;
  const larger = await fn.deploy({ min: 1 });
  const smaller = await fn.deploy({
    traffic: 0,
    tag: 'smaller',
    ...(fromZero ? SOONEST_TO_ZERO : { min: 1 }),
  });
  await fn.route({ [larger.revision]: 100 - wantedPercent, [smaller.revision]: wantedPercent });
  if (fromZero) await untilIdle(fn, smaller.revision);
  const run = await runUpdates(fn, { perSecond, requests, seed, changes: NO_CHANGES });
  const { failed, stale, p50Ms, p99Ms, maxMs } = updatesRow([run], fn.expected);
  const text = fn.textOf(smaller.revision);
  const percent = round((100 * run.calls.filter((call) => call.text === text).length) / run.calls.length);
  return { fromZero, requests, failed, stale, wantedPercent, percent, p50Ms, p99Ms, maxMs };
}

async function untilIdle({ client, name }: VersionedFunction, revision: number): Promise<void> {
  const isIdle = async (): Promise<boolean> => {
    const { rows } = await client.call('listSandboxes', {});
    return !rows.some((row) => row.function === name && row.revision === revision);
  };
  const what = `revision ${revision} of ${name} at zero`;
  await until(systemClock, isIdle, { what, everyMs: POLL_MS, timeoutMs: IDLE_TIMEOUT_MS });
}
