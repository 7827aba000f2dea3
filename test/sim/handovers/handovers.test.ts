/** A function's only sandbox must exit before the next one starts, and has long work. */
import { describe, expect, it } from 'vitest';
import { HANGS, NO_ROOM, playHandover, type Handover, type Outcome, type Work } from './play.ts';

const QUEUE_TIMEOUT_MS = 30_000;
const LONG_TIMEOUT = { timeoutMs: 600_000 };
const JOB: Work = { kind: 'call', does: { takesMs: 75_000 } };

/** Expects that the command succeeds, and that each visitor gets the function's response within this time. */
async function served(withinMs: number, handover: Handover): Promise<Outcome> {
  const outcome = await playHandover(handover);
  expect([outcome.result, Object.keys(outcome.visitors)]).toEqual(['done', ['200']]);
  expect(outcome.longestWaitMs).toBeLessThan(withinMs);
  return outcome;
}

describe('the old sandbox serves until its earlier work has ended', () => {
  it.each<[string, Handover]>([
    ['a deployment', {}],
    ['a restart', { command: 'restart' }],
    ['a new secret', { command: 'secret' }],
    ['a rollback', { command: 'rollback' }],
    ['a drain', { command: 'drain' }],
    ['a deployment whose leader is killed', { killsLeaderMs: 30_000 }],
    ['a restart without room for two', { command: 'restart', keys: NO_ROOM }],
    ['a rollback without room for two', { command: 'rollback', keys: NO_ROOM }],
  ])('%s waits for a queued call', async (_, { keys, ...rest }) => {
    const { works } = await served(2_000, { ...rest, keys: { ...LONG_TIMEOUT, ...keys }, work: JOB });
    expect(works).toEqual({ '1 attempt': 1 });
  });

  it('new queued calls wait for the next sandbox, so they do not put the command off', async () => {
    const work: Work = { kind: 'call', does: { takesMs: 40_000 }, everyMs: 5_000 };
    const { commandMs, works } = await served(2_000, { work });
    expect(commandMs).toBeLessThan(42_000);
    expect(Object.keys(works)).toEqual(['1 attempt']);
  });

  it('a stream gets its five minutes', async () => {
    const { commandMs } = await served(2_000, { work: { kind: 'POST', does: { streamsMs: Infinity } } });
    expect(commandMs).toBeGreaterThan(290_000);
    expect(commandMs).toBeLessThan(310_000);
  });

  it('a change of traffic waits for a write', async () => {
    const work: Work = { kind: 'POST', does: { takesMs: 55_000 } };
    expect((await served(2_000, { command: 'traffic', work })).works).toEqual({ 200: 1 });
  });
});

describe('of the later work', () => {
  const polls: Work = { kind: 'GET', does: { takesMs: 55_000 }, everyMs: 5_000 };

  it.each<[string, Handover]>([
    ['', {}],
    [', also if another data plane has forwarded it', { keys: { concurrency: 20 } }],
    [', also of the same revision', { keys: { concurrency: 20 }, command: 'restart' }],
  ])('a long poll goes to the next sandbox%s', async (_, handover) => {
    const { works } = await served(4_000, { ...handover, work: polls });
    expect(Object.keys(works)).toEqual(['200']);
  });

  it('a download is cut as late as still serves the visitors', async () => {
    const work: Work = { kind: 'GET', does: { streamsMs: 50_000 }, everyMs: 7_000 };
    expect((await served(QUEUE_TIMEOUT_MS, { work })).longestWaitMs).toBeGreaterThan(QUEUE_TIMEOUT_MS / 2);
  });

  it.each(['deploy', 'traffic', 'restart'] as const)('no write is cut by the command %s', async (command) => {
    const work: Work = { kind: 'POST', does: { takesMs: 45_000 }, everyMs: 7_000 };
    const { result, works } = await playHandover({ command, work });
    expect([result, Object.keys(works)]).toEqual(['done', ['200', '503']]);
  });
});

describe('a rollback of code that hangs', () => {
  const hung = (kind: Work['kind']): Work => ({ kind, does: HANGS, everyMs: 2_000 });

  it.each([
    ['with stopFirst', {}],
    ['without room for two', NO_ROOM],
  ])('cuts writes as late as still serves the visitors, %s', async (_, keys) => {
    const handover = { command: 'rollback', keys: { ...LONG_TIMEOUT, ...keys }, work: hung('POST') } as const;
    const { commandMs, longestWaitMs } = await served(QUEUE_TIMEOUT_MS, handover);
    expect(commandMs).toBeLessThan(QUEUE_TIMEOUT_MS);
    expect(longestWaitMs).toBeGreaterThan(QUEUE_TIMEOUT_MS / 2);
  });

  it('names a write as a request until it cuts it', async () => {
    const work: Work = { kind: 'POST', does: HANGS };
    const { waitingFor } = await playHandover({ command: 'rollback', work, readsStatusMs: 5_000 });
    expect(waitingFor?.join()).toContain('waiting for a request without a response');
  });

  it('sends the hung safe requests to the earlier code', async () => {
    const { works } = await served(4_000, { command: 'rollback', keys: LONG_TIMEOUT, work: hung('GET') });
    expect(Object.keys(works)).toEqual(['200']);
  });
});
