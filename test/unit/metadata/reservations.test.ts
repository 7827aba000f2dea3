/**
 * Specifies how long a reservation protects the uploaded parts of a deployment in progress from removal
 * (AR6).
 */
import { expect, it } from 'vitest';
import { PartReservations } from '../../../src/core/metadata/artifact-retention.ts';
import { digest, type Digest } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';

const part = (n: number): Digest => digest(`${n}`.padStart(64, '0'));

it('a part stays reserved until each deployment that reserved it has arrived or timed out', () => {
  const reservations = new PartReservations();
  reservations.add([part(0), part(1)], 100);
  reservations.add([part(0), part(2)], 100);
  reservations.review((named) => named !== part(2), 99);
  expect([0, 1, 2].filter((n) => reservations.has(part(n)))).toEqual([0, 2]);
  reservations.review(() => false, 100);
  expect(reservations.has(part(0))).toBe(false);
});

it('the oldest reservation ends when their number exceeds the limit', () => {
  const reservations = new PartReservations();
  for (let n = 0; n <= limits.reservedArtifacts; n++) reservations.add([part(n)], 100);
  expect([0, 1].map((n) => reservations.has(part(n)))).toEqual([false, true]);
});
