import { expect, it } from 'vitest';
import { Visitors, type Visitor } from '../../../src/core/dispatch/visitors.ts';
import { revisionOf } from '../../../src/core/model/functions/address.ts';
import type { RoutedFunction } from '../../../src/core/model/function.ts';
import { revisionId } from '../../../src/lib/ids.ts';
import { prng } from '../../../src/lib/prng.ts';
import { routed } from './fixtures.ts';

const CROWD: Visitor[] = Array.from({ length: 100 }, (_, id) => ({ revision: 1, position: id, id }));

function split(percent: number, canary = 8): RoutedFunction {
  const routes = [
    [7, 100 - percent],
    [canary, percent],
  ] as const;
  return routed({ revisions: [7, 8, 9], routes: routes.toSorted((a, b) => b[1] - a[1]) });
}

function onCanary(fn: RoutedFunction, visitors = new Visitors(prng(1)), nowMs = 0): Visitor[] {
  return CROWD.filter((one) => visitors.place(fn, one, nowMs).revision !== 1);
}

it('a growing share gains visitors, and loses none (VI2)', () => {
  const [few, many] = [onCanary(split(10)), onCanary(split(70))];
  expect([few.length, many.length]).toEqual([10, 70]);
  expect(many).toEqual(expect.arrayContaining(few));
});

it('the next canary begins with other visitors', () => {
  expect(new Set([...onCanary(split(10)), ...onCanary(split(10, 9))]).size).toBe(20);
});

it('visitors are drawn again only while a step is overdue (VI3)', () => {
  const visitors = new Visitors(prng(1));
  const [byHand, step] = [split(10), { canaryStepMs: 60_000, ...split(10) }];
  const first = onCanary(byHand, visitors);
  expect(onCanary(step, visitors)).toEqual(first);
  expect(onCanary(step, visitors, 61_000)).toEqual(first);
  expect(onCanary(step, visitors, 63_000)).not.toEqual(first);
  expect(onCanary(byHand, visitors, 63_000)).toEqual(first);
  expect(onCanary({ canaryStepMs: 60_000, ...split(50) }, visitors, 63_000)).toEqual(onCanary(split(50)));
});

it('the baseline is the revision that served pages before the split, or else the oldest (VI4)', () => {
  const visitors = new Visitors(prng(1));
  const before = routed({ revisions: [7, 8, 9], routes: [[8, 100]] });
  expect(visitors.baselineOf(split(70))).toBe(1);
  visitors.notePage(before, revisionOf(before, revisionId(8)));
  visitors.notePage(split(70), revisionOf(before, revisionId(7)));
  expect([visitors.baselineOf(split(70)), visitors.baselineOf(split(70, 9))]).toEqual([2, 1]);
});
