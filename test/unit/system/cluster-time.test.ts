import { expect, it } from 'vitest';
import { ClusterTime } from '../../../src/core/clock/cluster-time.ts';

const DAY = 86_400_000;

/** Three processes. The true time is the monotonic one. */
class Clocks {
  nowMs = 100 * DAY;
  skews = [0, 0, 0];
  replicas = 3;
  readonly times: ClusterTime[] = this.skews.map((_, i) => this.started(i));

  started(i: number): ClusterTime {
    return new ClusterTime({ now: () => this.nowMs, wall: () => this.nowMs + (this.skews[i] ?? 0) }, `h${i}`);
  }

  /** Process 0 leads these followers for 10 s. */
  lead(...followers: readonly number[]): this {
    for (let beat = 0; beat < 100; beat++, this.nowMs += 100)
      for (const follower of followers) {
        this.#send(0, follower);
        this.#send(follower, 0);
      }
    return this;
  }

  #send(from: number, to: number): void {
    const reading = this.times[from]?.reading();
    if (reading !== undefined) this.times[to]?.onReplica(`r${from}`, reading, this.replicas);
  }

  get errors(): number[] {
    return this.times.map((time) => time.wall() - this.nowMs);
  }
}

it.each([
  [DAY, 0, 0],
  [-DAY, 0, 0],
  [0, DAY, 0],
  [0, -DAY, 0],
])('ignores one wrong clock (%i, %i, %i), at once and without the third replica', (...skews) => {
  const clocks = new Clocks().lead(1, 2);
  clocks.skews = skews;
  expect(clocks.errors).toEqual([0, 0, 0]);
  expect(clocks.lead(1, 2).errors).toEqual([0, 0, 0]);
  clocks.times[0] = clocks.started(0);
  expect(clocks.lead(1).errors).toEqual([0, 0, 0]);
});

it.each([DAY, -DAY])('follows two clocks that move by %i ms', (ms) => {
  const clocks = new Clocks().lead(1, 2);
  clocks.skews = [0, ms, ms];
  expect(clocks.lead(1, 2).errors).toEqual([ms, ms, ms]);
});

it('leaves a small difference alone', () => {
  const clocks = new Clocks();
  clocks.skews = [0, 3_000, -3_000];
  expect(clocks.lead(1, 2).errors).toEqual(clocks.skews);
});

it('ignores the old beacons that a paused process reads', () => {
  const clocks = new Clocks();
  const time = clocks.started(0);
  expect(time.isPending).toBe(true);
  time.onBeacon(clocks.nowMs);
  clocks.nowMs += 30_000;
  time.onBeacon(clocks.nowMs - 29_800);
  expect([time.isPending, time.wall()]).toEqual([false, clocks.nowMs]);
});

it('ignores them also after a pause that outlasts the agreed time', () => {
  const clocks = new Clocks();
  const time = clocks.started(0);
  time.onBeacon(clocks.nowMs);
  clocks.nowMs += DAY;
  time.onBeacon(clocks.nowMs - DAY + 200);
  expect(time.wall()).toBe(clocks.nowMs);
});

it('reads the first beacon after its machine was suspended', () => {
  const clocks = new Clocks();
  const time = clocks.started(0);
  time.onBeacon(clocks.nowMs);
  expect(time.needsBeacon).toBe(false);
  clocks.skews = [DAY];
  expect(time.needsBeacon).toBe(true);
  time.onBeacon(clocks.nowMs + DAY);
  expect([time.needsBeacon, time.wall()]).toEqual([false, clocks.nowMs + DAY]);
});

it('returns to its own clock soon after it wakes without a leader, unless that clock was wrong before', () => {
  const clocks = new Clocks();
  clocks.skews = [0, DAY, 0];
  for (const time of clocks.times) time.onBeacon(clocks.nowMs);
  clocks.skews = [DAY, DAY, 0];
  clocks.nowMs += 15_000;
  expect(clocks.errors).toEqual([DAY, 0, 0]);
});

it('gives a single replica no time to announce until two hosts agree', () => {
  const clocks = new Clocks();
  clocks.skews = [DAY];
  const time = clocks.started(0);
  time.onHost('h0', clocks.nowMs + DAY);
  time.onHost('h1', clocks.nowMs);
  time.onHost('h1', clocks.nowMs);
  expect(time.reading().agreedMs).toBeUndefined();
  time.onHost('h2', clocks.nowMs);
  expect([time.reading().agreedMs, time.wall()]).toEqual([clocks.nowMs, clocks.nowMs]);
});

/** The errors of a clock that drifts, in seconds. No step is large enough to look like one. */
const DRIFT = [2, 3, 5, 9, 16, 24, 32];

it.each([1, -1])('a single replica keeps its time while the only other host drifts away (%i)', (sign) => {
  const clocks = new Clocks();
  const time = clocks.started(0);
  for (const seconds of DRIFT) {
    time.onHost('h1', clocks.nowMs + sign * seconds * 1_000);
    expect(time.wall()).toBe(clocks.nowMs);
    clocks.nowMs += 5_000;
  }
  expect(time.reading().agreedMs).toBeUndefined();
});

it.each([1, -1])('of two replicas whose clocks drift apart, each keeps its own (%i)', (sign) => {
  const clocks = new Clocks();
  clocks.replicas = 2;
  for (const seconds of DRIFT) {
    clocks.skews = [0, sign * seconds * 1_000, 0];
    expect(clocks.lead(1).errors).toEqual(clocks.skews);
  }
});

it('reads one beacon a second also if they have no time', () => {
  const time = new Clocks().started(0);
  time.onBeacon(undefined);
  expect(time.needsBeacon).toBe(false);
});
