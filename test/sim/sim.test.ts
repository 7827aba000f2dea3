/**
 * Whole clusters of production roles under virtual time: leaders are killed, networks cut, disks lost; what
 * was promised is looked at throughout (election safety, log matching, leader completeness, persist before
 * reply, R3, R7, fences) and once it has settled (linearizability, R1, R5, R6).
 */
import { describe, it } from 'vitest';
import { assertPromisesKept } from './assert-promises.ts';

describe('simulated clusters', () => {
  it('keep their promises in 10 seeded runs with killed leaders', async () => {
    await assertPromisesKept(10);
  });
});
