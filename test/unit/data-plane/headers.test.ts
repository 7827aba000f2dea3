/** The request headers that a function receives. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Plane } from './plane-fixture.ts';

let plane: Plane;
beforeEach(async () => {
  plane = await Plane.open();
  plane.start(7);
  await plane.quiet();
});
afterEach(() => plane.stop());

const told = (wanted: string): string | undefined =>
  plane.sandboxes.headers.find(([name]) => name === wanted)?.[1];

it('a function is told the authority that was called, with its port', async () => {
  plane.call([['host', 'ant.example:8080']]);
  await plane.quiet();
  expect([told('host'), told('x-forwarded-host')]).toEqual(['ant.example:8080', 'ant.example:8080']);
});

it('a function is told its own name by a caller that names no host', async () => {
  plane.call([['host', '']]);
  await plane.quiet();
  expect(told('host')).toBe('ant');
});

it('a preference for an asynchronous response is left to the function', async () => {
  plane.call([['prefer', 'wait=1, respond-async']]);
  await plane.quiet();
  expect([told('prefer'), plane.answers]).toEqual(['wait=1, respond-async', []]);
});
