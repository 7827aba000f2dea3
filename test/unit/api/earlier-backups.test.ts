import { describe, expect, it } from 'vitest';
import { EarlierBackups, type GrpcCaller } from '../../../src/api/server/earlier-backups.ts';

const JOB: GrpcCaller = {
  userAgent: 'grpc-node-js/1.14.7',
  authorization: 'Bearer a',
  peer: '10.0.0.1:5000',
};
const NEXT: GrpcCaller = { ...JOB, peer: '10.0.0.1:5001' };
const WINDOW_BYTES = 8_388_608;
const VOLUMES = { brief: true, quick: true };

function downloaded(bytes = 0): { backups: EarlierBackups; state: { nowMs: number; counted: number } } {
  const state = { nowMs: 0, counted: 0 };
  const backups = new EarlierBackups({ now: () => state.nowMs });
  backups.verificationBy(JOB, WINDOW_BYTES)?.(bytes, async () => void state.counted++);
  return { backups, state };
}

describe('the backup of a command line before 0.11', () => {
  it('counts once, when that command asks for the volumes', async () => {
    const { backups, state } = downloaded();
    await backups.noteCall(NEXT, 'getReplica', {});
    expect(state.counted).toBe(0);
    await backups.noteCall(NEXT, 'getStatus', VOLUMES);
    await backups.noteCall(NEXT, 'getStatus', VOLUMES);
    expect([state.counted, backups.isWaiting]).toEqual([1, false]);
  });

  it.each<[string, GrpcCaller, object]>([
    ['baton status', NEXT, { brief: true }],
    ['another machine', { ...JOB, peer: '10.0.0.2:5000' }, VOLUMES],
    ['another token', { ...NEXT, authorization: 'Bearer b' }, VOLUMES],
    ['a later command line', { ...NEXT, userAgent: `baton ${JOB.userAgent}` }, VOLUMES],
  ])('does not count for a request of %s', async (_name, caller, request) => {
    const { backups, state } = downloaded();
    await backups.noteCall(caller, 'getStatus', request);
    expect(state.counted).toBe(0);
  });

  it('is neither counted nor lost by a deployment beside it', async () => {
    const { backups, state } = downloaded();
    await backups.noteCall(NEXT, 'getFunction', { name: 'shop' });
    await backups.noteCall(NEXT, 'getStatus', VOLUMES);
    expect(state.counted).toBe(0);
    await backups.noteCall(JOB, 'getStatus', VOLUMES);
    expect(state.counted).toBe(1);
  });

  it.each([
    [1e3, 0],
    [1e9, 1],
  ])('of %d bytes counts %d times after a minute', async (bytes, counted) => {
    const { backups, state } = downloaded(bytes);
    state.nowMs = 60_000;
    await backups.noteCall(JOB, 'getStatus', VOLUMES);
    expect([state.counted, backups.isWaiting]).toEqual([counted, false]);
  });

  it('is not expected of other clients', () => {
    const { backups } = downloaded();
    const grpcurl = { ...JOB, userAgent: 'grpcurl/1.9 grpc-go/1.61' };
    expect(backups.verificationBy(grpcurl, WINDOW_BYTES)).toBeUndefined();
    expect(backups.verificationBy(JOB, 65_535)).toBeUndefined();
  });
});
