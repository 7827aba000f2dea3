/** Raft's timeouts are checked only after the socket was read. */
import { beforeEach, expect, it } from 'vitest';
import { TurnLoop } from '../../../src/control-plane/loop/turn-loop.ts';
import { tickAfterReading } from '../../../src/control-plane/raft/tick.ts';
import { limits } from '../../../src/lib/limits.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

const electionTimeoutMs = 500;
let clock: ManualClock;
let loop: TurnLoop;
let log: string[];

beforeEach(() => {
  clock = new ManualClock();
  log = [];
  const onError = (error: unknown): void => void log.push(String(error));
  loop = new TurnLoop(clock, { sliceMs: 5, maxBulk: 100, endOfTurn: () => undefined, onError });
  tickAfterReading({ electionTimeoutMs }, clock, loop, () => log.push('tick'));
});

it('reads the messages that arrived during long work before it checks a timeout', () => {
  clock.turn();
  clock.nowMs += 2 * electionTimeoutMs;
  loop.raft(() => log.push('message'));
  clock.settle();
  expect(log).toEqual(['message', 'tick']);
});

it('checks timeouts after all if every turn is long', () => {
  while (clock.turn()) clock.nowMs += electionTimeoutMs;
  expect(log).toEqual(['tick']);
  expect(clock.nowMs).toBeLessThanOrEqual((limits.stallTimeouts + 2) * electionTimeoutMs);
});
