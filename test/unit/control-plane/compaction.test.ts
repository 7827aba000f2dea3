/** What becomes of a replica whose own snapshot cannot be stored. */
import { beforeEach, expect, it } from 'vitest';
import { foundedBy } from '../../../src/core/raft/membership.ts';
import { Compaction } from '../../../src/control-plane/raft/compaction.ts';
import { TurnLoop } from '../../../src/control-plane/loop/turn-loop.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import { BatonError } from '../../../src/lib/errors.ts';
import type { LogStore } from '../../../src/ports/log-store.ts';
import { quiet } from '../system/quiet-logger.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

const EVERY = 10;

let refusal: BatonError | undefined;
let state: MetadataState;
let clock: ManualClock;
let compaction: Compaction;
/** Snapshots that the store was given, and what came of them. */
let told: string[];

beforeEach(() => {
  told = [];
  state = new MetadataState();
  clock = new ManualClock();
  const store = {
    compact: ({ index }) => {
      told.push(`store ${index}`);
      return refusal === undefined ? Promise.resolve() : Promise.reject(refusal);
    },
  } satisfies Partial<LogStore>;
  const onError = (error: unknown): void => void told.push(String(error));
  const loop = new TurnLoop(clock, { sliceMs: 5, maxBulk: 100, endOfTurn: () => undefined, onError });
  compaction = new Compaction(
    { snapshotEvery: EVERY },
    { store: store as unknown as LogStore, logger: quiet },
    loop,
    {
      membershipAt: () => foundedBy([]),
      onCompacted: ({ index }) => told.push(`compacted ${index}`),
      onFailed: () => told.push('failed'),
    },
  );
});

/** As many commands as a snapshot is worth. */
function apply(): void {
  for (let i = 0; i < EVERY; i++) state.apply(state.appliedIndex + 1, { kind: 'no-op' });
  compaction.consider(state, 1);
  clock.settle();
}

it('goes on without room on the disk, and tries again after as many commands', async () => {
  refusal = new BatonError('no-capacity', 'no room');
  apply();
  // The refusal has been heard.
  await new Promise(setImmediate);
  refusal = undefined;
  apply();
  await expect.poll(() => told).toEqual(['store 10', 'store 20', 'compacted 20']);
});

it('ends when its disk failed', async () => {
  refusal = new BatonError('io', 'a bad disk');
  apply();
  await expect.poll(() => told).toEqual(['store 10', 'failed']);
});
