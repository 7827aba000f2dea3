/**
 * A process that begins after the clock was set back has an earlier incarnation for whoever remembers the one
 * before.
 */
import { describe, expect, it } from 'vitest';
import { OwnIncarnation } from '../../../src/data-plane/leader/incarnation.ts';
import { NO_INCARNATION } from '../../../src/core/model/fence.ts';
import { dataPlaneId } from '../../../src/lib/ids.ts';

const started = (): OwnIncarnation => new OwnIncarnation(dataPlaneId('dp1'), 1_000, 7);

describe('the incarnation of a data plane', () => {
  it('is heard where the leader names it', () => {
    const own = started();
    expect([own.told(NO_INCARNATION), own.isHeard]).toEqual(['unheard', false]);
    expect([own.told({ ms: 999, nonce: 3 }), own.isHeard]).toEqual(['unheard', false]);
    expect([own.told({ ms: 1_000, nonce: 7 }), own.isHeard]).toEqual(['heard', true]);
  });

  it.each([
    ['a later one is remembered', { ms: 5_000, nonce: 3 }],
    ['one of the same millisecond is remembered', { ms: 1_000, nonce: 3 }],
  ])('takes a later place than every other where %s', (_why, remembered) => {
    const own = started();
    expect(own.told(remembered)).toBe('raised');
    expect(own.incarnation).toEqual({ ms: remembered.ms + 1, nonce: 7 });
    expect(own.told(own.incarnation)).toBe('heard');
  });

  it('does not fight another process for the id once it was heard', () => {
    const own = started();
    own.told({ ms: 1_000, nonce: 7 });
    expect(own.told({ ms: 1_001, nonce: 3 })).toBe('rival');
    expect(own.incarnation).toEqual({ ms: 1_000, nonce: 7 });
  });
});
