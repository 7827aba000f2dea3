import { beforeEach, expect, it } from 'vitest';
import { OlderProcesses } from '../../../src/control-plane/older-processes.ts';
import { OLDEST_PEER_VERSION } from '../../../src/core/model/capabilities.ts';

const TOO_OLD = OLDEST_PEER_VERSION - 1;
let nowMs: number;
let logged: string[];
let older: OlderProcesses;

beforeEach(() => {
  nowMs = 0;
  logged = [];
  older = new OlderProcesses(
    { now: () => nowMs },
    { error: (_fields, message) => void logged.push(message) },
  );
});

it('admits the last release, and a process that has announced no version', () => {
  expect([older.admits('worker', 'w1', OLDEST_PEER_VERSION), older.admits('worker', 'w2')]).toEqual([
    true,
    true,
  ]);
  expect([older.running(), logged]).toEqual([[], []]);
});

it('refuses all messages of an older process with one log line, until it is upgraded (OG1)', () => {
  const admitted = [TOO_OLD, undefined, TOO_OLD, OLDEST_PEER_VERSION, undefined].map((version) =>
    older.admits('dataPlane', 'dp1', version),
  );
  expect(admitted).toEqual([false, false, false, true, true]);
  expect(logged).toEqual([
    expect.stringMatching(/^data plane dp1 runs a release before .*stop the whole cluster/),
  ]);
});

it('names only the refused processes that still send (OG2)', () => {
  older.admits('replica', 'r1', TOO_OLD);
  nowMs = 6_000;
  older.admits('worker', 'w1', TOO_OLD);
  expect(older.running()).toEqual(['worker w1']);
});
