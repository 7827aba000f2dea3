/**
 * A data plane that is not heard may be dead, or cut off and serving what it knows: nothing is taken from
 * under it too soon.
 */
import { expect, it } from 'vitest';
import { Stage } from './stage.ts';

const MINUTE_MS = 60_000;

function served(inFlight: number): Stage {
  const stage = new Stage().reconstructed();
  stage.worker('w1', { capacity: { sandboxes: 100, cpuMillis: 100_000, memoryMiB: 100_000 } });
  const { revision } = stage.put('hello', 0, { scaling: { min: 0, max: 0 } });
  stage.loads = [{ revision, inFlight, queued: 0 }];
  stage.run(2 * MINUTE_MS);
  return stage;
}

const desired = (stage: Stage): number => stage.leader.scales()[0]?.desired ?? 0;

it('what it served keeps its scale for minutes, and not for ever', () => {
  const stage = served(20);
  const before = desired(stage);
  expect(before).toBeGreaterThan(0);
  stage.isCutOff = true;
  stage.run(4 * MINUTE_MS);
  expect(stage.leader.dataPlanes()[0]?.live).toBe(false);
  expect(desired(stage)).toBe(before);
  stage.run(4 * MINUTE_MS);
  expect(desired(stage)).toBe(0);
});

it('what it says when it is heard again counts at once', () => {
  const stage = served(20);
  stage.isCutOff = true;
  stage.run(MINUTE_MS);
  stage.loads = [];
  stage.isCutOff = false;
  stage.run(3 * MINUTE_MS);
  expect(desired(stage)).toBe(0);
});
