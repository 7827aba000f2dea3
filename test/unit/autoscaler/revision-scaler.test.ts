/** What one revision's scale does, knob by knob. Times are seconds; one request at once is one sandbox. */
import { describe, expect, test } from 'vitest';
import { RevisionScaler } from '../../../src/core/autoscaler/revision-scaler.ts';
import { prng } from '../../../src/lib/prng.ts';
import { Scaled, specWith } from './fixtures.ts';

/** The load from one second to another, decided every second. */
function over(scaled: Scaled, from: number, to: number, load: number): number {
  scaled.load(from, load);
  let desired = 0;
  for (let second = from; second < to; second++) desired = scaled.at(second);
  return desired;
}

describe('a load', () => {
  test('of one request starts a sandbox in the same instant', () => {
    const scaled = new Scaled();
    expect(scaled.at(100)).toBe(0);
    scaled.load(100, 1);
    expect(scaled.at(100)).toBe(1);
    expect(scaled.panics).toBe(false);
  });

  test('that comes to nothing at all starts as many as there are requests, and panics', () => {
    const scaled = new Scaled();
    scaled.load(100, 50);
    expect(scaled.at(100)).toBe(50);
    expect(scaled.panics).toBe(true);
  });

  test('is weighted by time, not by how often it is reported', () => {
    const scaled = new Scaled({ burstCapacity: 0, panicWindowPct: 100 });
    over(scaled, 0, 120, 10);
    scaled.load(119.1, 0);
    for (let report = 0; report < 50; report++) scaled.load(119.1 + report / 1_000, 10);
    expect(scaled.at(120)).toBe(10);
  });

  test('that is steady keeps what it needs', () => {
    const scaled = new Scaled();
    expect(over(scaled, 0, 300, 7)).toBe(7);
  });
});

describe('target and targetUtilizationPct', () => {
  test('a sandbox is given its share of the target', () => {
    const scaled = new Scaled({ target: 100, targetUtilizationPct: 70 });
    expect(over(scaled, 0, 120, 141)).toBe(3);
  });

  test('a limit below the target is what a sandbox may have', () => {
    const scaled = new Scaled({ target: 100, targetUtilizationPct: 50, concurrency: 10 });
    expect(over(scaled, 0, 120, 20)).toBe(4);
  });

  test('a limit of one request is aimed at in full: no second sandbox for one request', () => {
    const scaled = new Scaled({ target: 100, targetUtilizationPct: 70, concurrency: 1 });
    expect(over(scaled, 0, 120, 3)).toBe(3);
  });
});

describe('panic (AS1)', () => {
  test('begins at the threshold, and not below', () => {
    const scaled = new Scaled({ panicThresholdPct: 200 });
    over(scaled, 0, 120, 10);
    scaled.load(120, 19);
    scaled.at(120);
    expect(scaled.panics).toBe(false);
    scaled.ready = 10;
    scaled.load(121, 20);
    expect(scaled.at(121)).toBe(20);
    expect(scaled.panics).toBe(true);
  });

  test('never lowers the scale, and lasts a whole stable window from when the threshold was last met', () => {
    const scaled = new Scaled();
    over(scaled, 0, 120, 10);
    scaled.load(120, 40);
    expect(scaled.at(120)).toBe(40);
    scaled.load(121, 1);
    for (let second = 121; second <= 180; second++) expect(scaled.at(second)).toBe(40);
    expect(scaled.panics).toBe(true);
    expect(scaled.at(181)).toBeLessThan(40);
    expect(scaled.panics).toBe(false);
  });

  test('keeps what a new leader heard of only after it had begun, also when it has watched for long enough (AS2)', () => {
    const scaled = new Scaled({}, 100);
    scaled.load(100.5, 6);
    scaled.ready = 2;
    expect(scaled.decide(100.5)).toBe(6);
    scaled.ready = 10;
    expect(scaled.decide(101)).toBe(10);
    expect(scaled.decide(160.25)).toBe(10);
    expect(scaled.panics).toBe(true);
    expect(scaled.decide(160.75)).toBe(6);
    expect(scaled.panics).toBe(false);
  });

  test('replaces what breaks meanwhile', () => {
    const scaled = new Scaled();
    scaled.load(100, 10);
    scaled.at(100);
    scaled.ready = 6;
    expect(scaled.at(110)).toBe(10);
  });

  test('does not end what is starting when it begins', () => {
    const scaled = new Scaled();
    scaled.ready = 1;
    scaled.starting = 9;
    scaled.load(100, 2);
    expect(scaled.decide(100)).toBe(10);
  });

  test('is left without undoing itself: a limit on growth takes back nothing that is on its way', () => {
    const scaled = new Scaled({ maxScaleUpRate: 1.1 }, -100);
    scaled.ready = 10;
    scaled.load(0, 20);
    expect([0, 2, 4].map((second) => scaled.at(second))).toEqual([11, 13, 15]);
    expect(over(scaled, 5, 20, 15)).toBe(18);
    // A worker is lost, and what was on it is on its way again: the rate alone would allow 14.
    scaled.ready = 12;
    scaled.starting = 6;
    for (let second = 20; second <= 60; second++) expect(scaled.decide(second)).toBe(18);
    expect(scaled.panics).toBe(true);
    expect(scaled.decide(61)).toBe(16);
    expect(scaled.panics).toBe(false);
  });
});

describe('a concurrency limit', () => {
  /** Ten sandboxes, each with one request since long ago. */
  function full(): Scaled {
    const scaled = new Scaled({ concurrency: 1, burstCapacity: 0 });
    over(scaled, 0, 120, 10);
    return scaled;
  }

  test('a request that finds every sandbox full starts another at once, however many there are', () => {
    const scaled = full();
    scaled.load(120, 11);
    expect(scaled.at(120)).toBe(11);
    expect(scaled.reason).toBe(
      'panic mode: concurrency 11, target 1 per sandbox: 11 sandboxes; no scale-down for another 60 s',
    );
  });

  test('a request for which a sandbox is starting starts no other', () => {
    const scaled = full();
    scaled.starting = 1;
    scaled.load(120, 11);
    expect(scaled.decide(120)).toBe(11);
    expect(scaled.panics).toBe(false);
  });

  test('growth is still bounded by its rate, and by the maximum', () => {
    for (const knobs of [{ maxScaleUpRate: 1.5 }, { max: 3 }]) {
      const scaled = new Scaled({ concurrency: 1, ...knobs });
      over(scaled, 0, 120, 2);
      scaled.load(120, 9);
      expect(scaled.at(120)).toBe(3);
    }
  });

  test('a load that varies around its average shrinks the scale at most once in a stable window', () => {
    const scaled = new Scaled({ concurrency: 1 });
    const random = prng('around five');
    let [load, scale, falls] = [5, 0, 0];
    for (let second = 0; second < 1_200; second += 0.25) {
      // One comes or ends: five at once on average.
      if (random.float() < 0.5) load += random.float() * (load + 5) < 5 ? 1 : -1;
      scaled.load(second, load);
      const desired = scaled.at(second);
      if (desired < scale) falls++;
      scale = desired;
    }
    expect(falls).toBeLessThanOrEqual(20);
  });
});

describe('a scaler that has just begun to watch (AS2)', () => {
  test('keeps what there is for a whole stable window', () => {
    const scaled = new Scaled({}, 100);
    scaled.ready = 7;
    for (let second = 100; second <= 160; second++) expect(scaled.at(second)).toBe(7);
    expect(scaled.at(161)).toBeLessThan(7);
  });

  test('scales up as ever', () => {
    const scaled = new Scaled({}, 100);
    scaled.ready = 7;
    scaled.load(101, 30);
    expect(scaled.at(101)).toBe(30);
  });

  test('does not hold what is above the maximum', () => {
    const scaled = new Scaled({ max: 5 }, 100);
    scaled.ready = 7;
    expect(scaled.at(101)).toBe(5);
  });
});

describe('zero (AS3)', () => {
  test('comes after an idle stable window and the grace', () => {
    const scaled = new Scaled({ scaleToZeroGraceMs: 30_000 });
    over(scaled, 0, 120, 1);
    scaled.load(120, 0);
    for (let second = 120; second < 210; second++) expect(scaled.at(second)).toBe(1);
    expect(scaled.at(210)).toBe(0);
  });

  test('is not reached while anything runs, however little', () => {
    const scaled = new Scaled({ target: 1_000 });
    over(scaled, 0, 120, 1);
    expect(over(scaled, 120, 1_000, 1)).toBe(1);
  });

  test('is left at once', () => {
    const scaled = new Scaled();
    over(scaled, 0, 120, 1);
    scaled.load(120, 0);
    for (let second = 120; second < 300; second++) scaled.at(second);
    expect(scaled.settled).toBe(true);
    scaled.load(10_000, 1);
    expect(scaled.at(10_000)).toBe(1);
  });

  test('waits at the activation scale, not below it', () => {
    const scaled = new Scaled({ activation: 3 });
    scaled.load(100, 1);
    expect(scaled.at(100)).toBe(3);
    scaled.load(101, 0);
    for (let second = 101; second < 191; second++) expect(scaled.at(second)).toBe(3);
    expect(scaled.at(191)).toBe(0);
  });
});

describe('rates', () => {
  test('growth is bounded by what was ready when the cycle began', () => {
    const scaled = new Scaled({ maxScaleUpRate: 2 });
    scaled.ready = 3;
    scaled.load(100, 100);
    expect(scaled.at(100)).toBe(6);
    expect(scaled.at(101)).toBe(6);
    expect(scaled.at(102)).toBe(12);
  });

  test('a rate that is hardly one still lets it grow by one', () => {
    const scaled = new Scaled({ maxScaleUpRate: 1.1 });
    scaled.ready = 2;
    scaled.load(100, 100);
    expect(scaled.at(100)).toBe(3);
  });

  test('shrinking is halved once in a cycle, however often is decided', () => {
    const scaled = new Scaled({ maxScaleDownRate: 2 });
    scaled.load(100, 40);
    scaled.at(100);
    over(scaled, 101, 161, 0);
    const scales = Array.from({ length: 24 }, (_, quarter) => scaled.at(162 + quarter / 4));
    expect(scales).toEqual([20, 10, 5].flatMap((scale) => Array.from({ length: 8 }, () => scale)));
  });
});

describe('scaleDownDelayMs', () => {
  test('a lower scale must have been wanted for as long', () => {
    const scaled = new Scaled({ scaleDownDelayMs: 300_000, stableWindowMs: 10_000, maxScaleDownRate: 100 });
    over(scaled, 0, 100, 4);
    expect(over(scaled, 100, 130, 3)).toBe(4);
    expect(over(scaled, 130, 408, 1)).toBe(4);
    expect(over(scaled, 408, 420, 1)).toBe(3);
    expect(over(scaled, 420, 445, 1)).toBe(1);
  });

  test('a higher one begins it anew', () => {
    const scaled = new Scaled({ scaleDownDelayMs: 60_000, stableWindowMs: 10_000 });
    over(scaled, 0, 100, 4);
    over(scaled, 100, 150, 1);
    over(scaled, 150, 170, 4);
    expect(over(scaled, 170, 225, 1)).toBe(4);
  });

  test('zero is delayed too', () => {
    const scaled = new Scaled({ scaleDownDelayMs: 300_000, stableWindowMs: 10_000, scaleToZeroGraceMs: 0 });
    over(scaled, 0, 100, 1);
    expect(over(scaled, 100, 400, 0)).toBe(1);
    expect(over(scaled, 400, 420, 0)).toBe(0);
  });
});

describe('min, max and activation', () => {
  test('bound what the load asks for', () => {
    const scaled = new Scaled({ min: 2, max: 5 });
    expect(scaled.at(100)).toBe(2);
    scaled.load(101, 30);
    expect(scaled.at(101)).toBe(5);
  });

  test('the smallest scale that is not zero is the activation scale, for as long as there is load', () => {
    const scaled = new Scaled({ activation: 4 });
    expect(over(scaled, 0, 300, 1)).toBe(4);
    expect(over(scaled, 300, 400, 6)).toBe(6);
  });
});

describe('burstCapacity', () => {
  /** Ten sandboxes of ten requests each, half used, and then ninety more requests. */
  function burst(burstCapacity: number): number {
    const scaled = new Scaled({ burstCapacity, target: 10, panicThresholdPct: 110 });
    over(scaled, 0, 120, 50);
    scaled.ready = 10;
    scaled.load(120, 140);
    return scaled.at(120);
  }

  test('while there is room for it, the burst is averaged over the panic window', () => {
    expect(burst(0)).toBeLessThan(14);
    expect(burst(30)).toBeLessThan(14);
  });

  test('where there is room for less, what is there now counts at once', () => {
    expect(burst(60)).toBe(14);
    expect(burst(-1)).toBe(14);
  });

  test('at zero what is there now always counts at once', () => {
    const scaled = new Scaled({ burstCapacity: 0 });
    scaled.load(0, 0);
    scaled.load(30, 50);
    expect(scaled.at(30)).toBe(50);
  });
});

describe('another minimum than the specification’s', () => {
  test('holds for as long as it is given, and is left as any scale is', () => {
    const scaled = new Scaled({ min: 3 });
    expect(scaled.at(100)).toBe(3);
    for (let second = 101; second < 130; second++) expect(scaled.at(second, 0)).toBe(1);
    expect(scaled.at(131, 0)).toBe(0);
    expect(scaled.at(132, 2)).toBe(2);
    expect(scaled.at(133)).toBe(3);
  });

  test('is where it settles (AS4)', () => {
    const scaled = new Scaled({ min: 3 });
    for (let second = 0; second < 200; second++) scaled.at(second, 0);
    expect([scaled.desired, scaled.settled]).toEqual([0, true]);
    scaled.at(200);
    expect(scaled.settled, 'three are missing').toBe(false);
    scaled.at(201);
    expect(scaled.settled).toBe(true);
  });

  test('is not above the maximum', () => {
    expect(new Scaled({ max: 2 }).at(100, 4)).toBe(2);
  });
});

describe('with nothing to wait for (AS4)', () => {
  test('it says that it is settled, and not before', () => {
    const scaled = new Scaled();
    scaled.load(100, 1);
    scaled.at(100);
    scaled.load(101, 0);
    for (let second = 101; second < 191; second++) {
      scaled.at(second);
      expect(scaled.settled).toBe(false);
    }
    scaled.at(191);
    scaled.at(192);
    expect(scaled.settled).toBe(true);
  });

  test('at its minimum too', () => {
    const scaled = new Scaled({ min: 2 });
    scaled.at(0);
    scaled.at(61);
    expect(scaled.settled).toBe(true);
  });

  test('not while sandboxes are missing', () => {
    const scaled = new Scaled({ min: 2 });
    scaled.decide(61);
    expect(scaled.settled).toBe(false);
  });
});

test('the same history gives the same decisions', () => {
  const run = (): unknown[] => {
    const scaler = new RevisionScaler(specWith({ scaleDownDelayMs: 5_000 }), 0);
    return [3, 9, 0, 40, 1, 0, 0].map((load, n) => {
      scaler.observe(n * 7_000, load);
      return scaler.decide(n * 7_000 + 300, { ready: n, starting: 1 });
    });
  };
  expect(run()).toEqual(run());
});
