/**
 * Node accepts one connection in a turn of its loop: while callers connect, requests wait, so that the turns
 * are short.
 */
import { setImmediate as turn } from 'node:timers/promises';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { Arrivals } from '../../../src/proxy/server/arrivals.ts';

let arrivals: Arrivals;
let read: string[];
beforeEach(() => {
  arrivals = new Arrivals();
  read = [];
});

it('without new connections requests are read at once', () => {
  expect(arrivals.areComing).toBe(false);
});

it('requests wait for the first turn without a new connection, and keep their order', async () => {
  // On a busy machine three turns take longer than requests may wait.
  const clock = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => clock.mockRestore());
  for (const name of ['first', 'second', 'third']) {
    arrivals.accepted();
    arrivals.postpone(() => read.push(name));
    await turn();
    expect([arrivals.areComing, read]).toEqual([true, []]);
  }
  await expect.poll(() => read).toEqual(['first', 'second', 'third']);
  expect(arrivals.areComing).toBe(false);
});

it('requests do not wait for ever when connections keep coming', async () => {
  arrivals.accepted();
  arrivals.postpone(() => read.push('first'));
  while (read.length === 0) {
    arrivals.accepted();
    await turn();
  }
  expect(read).toEqual(['first']);
});
