/** Workers skip a beacon whose fence they know, without decoding it. */
import { expect, it } from 'vitest';
import { encodeBeacon, encodedFenceOf, hasFence } from '../../../src/wire/broadcast-codec.ts';
import { EMPTY_BEACON } from '../../fixtures/beacons.ts';

const beacon = (epoch: number, term: number, endpointSeq = 0): Uint8Array =>
  encodeBeacon({
    ...EMPTY_BEACON,
    fence: { epoch, term },
    endpointSeq,
    digest: { high: endpointSeq, low: 0 },
  });

it('recognizes a fence in a beacon whose other fields have changed', () => {
  expect(hasFence(beacon(1, 2, 900), encodedFenceOf(beacon(1, 2)))).toBe(true);
});

it.each([
  [1, 3],
  [2, 2],
  [1, 2 + 128],
  [1, 0],
])('tells epoch %i and term %i from epoch 1 and term 2', (epoch, term) => {
  expect(hasFence(beacon(epoch, term), encodedFenceOf(beacon(1, 2)))).toBe(false);
  expect(hasFence(beacon(1, 2), encodedFenceOf(beacon(epoch, term)))).toBe(false);
});

it('recognizes nothing after a beacon that begins with another field', () => {
  const reordered = Uint8Array.of(0x10, 1, ...beacon(1, 2));
  expect(hasFence(reordered, encodedFenceOf(reordered))).toBe(false);
});
