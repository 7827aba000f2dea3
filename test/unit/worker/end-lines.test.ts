/** The ends of sandboxes that leave a line in the function's log. */
import { expect, it } from 'vitest';
import { endLineOf } from '../../../src/core/worker/end-lines.ts';

it.each<[...Parameters<typeof endLineOf>, string]>([
  ['ready', 'exit 0', 0, 'ended: exit 0'],
  ['paused', 'SIGKILL', 137, 'ended: SIGKILL'],
  ['starting', 'cannot load\nthe module', undefined, 'did not start: cannot load the module'],
  ['draining', 'the worker stopped', 137, 'ended: the worker stopped'],
  ['draining', 'drained', 1, 'exited with status 1 while it was stopping'],
  [undefined, 'killed after drain', 137, 'was killed, because it did not exit'],
])('logs the end of a sandbox that is %s: %s', (state, reason, exitStatus, text) => {
  expect(endLineOf(state, reason, exitStatus)).toContain(`baton: the sandbox ${text}`);
});

it('names the remedies for a kill', () => {
  expect(endLineOf('draining', 'killed after drain')).toMatch(
    /exit at SIGTERM, or raise its timeout.*queueTimeout/,
  );
});

it.each([
  ['drained', 0],
  ['drained', 143],
  ['killed', 137],
  ['killed before it started', undefined],
])('logs no orderly stop, and no canceled start: %s, %s', (reason, exitStatus) => {
  expect(endLineOf('draining', reason, exitStatus)).toBeUndefined();
});
