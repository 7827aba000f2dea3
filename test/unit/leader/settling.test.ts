/** The evidence that new routes serve (GR3). */
import { beforeEach, expect, it } from 'vitest';
import { CURRENT_VERSION } from '../../../src/core/model/capabilities.ts';
import { NEXT, serving } from './serving.ts';
import type { Stage } from './stage.ts';

const CANNOT_START = { scaling: { selector: [{ name: 'rack', value: 'none' }] } };

let stage: Stage;

beforeEach(() => {
  stage = serving(2);
  stage.clusterVersion = CURRENT_VERSION;
});

function progress(record = stage.record('hello')): string {
  stage.run(500);
  return stage.leader.routeProgress(record);
}

it('published sandboxes are enough, also if a data plane is late', () => {
  stage.unfollowed = [stage.record('hello').uid];
  stage.put('hello', 2, NEXT);
  expect(progress()).toBe('serving');
});

it('data planes that follow a revision without its first sandbox are not enough', () => {
  stage.put('hello', 2, CANNOT_START);
  expect(progress()).toBe('pending');
});

it('data planes that follow a later change are not enough', () => {
  stage.put('hello', 2, CANNOT_START);
  const skipped = stage.record('hello');
  stage.put('hello', 2, NEXT);
  expect([progress(skipped), progress()]).toEqual(['pending', 'serving']);
});

it('a rollout at scale zero rests, whether or not data planes follow it', () => {
  const scaling = { min: 0, initial: 0 };
  stage.put('idle', 0, { scaling });
  stage.put('idle', 0, { ...NEXT, scaling });
  stage.unfollowed = [stage.record('idle').uid];
  expect(progress(stage.record('idle'))).toBe('resting');
  stage.unfollowed = [];
  expect(progress(stage.record('idle'))).toBe('resting');
});
