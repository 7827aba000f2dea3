/**
 * R8 binds a data plane only once a leader has confirmed its tables: before that it serves from its file, as
 * promised.
 */
import { expect, it } from 'vitest';
import { prng } from '../../../src/lib/prng.ts';
import { Clients } from '../../sim/clients.ts';
import type { SimDataPlane } from '../../sim/members.ts';
import { Scheduler } from '../../sim/scheduler.ts';
import type { World } from '../../sim/world.ts';

it.each([
  [false, []],
  [true, [expect.stringMatching(/^R8: fn-1: version 1 /)]],
])('a replaced version responds through a data plane (confirmed: %s)', async (isConfirmed, expected) => {
  const violations: string[] = [];
  const clients = new Clients({
    options: { functions: 1 },
    random: prng(1),
    scheduler: new Scheduler(),
    nowMs: 0,
    connectedMs: new WeakMap(),
    isWithinReach: () => true,
    violation: (text: string) => violations.push(text),
  } as unknown as World);
  const body = JSON.stringify({ name: 'fn-1', version: '1', sandbox: 's1' });
  const plane = {
    id: 'dp1',
    plane: { isConfirmed },
    process: { alive: true },
    front: {
      send: (_target: string, _headers: unknown, answer: (given: object) => void) =>
        answer({ status: 200, body }),
    },
  } as unknown as SimDataPlane;
  for (const fn of clients.functions) {
    fn.updates.begin({ kind: 'deploy', percent: 100 });
    fn.confirmed.set('dp1', fn.updates.begin({ kind: 'deploy', percent: 100 }));
    expect(await clients.call(fn, plane)).toBe(true);
  }
  expect(violations).toEqual(expected);
});
