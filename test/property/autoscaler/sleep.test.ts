/** AS5: a scaler that sleeps, against one that is asked every second. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { IDLE_STEP_MS, RevisionScaler } from '../../../src/core/autoscaler/revision-scaler.ts';
import { specWith, type Knobs } from '../../unit/autoscaler/fixtures.ts';

const ROUND_MS = 250;

const knobs = fc.record({
  target: fc.constantFrom(1, 10, 100),
  concurrency: fc.constantFrom(0, 1),
  min: fc.constantFrom(0, 0, 1, 4),
  max: fc.constantFrom(0, 6),
  activation: fc.constantFrom(1, 1, 3),
  stableWindowMs: fc.constantFrom(1_000, 6_500, 60_000, 600_000),
  maxScaleDownRate: fc.constantFrom(1.1, 2, 10),
  scaleDownDelayMs: fc.constantFrom(0, 0, 5_000, 300_000),
  scaleToZeroGraceMs: fc.constantFrom(0, 2_500, 30_000),
});

/** One load for each round, and none afterwards. @returns when each sandbox stops */
function stopsOf(given: Knobs, found: number, loads: readonly number[], sleeps: boolean): number[] {
  const spec = specWith(given);
  const scaler = new RevisionScaler(spec, 0);
  const stops: number[] = [];
  for (let nowMs = 0, ready = found, round = 0; ; round++) {
    if (round <= loads.length) scaler.observe(nowMs, loads[round] ?? 0);
    const decision = scaler.decide(nowMs, { ready, starting: 0 });
    for (let n = decision.desired; n < ready; n++) stops.push(nowMs);
    if (round < loads.length || decision.desired !== ready) nowMs += ROUND_MS;
    else if (decision.settled) return stops;
    else nowMs = sleeps ? scaler.sleep(nowMs, decision, spec.scaling.min) : nowMs + IDLE_STEP_MS;
    ready = decision.desired;
  }
}

it('stops each sandbox at the same time', async () => {
  const loads = fc.array(fc.constantFrom(0, 1, 1, 2, 12), { maxLength: 12 });
  const property = fc.property(knobs, fc.constantFrom(0, 1, 7), loads, (spec, found, drawn) => {
    expect(stopsOf(spec, found, drawn, true)).toEqual(stopsOf(spec, found, drawn, false));
  });
  await fc.assert(property, { numRuns: 500, seed: 1 });
});

it('keeps the whole scale-down delay if it is woken late', () => {
  const scaler = new RevisionScaler(specWith({ scaleDownDelayMs: 100_000 }), 0);
  const scale = { ready: 1, starting: 0 };
  scaler.observe(0, 1);
  scaler.observe(500, 0);
  expect(scaler.sleep(1_000, scaler.decide(1_000, scale), 0)).toBe(60_000);
  expect(scaler.decide(70_000, scale).why.bound).toEqual({ kind: 'delay', scale: 1, untilMs: 160_000 });
});
