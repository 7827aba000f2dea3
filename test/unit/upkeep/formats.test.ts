/**
 * The chat formats against the limits in their documents, which formats.ts cites; and the HTTP of a delivery.
 */
import { expect, it, onTestFinished } from 'vitest';
import { callWebhook } from '../../../src/adapters/webhooks/webhooks.ts';
import { parseReceiver } from '../../../src/api/resources/receiver.ts';
import { payloadOf } from '../../../src/core/alerts/formats.ts';
import type { Alert, AlertFormat } from '../../../src/core/model/cluster/upkeep.ts';
import { problem } from '../../property/alerts/timeline.ts';
import { Webhook } from '../../upkeep/webhook.ts';

const MARKUP = '@everyone <!channel> <@U1> [a](b) `c` & ü';

const alertOf = (more: Partial<Alert>): Alert => ({
  ...problem('a'),
  phase: 'due',
  sinceMs: 0,
  sentMs: 0,
  repeats: 0,
  ...more,
});
const bodyOf = (format: AlertFormat, firing: readonly Alert[]): string =>
  payloadOf(format, { firing, resolved: [] }, { cluster: 'shop', wallMs: 1_000, validMs: 1_000 }).body;

function textOf(format: AlertFormat, firing: readonly Alert[]): string {
  if (format === 'text') return bodyOf(format, firing);
  const { text, content } = JSON.parse(bodyOf(format, firing)) as { text?: string; content: string };
  return text ?? content;
}

it.each([
  ['slack', 4_000],
  ['discord', 2_000],
  ['text', 4_096],
] as const)('%s has the cluster, severity and hint within %i, and mentions nobody', (format, most) => {
  const text = textOf(
    format,
    Array.from({ length: 50 }, () => alertOf({ message: MARKUP.repeat(5) })),
  );
  expect(text).toMatch(
    /^baton cluster shop: 50 problems\nwarning: .*\n {2}hint: repair it\n[^]*and \d+ more;/,
  );
  expect(Buffer.byteLength(text)).toBeLessThanOrEqual(most);
  expect(text).not.toMatch(/@\w/);
});

it('escapes the markup of Slack and Discord, and switches their mentions off', () => {
  const firing = [alertOf({ message: MARKUP })];
  expect(textOf('slack', firing)).toContain('&lt;!channel&gt;');
  expect(JSON.parse(bodyOf('slack', firing))).toMatchObject({ mrkdwn: false });
  expect(textOf('discord', firing)).toContain('\\[a\\](b) \\`c\\`');
  expect(JSON.parse(bodyOf('discord', firing))).toMatchObject({ allowed_mentions: { parse: [] } });
});

it('ends the warning in Alertmanager when an alert becomes critical', () => {
  expect(
    JSON.parse(bodyOf('alertmanager', [alertOf({ severity: 'critical', wasWarning: true })])),
  ).toMatchObject([
    { labels: { cluster: 'shop', severity: 'critical' }, endsAt: '1970-01-01T00:00:02.000Z' },
    { labels: { severity: 'warning' }, endsAt: '1970-01-01T00:00:01.000Z' },
  ]);
});

it('sends the URL’s password, reads both forms of Retry-After, and follows no redirect', async () => {
  const receiver = await new Webhook().open();
  onTestFinished(() => receiver.close());
  const call = (status: number, headers = {}): ReturnType<typeof callWebhook> => {
    receiver.response = { status, headers };
    return callWebhook(receiver.url.replace('//', '//me:word@'), undefined);
  };
  expect(await call(200)).toBeUndefined();
  expect(receiver.requests).toMatchObject([
    { method: 'GET', headers: { authorization: `Basic ${btoa('me:word')}` } },
  ]);
  expect(await call(429, { 'retry-after': '7' })).toMatchObject({ retryAfterMs: 7_000 });
  const later = new Date(Date.now() + 3_600_000).toUTCString();
  expect((await call(503, { 'retry-after': later }))?.retryAfterMs).toBeGreaterThan(3_000_000);
  expect(await call(302, { location: '/login' })).toEqual({
    reason: 'it responds with 302 Found',
    retryAfterMs: 0,
  });
});

it.each([
  [
    { status: 200, body: 'OK (not found)' },
    { reason: expect.stringContaining('no such check'), retryAfterMs: 0 },
  ],
  [{ status: 200, body: 'x'.repeat(1_000_000), headers: { connection: 'close' } }, undefined],
  [
    { status: 429, headers: { 'retry-after': '2000', 'x-ratelimit-reset-after': '2' } },
    { reason: expect.stringContaining('429'), retryAfterMs: 2_000 },
  ],
])('reads the responses of known services (%#)', async (response, failure) => {
  const receiver = await new Webhook().open();
  onTestFinished(() => receiver.close());
  receiver.response = response;
  expect(await callWebhook(receiver.url, undefined)).toEqual(failure);
});

it('keeps the omitted settings of a receiver that gets a new URL', () => {
  const request = { name: 'team', url: 'https://new.example/hook' };
  for (const format of ['heartbeat', 'text'] as const)
    expect(parseReceiver(request, { format, afterMs: 5_000 })).toMatchObject({ format, afterMs: 5_000 });
  expect(
    parseReceiver({ ...request, format: 'text' }, { format: 'heartbeat', afterMs: 5_000 }),
  ).toMatchObject({ format: 'text', afterMs: 60_000 });
});
