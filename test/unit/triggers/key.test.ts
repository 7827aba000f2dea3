/** The function key `triggers`, as users write it. */
import { expect, it } from 'vitest';
import { parseFunctionDocument } from '../../../src/api/resources/documents/spec.ts';
import { messageRequest } from '../../../src/control-plane/triggers/requests.ts';

const parsed = (triggers: unknown): unknown =>
  parseFunctionDocument({ name: 'f', artifact: '0'.repeat(64), entry: 'index.mjs', triggers }).settings
    .triggers;

it('has one canonical form, without defaults', () => {
  const canonical = [
    { cron: '0 3 * * *', timeZone: 'Europe/Berlin', path: '/nightly?full=1' },
    { every: '30s', overlap: 'allow' },
    { source: 'shop', stream: 'ORDERS', subject: 'orders.>' },
  ];
  const [cron, every, source] = canonical;
  const written = [
    { ...cron, cron: ' 0  3 * * * ', overlap: 'skip' },
    { ...every, path: '/', missed: 'latest' },
    { ...source, start: 'first' },
  ];
  expect(parsed(written)).toEqual(canonical);
  expect(parsed(canonical)).toEqual(canonical);
  expect(parsed({ cron: '@daily' })).toEqual([{ cron: '@daily' }]);
});

it.each([
  [{}, 'triggers.0: needs exactly one of cron, every and source'],
  [{ cron: '@daily', every: '1s' }, 'triggers.0: needs exactly one of'],
  ['0 3 * * *', 'triggers.0: not a map'],
  [{ cron: '0 3 * *' }, 'triggers.0.cron: "0 3 * *" is not a cron expression'],
  [{ cron: '61 * * * *' }, 'Invalid value for minute: 61'],
  [{ cron: '2030-01-01T00:00:00' }, 'is not a cron expression'],
  [{ cron: '0 0 30 2 *' }, 'matches no date'],
  [{ cron: '@daily', timeZone: 'Mars/Olympus' }, 'triggers.0.timeZone: "Mars/Olympus" is not a time zone'],
  [{ cron: '@daily', timezone: 'UTC' }, 'triggers.0.timezone: no such key'],
  [{ every: 30 }, 'triggers.0.every: "30" is not a duration'],
  [{ every: '500ms' }, 'is out of range'],
  [{ every: '1s', timeZone: 'UTC' }, 'triggers.0.timeZone: has no effect with every'],
  [{ every: '1s', missed: 'some' }, 'triggers.0.missed: write one of latest, all, none'],
  [{ every: '1s', path: '/a b\r\nHost: x' }, 'is not a path'],
  [{ source: 'shop' }, 'triggers.0.stream: missing'],
  [{ source: 'shop', stream: 'a.b' }, 'is not the name of a stream'],
  [{ source: 'shop', stream: 'S', subject: 'a.>.b' }, 'is not a NATS subject'],
  [[{ every: '1s' }, { every: '1s', missed: 'all' }], 'triggers.1: listed twice'],
])('refuses %j', (written, message) => {
  expect(() => parsed(written)).toThrow(message);
});

it('passes on the headers of a message, except those that a publisher must not set', () => {
  const given = {
    'Content-Type': 'text/plain',
    Note: 'ü\r\nx',
    Host: 'a',
    'X-Baton-Caller': 'a',
    X_Baton_Caller: 'a',
    'a b': 'c',
  };
  const message = {
    subject: 'orders.ü',
    seq: 7,
    timestamp: '',
    body: Uint8Array.of(1),
    ack() {},
    extend() {},
    followsGap: false,
    unacknowledged: () => Promise.resolve({ count: 1, lastSeq: 1 }),
    outlivesAck: () => Promise.resolve(true),
    leave: () => Promise.resolve(),
  };
  const { headers } = messageRequest(
    { source: 'shop', stream: 'S' },
    { headers: Object.entries(given), ...message },
  );
  expect(Object.fromEntries(headers)).toEqual({
    'x-baton-trigger': 'source',
    'x-baton-source': 'shop',
    'x-baton-stream': 'S',
    'x-baton-subject': 'orders.%C3%BC',
    'x-baton-sequence': '7',
    'content-type': 'text/plain',
    note: '%C3%BC%0D%0Ax',
  });
});
