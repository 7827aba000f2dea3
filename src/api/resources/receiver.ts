/**
 * Validates a receiver of alerts, which is a URL that gets the cluster's problems, or a periodic heartbeat
 * instead. The API's calls that add or restore one use it. The URL is a secret, so no error quotes a value
 * that could be it.
 */
import { ALERT_FORMATS, type Receiver } from '../../core/model/cluster/upkeep.ts';
import { isLabel } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import type { NewReceiver } from '../server/upkeep-backend.ts';
import { invalidField } from './invalid.ts';

/** The default of `afterMs`, the time for which a problem must last before it is sent. */
const DEFAULT_AFTER_MS = 60_000;
const RANGE_MS = { least: 1_000, most: 86_400_000 } as const;
const ALERTMANAGER_PATH = '/api/v2/alerts';

type Request = Omit<api.AddReceiverRequest, 'requestId'>;

export function receiverName(name: string): string {
  if (isLabel(name)) return name;
  throw invalidField(
    'name',
    'not a valid name for a receiver',
    'use lowercase letters, digits and "-", such as team-chat',
  );
}

/**
 * Parses a receiver.
 * @param stored the receiver that it replaces, which supplies the omitted fields
 * @throws BatonError `invalid-argument`
 */
export function parseReceiver(request: Request, stored?: Pick<Receiver, 'format' | 'afterMs'>): NewReceiver {
  const name = receiverName(request.name);
  const url = parseUrl(request.url.trim());
  const format = formatOf(request, url, stored?.format);
  // A heartbeat stores its interval in `afterMs`, so the value is not inherited between a heartbeat and
  // another format.
  const keptMs = (format === 'heartbeat') === (stored?.format === 'heartbeat') ? stored?.afterMs : undefined;
  const afterMs = request.heartbeatMs ?? request.afterMs ?? keptMs ?? DEFAULT_AFTER_MS;
  if (!(afterMs >= RANGE_MS.least && afterMs <= RANGE_MS.most))
    throw invalidField(format === 'heartbeat' ? 'heartbeatMs' : 'afterMs', 'out of range', 'use 1s to 24h');
  const path = url.pathname.replace(/\/$/, '');
  if (format === 'alertmanager')
    url.pathname = path.endsWith(ALERTMANAGER_PATH) ? path : path + ALERTMANAGER_PATH;
  return { name, url: url.href, origin: url.origin, format, afterMs: Math.round(afterMs) };
}

function parseUrl(text: string): URL {
  if (text.length > limits.alertUrlChars)
    throw invalidField('url', `longer than ${limits.alertUrlChars} characters`, 'pass only the URL');
  if (/^https?:\/\/\S+$/i.test(text) && URL.canParse(text)) return new URL(text);
  throw invalidField(
    'url',
    text === '' ? 'missing' : 'not an HTTP URL',
    'pass one URL that begins with https:// or http://',
  );
}

/**
 * Chooses the format of the messages. With `heartbeatMs` it is `heartbeat`. Otherwise it is the requested
 * one, else the one that the URL suggests, else the stored one, else `json`.
 */
function formatOf(
  { format, afterMs, heartbeatMs }: Request,
  { hostname, pathname }: URL,
  stored: Receiver['format'] = 'json',
): Receiver['format'] {
  if (heartbeatMs !== undefined) {
    if (format === undefined && afterMs === undefined) return 'heartbeat';
    throw invalidField(
      format === undefined ? 'afterMs' : 'format',
      'has no effect on a heartbeat',
      'omit it, or add a second receiver',
    );
  }
  if (format === undefined) {
    if (hostname === 'hooks.slack.com') return 'slack';
    // Discord also has an endpoint for Slack's format.
    if (/(^|\.)discord(app)?\.com$/.test(hostname)) return pathname.endsWith('/slack') ? 'slack' : 'discord';
    // `afterMs` has no meaning for a heartbeat, so giving it turns a stored heartbeat into an ordinary
    // receiver.
    return stored === 'heartbeat' && afterMs !== undefined ? 'json' : stored;
  }
  const known = ALERT_FORMATS.find((one) => one === format);
  if (known === undefined) throw invalidField('format', 'unknown', `use one of ${ALERT_FORMATS.join(', ')}`);
  return known;
}
