/** Callers that leave at any moment, by the end of a connection, by its reset or by that of a stream. */
import { expect, it } from 'vitest';
import { leave } from './leave.ts';

const CALLERS = 3_000;

it('leave no slot, no place in a queue and no connection', async () => {
  const { callers, answered, remains, afterwards } = await leave('callers', CALLERS);
  expect(remains).toEqual({ inFlight: 0, queued: 0, fromCallers: 0, toSandboxes: 0, atWork: 0 });
  expect(new Set(afterwards)).toEqual(new Set([200]));
  for (const count of Object.values(callers)) expect(count).toBeGreaterThan(CALLERS / 30);
  expect(answered['download']).toBe(callers['download']);
});
