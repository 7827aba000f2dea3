import { expect, test } from 'vitest';
import { withoutEarlierProgress } from '../../../dashboard/src/lib/events.ts';

test('one download is one event, also if several sandboxes wait for it', () => {
  const newestFirst = [
    ['sandbox-failed', 'a', 'exit 1', 65_000],
    ['pulling', 'a', '9 MiB', 64_000],
    ['pulling', 'b', '9 MiB', 64_000],
    ['pulling', 'a', '4 MiB', 62_000],
    ['pulling', 'b', '4 MiB', 62_000],
    ['pulling', 'c', '9 MiB', 2_000],
  ] as const;
  const events = newestFirst.map(([kind, subject, message, wallMs]) => ({
    kind,
    subject,
    message,
    wallMs,
    function: 'shop',
  }));
  expect(withoutEarlierProgress(events)).toEqual([events[0], events[1], events[5]]);
});
