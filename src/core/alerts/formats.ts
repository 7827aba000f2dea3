/**
 * Builds the body of an alert message (tracker.ts) in each format that a receiver may have. The text of a
 * problem may come from a function, so it must not act as markup or as a mention.
 */
import { unreachable } from '../../lib/assert.ts';
import { ageText, counted } from '../../lib/wording.ts';
import type { Alert, AlertFormat } from '../model/cluster/upkeep.ts';
import { keyOf } from './admission.ts';
import type { Message } from './tracker.ts';

export interface Payload {
  readonly contentType: string;
  readonly body: string;
}

/** The facts of a message besides its alerts: the cluster's name, and the time of sending. */
export interface Envelope {
  readonly cluster: string;
  readonly wallMs: number;
  /** Alertmanager ends a firing alert after this time, unless it is sent again. */
  readonly validMs: number;
}

/** The limit of a message to Slack (https://docs.slack.dev/apis/web-api/rate-limits). */
const SLACK_CHARS = 4_000;
/**
 * The limit of a message to Discord (https://docs.discord.com/developers/resources/webhook#execute-webhook).
 */
const DISCORD_CHARS = 2_000;
/** Discord's flag for a message whose links get no previews. */
const SUPPRESS_EMBEDS = 4;
/**
 * The limit of a plain text, because ntfy turns a longer message into an attachment
 * (https://docs.ntfy.sh/publish/#limitations).
 */
const TEXT_BYTES = 4_096;
/** The room that is left for the last line, which counts the omitted problems. */
const RESERVED = 100;

export function payloadOf(format: AlertFormat, message: Message, envelope: Envelope): Payload {
  switch (format) {
    case 'text':
      return {
        contentType: 'text/plain; charset=utf-8',
        body: textOf(message, envelope, TEXT_BYTES, withoutMentions),
      };
    case 'slack': {
      const text = textOf(message, envelope, SLACK_CHARS, forSlack);
      return json({ text, mrkdwn: false, unfurl_links: false, unfurl_media: false });
    }
    case 'discord': {
      const content = textOf(message, envelope, DISCORD_CHARS, forDiscord);
      return json({ content, allowed_mentions: { parse: [] }, flags: SUPPRESS_EMBEDS });
    }
    case 'alertmanager':
      return json(forAlertmanager(message, envelope));
    case 'json':
      return json({
        cluster: envelope.cluster,
        status: message.firing.length > 0 ? 'firing' : 'resolved',
        time: timeOf(envelope.wallMs),
        summary: titleOf(message, envelope),
        alerts: [
          ...message.firing.map((alert) => rowOf(alert, 'firing')),
          ...message.resolved.map((alert) => rowOf(alert, 'resolved')),
        ],
      });
    default:
      return unreachable(format, 'format of alerts');
  }
}

const json = (value: unknown): Payload => ({ contentType: 'application/json', body: JSON.stringify(value) });
const timeOf = (ms: number): string => new Date(ms).toISOString();

function rowOf(alert: Alert, status: string): object {
  const { kind, subject, severity, message, hint, sinceMs } = alert;
  return { id: keyOf(alert), status, kind, subject, severity, message, hint, since: timeOf(sinceMs) };
}

/**
 * Puts a zero-width space after each `@`, because other chats that accept these formats treat a plain `@all`
 * as a mention.
 */
const withoutMentions = (text: string): string => text.replaceAll('@', '@\u200b');

const forSlack = (text: string): string =>
  withoutMentions(text).replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

const forDiscord = (text: string): string => withoutMentions(text).replaceAll(/[\\*_~`|<>[\]#]/g, '\\$&');

function titleOf({ firing, resolved }: Message, { cluster }: Envelope): string {
  const parts = [
    firing.length > 0 && counted(firing.length, 'problem'),
    resolved.length > 0 && `${resolved.length} resolved`,
  ];
  return `baton cluster ${cluster}: ${parts.filter(Boolean).join(', ')}`;
}

/** Returns an upper bound of the text's size in UTF-8, and so also of its number of characters. */
const sizeOf = (text: string): number => text.length + 2 * (text.match(/[\u0080-\uffff]/g)?.length ?? 0);

/**
 * Returns the message as lines of text, of at most `most` bytes. Alerts that do not fit are counted in a last
 * line.
 */
function textOf(
  message: Message,
  envelope: Envelope,
  most: number,
  escaped: (text: string) => string,
): string {
  const entries = [
    ...message.firing.map((alert) => {
      const age =
        alert.sentMs === 0 || alert.isNotice ? '' : ` for ${ageText(envelope.wallMs - alert.sinceMs)}`;
      return `${alert.severity}${age}: ${alert.message}\n  hint: ${alert.hint}`;
    }),
    ...message.resolved.map((alert) => `resolved (${alert.severity}): ${alert.message}`),
  ];
  let text = escaped(titleOf(message, envelope));
  let omitted = 0;
  for (const entry of entries) {
    const longer = `${text}\n${escaped(entry)}`;
    if (sizeOf(longer) <= most - RESERVED) text = longer;
    else omitted++;
  }
  return omitted === 0 ? text : `${text}\nand ${omitted} more; baton alerts list shows the open problems`;
}

/**
 * Builds the list of alerts that Alertmanager's API takes
 * (https://prometheus.io/docs/alerting/latest/alerts_api).
 */
function forAlertmanager({ firing, resolved }: Message, { cluster, wallMs, validMs }: Envelope): object[] {
  const posted = ({ kind, subject, severity, message, hint, sinceMs }: Alert, endsMs: number): object => ({
    labels: { alertname: 'BatonProblem', cluster, kind, severity, ...(subject !== '' && { subject }) },
    annotations: { summary: message, description: hint },
    startsAt: timeOf(Math.min(sinceMs, wallMs)),
    endsAt: timeOf(endsMs),
  });
  // The severity is a label, so Alertmanager takes a warning that has become critical for a new alert. The
  // earlier warning is therefore ended.
  const escalated = [...firing, ...resolved].filter(({ wasWarning }) => wasWarning);
  return [
    ...firing.map((alert) => posted(alert, wallMs + validMs)),
    ...resolved.map((alert) => posted(alert, wallMs)),
    ...escalated.map((alert) => posted({ ...alert, severity: 'warning' }, wallMs)),
  ];
}
