import { expect, it } from 'vitest';
import { AlertTracker, type Message } from '../../../src/core/alerts/tracker.ts';
import { EMPTY_LEDGER } from '../../../src/core/model/cluster/upkeep.ts';
import { limits } from '../../../src/lib/limits.ts';
import { problem, Timeline } from '../../property/alerts/timeline.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const [a, b] = [problem('a'), problem('b')];

const gists = (messages: readonly Message[]): string[] =>
  messages.map(({ firing, resolved }) =>
    [...firing.map(({ subject }) => `+${subject}`), ...resolved.map(({ subject }) => `-${subject}`)].join(
      ' ',
    ),
  );

it('sends a problem after a minute, daily, and at its end', () => {
  const timeline = new Timeline();
  expect(timeline.pass(MINUTE, [a, b])).toEqual([]);
  expect(gists(timeline.pass(23 * HOUR, [a]))).toEqual(['+a']);
  timeline.elect();
  expect(gists(timeline.pass(2 * HOUR, [a]))).toEqual(['+a']);
  expect(gists(timeline.pass(HOUR))).toEqual(['-a']);
});

it('puts problems that begin or end within seconds into one message', () => {
  const timeline = new Timeline();
  timeline.pass(5_000, [a]);
  timeline.pass(2 * MINUTE, [a, b]);
  timeline.pass(5_000, [b]);
  timeline.pass(MINUTE);
  expect(gists(timeline.received)).toEqual(['+a +b', '-a -b']);
});

it('keeps the alert of a flapping problem open', () => {
  const timeline = new Timeline();
  for (let flap = 0; flap < 100; flap++) {
    timeline.pass(2 * MINUTE, [a]);
    timeline.pass(2 * MINUTE);
  }
  expect(gists(timeline.received)).toEqual(['+a', '-a', '+a', '-a', '+a']);
});

it('names a few of 1,000 problems, and ends the others only with the last', () => {
  const timeline = new Timeline();
  const all = Array.from({ length: 1_000 }, (_, i) => problem(`f${i}`));
  const messages = timeline.pass(3 * MINUTE, all);
  expect(messages.map(({ firing }) => firing.length)).toEqual([limits.namedAlertsOfKind + 1]);
  expect(messages[0]?.firing.at(-1)?.message).toBe('f8 is broken (and 991 more of this kind)');
  expect(gists(timeline.pass(HOUR, all.slice(-1))).join()).not.toContain('others');
  expect(gists(timeline.pass(HOUR))).toEqual(['-(others)']);
});

it('stays within its budget if problems keep changing, also under new leaders', () => {
  const timeline = new Timeline();
  for (let n = 0; n < 60; n++) {
    timeline.elect();
    timeline.pass(2 * MINUTE, [problem(`f${n}`)]);
  }
  expect(timeline.received.length).toBeLessThanOrEqual(
    limits.alertBurst + (2 * HOUR) / limits.alertIntervalMs,
  );
});

it('sends a problem again when it becomes critical, and a notice only when it is new', () => {
  const timeline = new Timeline();
  const notice = problem('n', { isNotice: true, level: 1 });
  const critical = problem('a', { severity: 'critical' });
  expect(gists(timeline.pass(HOUR, [a, notice]))).toEqual(['+a +n']);
  expect(gists(timeline.pass(HOUR, [critical, notice]))).toEqual(['+a']);
  expect(gists(timeline.pass(HOUR, [critical, { ...notice, level: 2 }]))).toEqual(['+n']);
  expect(gists(timeline.pass(HOUR))).toEqual(['-a']);
});

it('backs off to five minutes, whatever Retry-After demands', () => {
  const timeline = new Timeline();
  const lastPause = (): number => (timeline.attempts.at(-1) ?? 0) - (timeline.attempts.at(-2) ?? 0);
  timeline.delivery = 'refuses';
  timeline.pass(HOUR, [a]);
  expect(lastPause()).toBe(5 * MINUTE);
  timeline.retryAfterMs = HOUR;
  timeline.pass(10 * MINUTE, [a]);
  timeline.elect();
  timeline.pass(HOUR, [a]);
  expect(lastPause()).toBe(5 * MINUTE);
});

it('honours Retry-After also under a new leader', () => {
  const timeline = new Timeline();
  timeline.delivery = 'refuses';
  timeline.retryAfterMs = 4 * MINUTE;
  timeline.pass(2 * MINUTE, [a]);
  timeline.elect();
  timeline.pass(4 * MINUTE, [a]);
  const [first = 0] = timeline.attempts;
  expect(timeline.attempts).toEqual([first, first + 4 * MINUTE]);
});

it.each([
  [95 * MINUTE, 'accepts'],
  [200 * HOUR, 'accepts'],
  [200 * HOUR, 'refuses'],
] as const)('is not muted by a leader that was %i ms ahead, when the receiver %s', (aheadMs, delivery) => {
  const timeline = new Timeline();
  timeline.delivery = delivery;
  timeline.pass(2 * MINUTE, [a]);
  timeline.nowMs -= aheadMs;
  timeline.delivery = 'accepts';
  timeline.elect();
  expect(gists(timeline.pass(1.5 * MINUTE, [a, problem('new')])).join()).toContain('new');
});

it('repeats open alerts to Alertmanager, also those that a new leader has not found yet', () => {
  const timeline = new Timeline('alertmanager');
  const slow = problem('a', { relearnMs: 2 * MINUTE });
  timeline.pass(5 * MINUTE, [slow]);
  timeline.elect();
  expect(gists(timeline.pass(MINUTE, [slow]))).toEqual(['+a', '+a']);
});

it('does not join two short problems into a lasting one while the leader is new', () => {
  const tracker = new AlertTracker({ format: 'json', afterMs: MINUTE }, EMPTY_LEDGER, 0);
  for (let ms = 0; ms < 2 * MINUTE; ms += 2_000) {
    tracker.observe({ findings: ms % 70_000 === 0 ? [a] : [], mayMiss: () => true }, ms);
    expect(tracker.next(ms)).toBeUndefined();
  }
});
