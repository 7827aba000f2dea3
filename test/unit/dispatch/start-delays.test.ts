/** When cold starts are refused because the cluster gets more of them than it can do. */
import { beforeEach, expect, it } from 'vitest';
import { StartDelays } from '../../../src/core/dispatch/start-delays.ts';

let delays: StartDelays;
beforeEach(() => {
  delays = new StartDelays();
});

const startIn = (waitMs: number, atMs: number, ownMs = 0): void => {
  const stages = { queue: 0, placement: 0, travel: 0, dispatch: 0 };
  delays.started({ ...stages, command: waitMs * 1_000, start: ownMs * 1_000 }, atMs);
};
/** One start each 50 ms. */
const startsIn = (waitMs: number, fromMs: number, untilMs: number): void => {
  for (let atMs = fromMs; atMs <= untilMs; atMs += 50) startIn(waitMs, atMs);
};

it('starts that are all late for half a second are an overload', () => {
  startsIn(600, 0, 450);
  expect(delays.isOverloaded(450)).toBe(false);
  startIn(600, 500);
  expect(delays.isOverloaded(500)).toBe(true);
});

it('one start in time ends it, and the next late ones count soon', () => {
  startsIn(600, 0, 500);
  expect(delays.isOverloaded(500)).toBe(true);
  startIn(499, 550);
  expect(delays.isOverloaded(550)).toBe(false);
  startsIn(600, 600, 700);
  expect(delays.isOverloaded(700)).toBe(true);
});

it('functions that take long to start are none', () => {
  for (let atMs = 0; atMs <= 2_000; atMs += 50) startIn(20, atMs, 30_000);
  expect(delays.isOverloaded(2_000)).toBe(false);
});

it('two late starts a second, as over a slow link, are none', () => {
  for (let atMs = 0; atMs <= 10_000; atMs += 500) {
    startIn(800, atMs);
    expect(delays.isOverloaded(atMs)).toBe(false);
  }
});

it('starts that waited for a new leader are none, however long nobody calls after them', () => {
  startsIn(900, 0, 100);
  for (let atMs = 100; atMs <= 2_000; atMs += 50) expect(delays.isOverloaded(atMs)).toBe(false);
});

it('without starts for a second the next request is tried', () => {
  startsIn(600, 0, 500);
  expect(delays.isOverloaded(1_500)).toBe(true);
  expect(delays.isOverloaded(1_501)).toBe(false);
});

it('late starts in the first seconds of a term are none, unless they go on', () => {
  delays.onLeader(0);
  startsIn(600, 0, 4_950);
  expect(delays.isOverloaded(4_950)).toBe(false);
  startIn(600, 5_000);
  expect(delays.isOverloaded(5_000)).toBe(true);
});

it('an election during an overload does not end it', () => {
  startsIn(600, 0, 500);
  expect(delays.isOverloaded(500)).toBe(true);
  delays.onLeader(500);
  startsIn(600, 550, 1_000);
  expect(delays.isOverloaded(1_000)).toBe(true);
});

it('a few cold requests are admitted while a burst is worked off, and a flood of them is not', () => {
  for (let n = 0; n < 100; n++) delays.admits(0);
  startsIn(600, 600, 1_500);
  const flood = Array.from({ length: 100 }, () => delays.admits(1_500));
  expect([flood.indexOf(false), flood.lastIndexOf(true)]).toEqual([30, 29]);
});
