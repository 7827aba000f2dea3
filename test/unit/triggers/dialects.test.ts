/** Schedules and time zones from other schedulers are read as meant, refused, or warned about. */
import { expect, it } from 'vitest';
import { doubtsAbout } from '../../../src/api/resources/function-keys/schedule-dialects.ts';
import { triggers } from '../../../src/api/resources/function-keys/triggers.ts';
import { demandUnambiguous } from '../../../src/control-plane/functions/setting-checks.ts';

it.each([
  ['cron(0 12 * * ? *)', { cron: '0 12 * * *' }],
  ['cron(0/15 8-17 ? * 2-6 *)', { cron: '*/15 8-17 * * MON-FRI' }],
  ['cron(0 9 ? * 6#3 *)', { cron: '0 9 * * FRI#3' }],
  ['cron(0 9 ? * 6L *)', { cron: '0 9 * * FRI#L' }],
  ['0 30 10 ? * 1,7 *', { cron: '0 30 10 * * SUN,SAT' }],
  ['0 5/20 * * * ?', { cron: '0 5-59/20 * * * ?' }],
  ['CRON_TZ=Asia/Tokyo 0 3 * * *', { cron: '0 3 * * *', timeZone: 'Asia/Tokyo' }],
  ['TZ=UTC @daily', { cron: '@daily', timeZone: 'UTC' }],
  ['rate(5 minutes)', { every: '5 minutes' }],
  ['@every 1h30m', { every: '1h30m' }],
])('reads %s', (cron, canonical) => {
  expect(triggers.parse({ cron })).toEqual([canonical]);
  expect(triggers.parse(canonical)).toEqual([canonical]);
});

it.each([
  [{ cron: '0 18 ? * MON-FRI *' }, "write '0 18 * * MON-FRI'"],
  [{ cron: '0 0 12 * * ? 2030' }, 'has a year'],
  [{ cron: 'cron(0 12 * * ? 2030)' }, 'has a year'],
  [{ cron: 'H/15 * * * *' }, 'Jenkins'],
  [{ cron: 'at(2030-01-01T00:00:00)' }, '--delay'],
  [{ cron: 'CRON_TZ=Asia/Tokyo 0 3 * * *', timeZone: 'UTC' }, 'another time zone'],
  [{ cron: '@daily', timeZone: 'GMT+2' }, 'Etc/GMT-2 for UTC+2'],
  [{ cron: '@daily', timeZone: '-05:00' }, 'Etc/GMT+5 for UTC-5'],
  [{ cron: '@daily', timeZone: 'W. Europe Standard Time' }, 'its IANA name, Europe/Berlin'],
])('refuses %j', (written, message) => {
  expect(triggers.safeParse(written).error?.issues[0]?.message).toContain(message);
});

it.each([
  [{ cron: '0 12 * * ? *' }, 'EventBridge'],
  [{ cron: '0 0 12 ? * 2' }, 'for Quartz are MON'],
  [{ cron: '0 0 */2 * 1' }, 'write +1 to require both'],
  [{ cron: '*/45 * * * *' }, 'uneven'],
  [{ cron: '* 3 * * *' }, 'every minute'],
  [{ cron: '* */5 * * * *' }, 'every second'],
  [{ cron: '@daily', timeZone: 'Etc/GMT+2' }, 'is UTC-2'],
  [{ cron: '@daily', timeZone: 'EST' }, 'GMT-5 in January and GMT-5 in July'],
  [{ cron: '@daily', timeZone: 'BST' }, 'GMT+6'],
])('accepts %j as it is, with a warning', (schedule, doubt) => {
  expect(triggers.parse(schedule)).toEqual([schedule]);
  expect(doubtsAbout(schedule)).toContainEqual(expect.stringContaining(doubt));
});

it.each(['* * * * *', '*/5 9-17 * * 1-5', '0 0 1-7 * +MON', '0 0 12 ? * MON', '0 3 ? * 1', '*/10 * * * * *'])(
  'has no warning for %s',
  (cron) => expect(doubtsAbout({ cron, timeZone: 'Europe/Berlin' })).toEqual([]),
);

it('refuses the form of EventBridge only in a schedule that is new', () => {
  const stored = [{ cron: '0 12 * * ? *' }];
  expect(() => demandUnambiguous([], stored)).toThrow('EventBridge');
  expect(() => demandUnambiguous(stored, stored)).not.toThrow();
});
