/**
 * What not every member has announced to understand is not proposed: one that cannot apply it would have to
 * stop.
 */
import { expect, test } from 'vitest';
import { OLDEST_PEER_VERSION } from '../../../src/core/model/capabilities.ts';
import { Duet } from './duet.ts';

const NEXT = OLDEST_PEER_VERSION + 1;
const COMMAND = Uint8Array.of(1);

test('a command of the next version waits until every member has announced that', () => {
  const duet = new Duet({ commandVersion: NEXT });
  duet.elect();
  const propose = (version?: number): boolean => duet.raft.propose(COMMAND, version).ok;
  expect(duet.raft.propose(COMMAND, NEXT)).toEqual({ ok: false, reason: 'not-known-to-all' });
  expect(propose(), 'what everybody knows').toBe(true);
  duet.settle();

  duet.announce('r2', NEXT);
  expect(propose(NEXT), 'r3 was never heard').toBe(false);
  duet.announce('r3', NEXT - 1);
  expect(propose(NEXT), 'r3 is of before').toBe(false);
  duet.announce('r3', NEXT);
  expect(propose(NEXT)).toBe(true);
  expect(propose(NEXT + 1), 'of a version that this one does not know itself').toBe(false);
});
