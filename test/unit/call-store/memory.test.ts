import { describe } from 'vitest';
import { MemoryCallStore } from '../../../src/adapters/memory-call-store/memory-call-store.ts';
import { systemClock } from '../../../src/os/clock.ts';
import { callStoreContract, CONTRACT_MAX_BYTES } from './contract.ts';

describe('the in-memory call store', () => {
  let nowMs = 0;
  const store = new MemoryCallStore(
    { ...systemClock, now: () => nowMs },
    'ab'.repeat(16),
    CONTRACT_MAX_BYTES,
  );
  callStoreContract({ store: () => store, advance: (ms) => void (nowMs += ms) });
});
