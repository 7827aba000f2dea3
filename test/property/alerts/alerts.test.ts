import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { limits } from '../../../src/lib/limits.ts';
import { AFTER_MS, DELIVERIES, problem, STEP_MS, Timeline } from './timeline.ts';

const RELEARN_MS = 45_000;
const PROBLEMS = [problem('a'), problem('b', { relearnMs: RELEARN_MS }), problem('c', { gapMs: 15_000 })];
/** Longer than the wait for the end of a flapping problem, a backoff and the budget together. */
const CALM_MS = 75 * 60_000;

const period = fc.record({
  ms: fc.integer({ min: 3, max: 40 }).map((steps) => steps * STEP_MS),
  problems: fc.subarray(PROBLEMS),
  hasNewLeader: fc.boolean(),
  delivery: fc.constantFrom(...DELIVERIES),
});

it('with any changes of leader and failed deliveries, each lasting problem is reported, none is falsely ended, and messages are bounded', async () => {
  const property = fc.property(
    fc.array(period, { maxLength: 60, size: 'max' }),
    fc.subarray(PROBLEMS),
    (periods, last) => {
      const timeline = new Timeline();
      const beganMs = timeline.nowMs;
      /** By subject: when it last began, and the last time at which it had lasted. */
      const since = new Map<string, number>();
      const lasted = new Map<string, number>();
      let occurrences = 0;
      for (const { ms, problems, hasNewLeader, delivery } of [
        ...periods,
        { ms: CALM_MS, problems: last, hasNewLeader: true, delivery: 'accepts' as const },
      ]) {
        if (hasNewLeader) timeline.elect();
        timeline.delivery = delivery;
        const present = problems.map(({ subject }) => subject);
        for (const subject of since.keys()) if (!present.includes(subject)) since.delete(subject);
        for (const subject of present.filter((one) => !since.has(one))) {
          since.set(subject, timeline.nowMs);
          occurrences++;
        }
        for (const { firing, resolved } of timeline.pass(ms, problems)) {
          expect(resolved.filter(({ subject }) => present.includes(subject))).toEqual([]);
          expect(firing.filter(({ subject }) => !present.includes(subject))).toEqual([]);
        }
        for (const { subject, relearnMs } of problems) {
          // Leaders that die every few seconds confirm nothing, and a problem that takes time to find needs
          // one longer term.
          if (delivery === 'leader dies') since.set(subject, timeline.nowMs);
          const visibleMs = relearnMs === 0 ? timeline.nowMs - (since.get(subject) ?? 0) : ms - relearnMs;
          if (delivery !== 'leader dies' && visibleMs > AFTER_MS + 2 * STEP_MS)
            lasted.set(subject, timeline.nowMs);
        }
      }

      for (const one of PROBLEMS) {
        const isIt = ({ subject }: { subject: string }): boolean => subject === one.subject;
        const final = timeline.received.findLast(
          ({ firing, resolved }) => firing.some(isIt) || resolved.some(isIt),
        );
        // The receiver ends with the truth, and has heard of a problem that lasted and ended while it was
        // unreachable.
        expect(final?.firing.some(isIt) ?? false).toBe(last.includes(one));
        expect(final?.atMs ?? 0).toBeGreaterThanOrEqual(
          last.includes(one) ? 0 : (lasted.get(one.subject) ?? 0),
        );
      }
      // Each further message is the repeat of one whose response or leader was lost.
      const recorded = timeline.received.filter(({ isRecorded }) => isRecorded);
      expect(recorded.length).toBeLessThanOrEqual(2 * occurrences);
      expect(
        recorded.filter(({ atMs }, i) => i >= limits.alertBurst + (atMs - beganMs) / limits.alertIntervalMs),
      ).toEqual([]);
    },
  );
  await fc.assert(property, { numRuns: 100, seed: 1 });
});
