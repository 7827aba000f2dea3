/**
 * Preloaded into the measured processes of any build. At SIGUSR2 it logs one line with the figures since the
 * last signal. It counts decisions in the control plane's bundle, because releases have no metric for them.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { GCProfiler, getHeapStatistics } from 'node:v8';
import type { RevisionScaler } from '../../src/core/autoscaler/revision-scaler.ts';

export interface Probed {
  readonly allocatedBytes: number;
  readonly decisions: number;
  readonly youngPausesMs: readonly number[];
}

const profiler = new GCProfiler();
let usedBytes = 0;
let decisions = 0;

function countDecisions({ prototype }: typeof RevisionScaler): void {
  const decide = Reflect.get(prototype, 'decide');
  prototype.decide = function (nowMs, scale, min) {
    decisions++;
    return decide.call(this, nowMs, scale, min);
  };
}

const { readFileSync } = fs;
Object.assign(globalThis, { countDecisions });
Object.assign(fs, {
  readFileSync(...given: Parameters<typeof readFileSync>): string | Buffer {
    const content = readFileSync(...given);
    if (!String(given[0]).endsWith('/control-plane.cjs')) return content;
    return Buffer.concat([Buffer.from(content), Buffer.from('\ncountDecisions(RevisionScaler);')]);
  },
});
syncBuiltinESMExports();

profiler.start();
process.on('SIGUSR2', () => {
  let allocatedBytes = getHeapStatistics().used_heap_size - usedBytes;
  const { statistics } = profiler.stop();
  for (const { beforeGC, afterGC } of statistics)
    allocatedBytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
  const youngPausesMs = statistics
    .filter(({ gcType }) => gcType === 'Scavenge')
    .map(({ cost }) => cost / 1_000);
  const probed: Probed = { allocatedBytes, decisions, youngPausesMs };
  process.stdout.write(`probed ${JSON.stringify(probed)}\n`);
  decisions = 0;
  usedBytes = getHeapStatistics().used_heap_size;
  profiler.start();
});
