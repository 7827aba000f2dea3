/**
 * The ticks of a schedule: its timetable, and the decisions over outages, overlaps and changes of the clock.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { tickText, timetableOf } from '../../../src/api/resources/function-keys/timetable.ts';
import type { Schedule } from '../../../src/core/model/functions/trigger.ts';
import { decidedUntil, isInterval, nextStep, type Cursor } from '../../../src/core/triggers/ticks.ts';

const SECOND = 1_000;
const HOUR = 3_600_000;
const at = Date.parse;

/** One schedule under leaders that store every step. */
class Run {
  readonly enqueued: number[] = [];
  readonly skipped: number[] = [];
  cursor: Cursor;
  leadingSinceMs = 0;
  keepsInterval = false;
  /** How long each call stays open. */
  callMs = 0;
  #enqueuedMs = 0;
  readonly #schedule: Schedule;

  constructor(schedule: Schedule, fromMs: number) {
    this.#schedule = schedule;
    this.cursor = { atMs: fromMs };
  }

  /** Takes all steps that are due while the clock shows this time. @returns the time of the next */
  stepAt(nowMs: number): number {
    const timetable = timetableOf(this.#schedule);
    for (;;) {
      const isOpen = this.callMs > 0 && nowMs < this.#enqueuedMs + this.callMs;
      const now = {
        nowMs,
        keepsInterval: this.keepsInterval,
        leadingSinceMs: this.leadingSinceMs,
        openSinceMs: isOpen ? this.#enqueuedMs : undefined,
      };
      const step = nextStep(this.cursor, this.#schedule, timetable, now);
      if (step.kind === 'wait') return step.untilMs;
      if (step.kind === 'move') {
        this.cursor = step.cursor;
        if (step.skippedMs !== undefined) this.skipped.push(step.skippedMs);
      } else {
        this.enqueued.push(step.tickMs);
        this.#enqueuedMs = nowMs;
        this.cursor = { ...this.cursor, chosen: { tickMs: step.tickMs, call: 'id' } };
      }
    }
  }

  /** A leader is up from one time to the other. */
  through(fromMs: number, toMs: number): this {
    for (let nowMs = fromMs; nowMs <= toMs;) nowMs = this.stepAt(nowMs);
    return this;
  }

  get seconds(): number[] {
    return this.enqueued.map((ms) => ms / SECOND);
  }
}

function ticksOf(schedule: Schedule, from: string, to: string): string[] {
  return new Run(schedule, at(from)).through(at(from), at(to)).enqueued.map((ms) => tickText(schedule, ms));
}

describe('daylight saving in Berlin', () => {
  const berlin = (cron: string): Schedule => ({ cron, timeZone: 'Europe/Berlin' });

  it('runs a time that does not exist in spring once, at the end of the gap', () => {
    expect(ticksOf(berlin('30 2 * * *'), '2027-03-27T00:00Z', '2027-03-29T12:00Z')).toEqual([
      '2027-03-27T02:30:00+01:00',
      '2027-03-28T03:00:00+02:00',
      '2027-03-29T02:30:00+02:00',
    ]);
  });

  it('runs a time that occurs twice in autumn once, also in a list of hours', () => {
    expect(ticksOf(berlin('30 2,14 * * *'), '2026-10-24T20:00Z', '2026-10-26T06:00Z')).toEqual([
      '2026-10-25T02:30:00+02:00',
      '2026-10-25T14:30:00+01:00',
      '2026-10-26T02:30:00+01:00',
    ]);
  });

  it('does not repeat that time under a leader that is elected in the repeated hour', () => {
    const run = new Run(berlin('30 2 * * *'), at('2026-10-24T20:00Z'));
    for (const time of ['00:30', '01:10', '01:30', '01:45']) run.stepAt(at(`2026-10-25T${time}Z`));
    expect(run.enqueued).toEqual([at('2026-10-25T00:30Z')]);
  });

  it('runs a tick that was missed in the repeated hour once', () => {
    const run = new Run(berlin('30 2 * * *'), at('2026-10-23T20:00Z'));
    for (const time of ['01:10', '01:30', '01:45']) run.stepAt(at(`2026-10-25T${time}Z`));
    expect(run.enqueued).toEqual([at('2026-10-25T00:30Z')]);
  });

  it('keeps an hourly schedule an hour apart over both changes', () => {
    const hours = (from: string, to: string): string[] =>
      ticksOf(berlin('0 * * * *'), from, to).map((tick) => tick.slice(11));
    expect(hours('2027-03-27T23:30Z', '2027-03-28T01:30Z')).toEqual(['01:00:00+01:00', '03:00:00+02:00']);
    expect(hours('2026-10-24T23:30Z', '2026-10-25T01:30Z')).toEqual(['02:00:00+02:00', '02:00:00+01:00']);
  });
});

it('uses UTC without a time zone, and prints other offsets', () => {
  const day = ['2027-01-01T00:00Z', '2027-01-02T00:00Z'] as const;
  expect(ticksOf({ cron: '0 3 * * *' }, ...day)).toEqual(['2027-01-01T03:00:00Z']);
  expect(ticksOf({ cron: '0 3 * * *', timeZone: 'America/St_Johns' }, ...day)).toEqual([
    '2027-01-01T03:00:00-03:30',
  ]);
});

it('aligns an interval with the Unix epoch, whenever it was deployed', () => {
  expect(new Run({ every: '30s' }, 41_500).through(41_500, 120_000).seconds).toEqual([60, 90, 120]);
});

describe('after a time without a leader', () => {
  const after = (policy: Pick<Schedule, 'missed'>, resumeMs: number): number[] =>
    new Run({ every: '10s', ...policy }, 0).through(0, 10_000).through(resumeMs, 60_000).seconds;

  it('runs only the latest missed tick by default', () =>
    expect(after({}, 45_000)).toEqual([10, 40, 50, 60]));

  it('runs none with missed: none', () => expect(after({ missed: 'none' }, 45_000)).toEqual([10, 50, 60]));

  it('runs all with missed: all, although they overlap', () => {
    const run = new Run({ every: '10s', missed: 'all' }, 0);
    run.callMs = SECOND;
    expect(run.through(45_000, 60_000).seconds).toEqual([10, 20, 30, 40, 50, 60]);
  });

  it('goes back at most a day', () => {
    const run = new Run({ every: '1h', missed: 'all' }, 0);
    run.stepAt(100.5 * HOUR);
    expect(run.enqueued).toEqual(Array.from({ length: 24 }, (_, i) => (77 + i) * HOUR));
  });

  it('loses no tick to a failover, although the late calls take time', () => {
    const run = new Run({ every: '1s' }, 0);
    run.callMs = 450;
    run.through(0, 2_000).leadingSinceMs = 5_900;
    expect(run.through(5_900, 9_000).seconds).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
  });

  it('first enqueues the tick that the previous leader had chosen', () => {
    const run = new Run({ every: '10s' }, 0);
    run.cursor = { atMs: 10_000, chosen: { tickMs: 10_000 } };
    expect(run.through(45_000, 45_000).seconds).toEqual([10, 40]);
  });
});

describe('a call that takes longer than the interval', () => {
  const slow = (policy: Pick<Schedule, 'overlap'>): Run => {
    const run = new Run({ every: '10s', ...policy }, 0);
    run.callMs = 25_000;
    return run.through(0, 70_000);
  };

  it('causes the ticks during it to be skipped', () => {
    expect(slow({})).toMatchObject({ seconds: [10, 40, 70], skipped: [20_000, 30_000, 50_000, 60_000] });
  });

  it('skips none with overlap: allow', () => {
    expect(slow({ overlap: 'allow' }).seconds).toEqual([10, 20, 30, 40, 50, 60, 70]);
  });
});

describe('a change of the clock', () => {
  it('repeats no tick when it is set back', () => {
    const run = new Run({ every: '10s' }, 0).through(0, 40_000).through(5_000, 60_000);
    expect(run.seconds).toEqual([10, 20, 30, 40, 50, 60]);
  });

  it('does not repeat a nightly job when it is set back by days', () => {
    const run = new Run({ cron: '0 3 * * *' }, 0).through(0, 72 * HOUR).through(0, 96 * HOUR);
    expect(run.enqueued).toEqual([3, 27, 51, 75].map((hours) => hours * HOUR));
  });

  it('continues when it returns from a jump ahead, and later omits the ticks that ran during the jump', () => {
    const run = new Run({ every: '1h' }, 0)
      .through(0, 2 * HOUR)
      .through(6.5 * HOUR, 7 * HOUR)
      .through(2.5 * HOUR, 9 * HOUR);
    expect(run.enqueued.map((ms) => ms / HOUR)).toEqual([1, 2, 6, 7, 3, 4, 5, 8, 9]);
  });

  it('continues within a period after each correction, whatever outages and jumps came before', () => {
    const run = new Run({ every: '2s' }, 0);
    for (let round = 1; round <= 40; round++) {
      const nowMs = round * 3 * HOUR;
      const aheadMs = nowMs + (round % 2 === 0 ? 2 * HOUR : 9_000 * HOUR);
      run
        .through(nowMs, nowMs + 4_000)
        .through(aheadMs, aheadMs + 4_000)
        .through(aheadMs + 20_000, aheadMs + 24_000);
      expect(run.through(nowMs + 30_000, nowMs + 32_000).enqueued.at(-1)).toBe(nowMs + 32_000);
    }
  });

  it('tells when it reaches the ticks that ran during a jump', () => {
    const run = new Run({ every: '1h' }, 0).through(6 * HOUR, 8 * HOUR);
    const until = (hours: number): number | undefined =>
      decidedUntil(
        run.through(hours * HOUR, hours * HOUR).cursor,
        timetableOf({ every: '1h' }),
        hours * HOUR,
      );
    expect([4, 5, 9].map(until)).toEqual([undefined, 8 * HOUR, undefined]);
  });

  it('lets an interval continue within a period after any steps', async () => {
    const minutes = fc.array(fc.integer({ min: 0, max: 300 }), { maxLength: 30 });
    const policies = fc.constantFrom<Pick<Schedule, 'missed'>>({}, { missed: 'all' }, { missed: 'none' });
    await fc.assert(
      fc.property(minutes, policies, (steps, policy) => {
        const run = new Run({ every: '1m', ...policy }, 0);
        run.keepsInterval = true;
        for (const minute of steps) {
          const { length } = run.enqueued;
          run.through((minute + 0.5) * 60_000, (minute + 3) * 60_000);
          expect(run.seconds.slice(length).slice(-3)).toEqual([1, 2, 3].map((i) => (minute + i) * 60));
        }
      }),
      { seed: 1 },
    );
  });

  it('repeats no tick of an interval after a small step, or as a missed one', () => {
    const run = new Run({ every: '1h', missed: 'all' }, 0);
    run.keepsInterval = true;
    run.through(0, 4 * HOUR).through(4 * HOUR - 20_000, 4 * HOUR);
    run.through(0.5 * HOUR, HOUR).through(4.5 * HOUR, 5 * HOUR);
    expect(run.enqueued.map((ms) => ms / HOUR)).toEqual([1, 2, 3, 4, 1, 5]);
  });

  it('takes only schedules without fixed times for intervals', () => {
    const intervals = ['0 * * * *', '0 0-23/2 * * *', '*/5 0 3 * * *', '@hourly'];
    const fixed = ['30 2,14 * * *', '0 0 3 */2 * *', '@daily'];
    expect([...intervals, ...fixed].filter((cron) => isInterval({ cron }))).toEqual(intervals);
  });

  it('returns into the gap of an earlier release’s cursor', () => {
    const run = new Run({ every: '1h' }, 0);
    run.cursor = { atMs: 4 * HOUR, gap: [HOUR, 3.5 * HOUR] };
    expect(run.through(1.5 * HOUR, 5 * HOUR).enqueued.map((ms) => ms / HOUR)).toEqual([2, 3, 5]);
  });

  it('never gives a tick two calls, or a call before its time', async () => {
    const policy = fc.constantFrom<Pick<Schedule, 'missed'>>({}, { missed: 'all' }, { missed: 'none' });
    const stints = fc.array(fc.tuple(fc.nat(60 * HOUR), fc.nat(3 * HOUR)), { maxLength: 30 });
    await fc.assert(
      fc.property(policy, stints, (missed, all) => {
        const run = new Run({ every: '20m', ...missed }, 0);
        for (const [fromMs, forMs] of all) {
          const before = run.enqueued.length;
          run.through(fromMs, fromMs + forMs);
          expect(Math.max(...run.enqueued.slice(before))).toBeLessThanOrEqual(fromMs + forMs);
        }
        expect(new Set(run.enqueued).size).toBe(run.enqueued.length);
      }),
      { seed: 1, numRuns: 300 },
    );
  });
});
