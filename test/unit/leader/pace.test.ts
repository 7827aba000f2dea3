/**
 * The leader works in short steps, so that Raft's heartbeats go out between them, and rarely wakes up at
 * rest.
 */
import { expect, it } from 'vitest';
import { dataPlaneId } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import { Stage } from './stage.ts';

const ROOM = { cpuMillis: 1e9, memoryMiB: 1e9, sandboxes: 4_000 };

it('needs a tick only every 200 ms at rest', () => {
  const stage = new Stage();
  stage.worker('w1');
  expect(stage.leader.nextTickMs(stage.nowMs)).toBe(stage.nowMs + 20);
  stage.reconstructed();
  expect(stage.leader.nextTickMs(stage.nowMs)).toBe(stage.nowMs + 200);
});

it('handles a demand for many functions in steps, in order, and asks for the next tick at once', () => {
  const stage = new Stage();
  stage.worker('w1', { capacity: ROOM });
  const { leader } = stage.reconstructed();
  const names = Array.from({ length: 2 * limits.loadsPerTick + 1 }, (_, n) => `f${n}`);
  const loads = names.map((name) => {
    const { revision } = stage.put(name, 0, { scaling: { max: 1 } });
    return { revision, inFlight: 0, queued: 1 };
  });
  stage.run(250);
  const placed = (): string[] => leader.sandboxes().map((row) => row.function);
  const demand = { kind: 'demand', incarnation: { ms: 1, nonce: 1 }, seq: 1, loads } as const;
  leader.dataPlaneMessage(dataPlaneId('another'), demand, stage.nowMs);
  expect(placed()).toEqual(names.slice(0, limits.loadsPerTick));
  expect(leader.nextTickMs(stage.nowMs)).toBeLessThan(stage.nowMs + 5);
  leader.tick(stage.nowMs + 5);
  expect(placed()).toEqual(names.slice(0, 2 * limits.loadsPerTick));
  leader.tick(stage.nowMs + 10);
  expect(placed()).toEqual(names);
});
