/** Codecs for the keys of callers, and for the usage of rate limits. */
import type { CallerKey, KeyChange, RateUsage, RoutedKey } from '../core/model/functions/access.ts';
import type { CreateKey, RequestId, RevokeKey } from '../core/model/metadata.ts';
import { functionName, functionUid, type Digest } from '../lib/ids.ts';
import type * as wire from './gen/baton/v1/metadata.ts';
import { digestFrom, digestTo } from './spec-codec.ts';
import { WireError } from './wire-error.ts';

/**
 * Data planes receive one line for each key. A leader encodes all keys in one step, and text is faster than
 * messages.
 */
const LINE = /^([+-])(\d{1,16}) ([a-z0-9-]{1,63}) ([0-9a-f]{64})$/;
/** An upper bound. */
export const KEY_LINE_BYTES = 150;

const lineOf = ({ uid, name, hash }: RoutedKey, sign: string): string => `${sign}${uid} ${name} ${hash}`;

export function keyChangesTo(changes: readonly KeyChange[] = []): string | undefined {
  return changes.map(({ key, isRevoked }) => lineOf(key, isRevoked ? '-' : '+')).join('\n') || undefined;
}

export function keysTo(keys: readonly RoutedKey[] = []): string | undefined {
  return keys.map((key) => lineOf(key, '+')).join('\n') || undefined;
}

export function keyChangesFrom(text: string): KeyChange[] {
  return text.split('\n').map((line) => {
    const [, sign, uid, name, hash] = LINE.exec(line) ?? [];
    if (name === undefined) throw new WireError('malformed', 'keys');
    return { key: { uid: functionUid(Number(uid)), name, hash: hash as Digest }, isRevoked: sign === '-' };
  });
}

export function usageFrom(rows: readonly { uid: number; subject: string; count: number }[]): RateUsage[] {
  return rows.map(({ uid, subject, count }) => ({ uid: functionUid(uid), subject, count }));
}

export function createKeyFrom(message: wire.CreateKey, requestId: RequestId): CreateKey {
  const { hash, createdMs } = message;
  return { ...revokeKeyFrom(message, requestId), kind: 'create-key', hash: digestFrom(hash), createdMs };
}

export function revokeKeyFrom(message: wire.RevokeKey, requestId: RequestId): RevokeKey {
  return { kind: 'revoke-key', requestId, function: functionName(message.function), name: message.name };
}

export const storedKeyTo = (key: CallerKey): wire.CallerKey => ({ ...key, hash: digestTo(key.hash) });

export function storedKeyFrom({ uid, name, hash, createdMs }: wire.CallerKey): CallerKey {
  return { uid: functionUid(uid), name, hash: digestFrom(hash), createdMs };
}
