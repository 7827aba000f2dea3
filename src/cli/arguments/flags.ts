/** Parsers for the values of flags. */
import { isAddressRange } from '../../config/address-range.ts';
import { hostNetworksField, portListField } from '../../config/jail-network.ts';
import { parseSourceFlag, type Sources } from '../../config/sources.ts';
import { isCallId } from '../../lib/call-id.ts';
import { millisecondsOf } from '../../lib/quantities.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { usage } from './usage.ts';

export { usage };

export function wholeNumber(
  flag: string,
  hint = 'use 0 or a positive whole number',
): (text: string) => number {
  return (text) => {
    if (/^\d{1,12}$/.test(text)) return Number(text);
    throw usage(flag, `${JSON.stringify(text)} is not a whole number`, hint);
  };
}

/** Parses a percentage of a function's requests. */
export function percentage(flag: string): (text: string) => number {
  return (text) => {
    const [, amount] = /^(\d{1,3})%?$/.exec(text) ?? [];
    if (amount !== undefined && Number(amount) <= 100) return Number(amount);
    throw usage(flag, `${JSON.stringify(text)} is not a percentage`, 'use a whole number from 0 to 100');
  };
}

/** Parses 500ms, 60s, 5m or 1h. @returns ms */
export function duration(flag: string): (text: string) => number {
  return (text) => {
    const ms = millisecondsOf(text);
    if (ms !== undefined) return ms;
    throw usage(flag, `${JSON.stringify(text)} is not a duration`, 'use a value such as 500ms, 60s or 5m');
  };
}

/** Parses a duration, or a number of milliseconds. */
export function milliseconds(flag: string): (text: string) => number {
  return (text) => (/^\d{1,12}$/.test(text) ? Number(text) : duration(flag)(text));
}

const DATE =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d?)(:\d\d(?::\d\d(?:\.\d+)?)?)?)? ?(?:Z|UTC|GMT)?(?:([+-]\d\d)(?::?(\d\d))?)?$/i;

/**
 * An ISO 8601 date, also as baton prints it. Without a zone it is in UTC, like every time that baton prints.
 * NaN: it is none.
 */
function dateMsOf(text: string): number {
  const [, day, hour = '00', rest = ':00', zoneHours = '+00', zoneMinutes = '00'] =
    DATE.exec(text.trim()) ?? [];
  // Date.parse reads 30 February as a day in March.
  if (day === undefined || new Date(day).getUTCDate() !== Number(day.slice(-2))) return Number.NaN;
  return Date.parse(`${day}T${hour.padStart(2, '0')}${rest}${zoneHours}:${zoneMinutes}`);
}

const WITHOUT_ZONE = /[T ][\d:.]+$/i;

function localOffsetAt(atMs: number): string {
  const minutes = -new Date(atMs).getTimezoneOffset();
  return `${minutes < 0 ? '-' : '+'}${new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16)}`;
}

/** Parses a duration before now, or a date. @returns ms since 1970 */
export function pointInTime(flag: string, terminal: Pick<Terminal, 'err'>): (text: string) => number {
  return (text) => {
    const agoMs = millisecondsOf(text);
    if (agoMs !== undefined) return Math.max(0, Date.now() - agoMs);
    const atMs = dateMsOf(text);
    if (!Number.isNaN(atMs)) {
      const offset = localOffsetAt(atMs);
      if (WITHOUT_ZONE.test(text.trim()) && offset !== '+00:00')
        terminal.err(`${flag}: ${text.trim()} is read as UTC; append ${offset} for local time\n`);
      return Math.max(0, atMs);
    }
    throw usage(
      flag,
      `${JSON.stringify(text)} is not a time`,
      'use a value such as 10m, 2030-01-31T08:00 (UTC) or 2030-01-31T08:00+01:00',
    );
  };
}

/** A header that was cut from the output of curl ends in a carriage return. */
export function callIdFlag(text: string): string {
  if (isCallId(text.trim())) return text.trim();
  throw usage(
    '--call-id',
    `${JSON.stringify(text)} is not a call id`,
    'copy the X-Call-Id header of the response',
  );
}

/** Parses IP addresses and ranges, one each time that the flag is given. */
export function addressRanges(
  flag: string,
): (text: string, before: readonly string[] | undefined) => readonly string[] {
  return (text, before) => {
    if (isAddressRange(text)) return collect(text, before);
    throw usage(
      flag,
      `${JSON.stringify(text)} is not an IP address or range`,
      'write 127.0.0.1 or 10.0.0.0/8',
    );
  };
}

/** Parses `all`, `none` or `5432,6379`. Lists add up if the flag is repeated. */
export function hostPorts(
  flag: string,
): (text: string, before: 'all' | readonly number[] | undefined) => 'all' | readonly number[] {
  return (text, before) => {
    if (text === 'all') return text;
    const ports = listOf(text).map((word) => (/^\d+$/.test(word) ? Number(word) : Number.NaN));
    const all = [...new Set([...(before === 'all' || text === 'none' ? [] : (before ?? [])), ...ports])];
    if (portListField.safeParse(all).success) return all;
    throw usage(flag, `${JSON.stringify(text)} is not a list of ports`, 'write all, none or 5432,6379');
  };
}

/** Parses `none` or `172.17.0.0/16,10.88.0.2`. Lists add up if the flag is repeated. */
export function hostNetworks(
  flag: string,
): (text: string, before: readonly string[] | undefined) => readonly string[] {
  return (text, before) => {
    const all = text === 'none' ? [] : [...(before ?? []), ...listOf(text)];
    if (hostNetworksField.safeParse(all).success) return all;
    throw usage(flag, `${JSON.stringify(text)} is not a list of IPv4 ranges`, 'write none or 172.17.0.0/16');
  };
}

/**
 * Parses `NAME=URL`, one each time that the flag is given. The error omits the text, which may hold a
 * password.
 */
export function sources(flag: string): (text: string, before: Sources | undefined) => Sources {
  return (text, before) => {
    const source = parseSourceFlag(text);
    if (source !== undefined) return { ...before, ...source };
    throw usage(
      flag,
      'not a name and a NATS URL',
      'write shop=nats://HOST:PORT, or shop=tls://USER:PASSWORD@HOST:PORT',
    );
  };
}

function listOf(text: string): readonly string[] {
  return text === 'none' ? [] : text.split(',').map((word) => word.trim());
}

export function collect(text: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), text];
}
