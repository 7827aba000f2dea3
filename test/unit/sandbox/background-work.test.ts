/** The kill of a handler with `stopFirst` and `waitUntil` work. Times are seconds after the drain. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { followWork, type DrainedHandler } from '../../../src/sandbox/process/background-work.ts';
import { manualClock } from './fixtures.ts';

const NEVER = Infinity;
const STEP_MS = 250;
/** Those of a function without settings. */
const TERMS = { graceMs: 20_000, leastMs: 7_500, workMs: 60_000 };

interface Handler {
  readonly promises?: readonly (readonly [began: number, ends: number])[];
  readonly blockedFrom?: number;
  /** A later drain sets a time of 10 s. */
  readonly drainedAgain?: number;
}

/** @returns the times of its kill and of the order to abort its work */
async function play(handler: Handler, terms = TERMS): Promise<{ killed: number; overdue?: number }> {
  const { promises = [], blockedFrom = NEVER, drainedAgain = NEVER } = handler;
  const clock = manualClock();
  const drainedMs = clock.now();
  const now = (): number => (clock.now() - drainedMs) / 1_000;
  const times: { killed: number; overdue?: number } = { killed: terms.graceMs / 1_000 };
  const shim: DrainedHandler['shim'] = {
    send: () => void (times.overdue = now()),
    inspect: () => {
      if (now() >= blockedFrom) return new Promise(() => undefined);
      const [began] = promises.findLast(([from, to]) => from <= now() && now() < to) ?? [];
      const workAgeMs = began === undefined ? undefined : (now() - began) * 1_000;
      const hasWork = began !== undefined;
      return Promise.resolve({
        kind: 'activity',
        hasConnections: false,
        hasWork,
        workAgeMs,
        hasHookFailed: false,
      });
    },
  };
  const isOver = (): boolean => now() >= Math.min(times.killed, drainedAgain);
  void followWork(
    { shim, isOver, killAfter: (ms) => void (times.killed = now() + ms / 1_000) },
    terms,
    clock,
  );
  for (await nextTurn(); now() < times.killed; await nextTurn()) {
    clock.advance(STEP_MS);
    if (now() === drainedAgain) times.killed = now() + 10;
  }
  return times;
}

it.each<[string, Handler, Awaited<ReturnType<typeof play>>]>([
  ['without work, it has the time of a program', {}, { killed: 20 }],
  ['short work takes nothing from that time (BW1)', { promises: [[-1, 2]] }, { killed: 20 }],
  ['a quarter follows long work (BW1)', { promises: [[-5, 50]] }, { killed: 57.5 }],
  [
    'the timeout counts from the beginning (BW1)',
    { promises: [[-15, NEVER]] },
    { overdue: 45, killed: 52.5 },
  ],
  ['work past its timeout adds nothing (BW4)', { promises: [[-90, NEVER]] }, { overdue: 12.5, killed: 20 }],
  [
    'a hung promise takes no time from a later one (BW1)',
    {
      promises: [
        [-90, NEVER],
        [-1, 40],
      ],
    },
    { overdue: 40, killed: 40 + 7.5 },
  ],
  ['work may begin after the drain (BW1)', { promises: [[5, 45]] }, { killed: 52.5 }],
  ['a blocked handler counts as a program (BW2)', { promises: [[-1, 50]], blockedFrom: 0 }, { killed: 20 }],
  [
    'reported work may block the event loop (BW2)',
    { promises: [[-1, 50]], blockedFrom: 5 },
    { killed: 66.5 },
  ],
  [
    'further promises end one timeout after the drain (BW3)',
    {
      promises: [
        [0, 50],
        [50, 100],
      ],
    },
    { overdue: 60, killed: 67.5 },
  ],
  ['a later drain, as of a stopping worker, wins', { promises: [[0, 50]], drainedAgain: 5 }, { killed: 15 }],
])('%s', async (_what, handler, expected) => {
  expect(await play(handler)).toEqual(expected);
});

it('in a rollback, work does not postpone the kill, and the listeners keep their quarter', async () => {
  expect(await play({ promises: [[-1, 50]] }, { ...TERMS, workMs: 0 })).toEqual({
    overdue: 12.5,
    killed: 20,
  });
});
