/**
 * Finds the function's key that matches the secret which a caller has sent, for gate.ts. A function with
 * `access: key` admits only callers with one of its keys. The data plane's table of keys has only the hashes
 * of their secrets. Hashing costs more than the other access checks, so the secrets of valid keys are
 * remembered, only in memory.
 */
import { hash } from 'node:crypto';
import type { KeyIndex } from '../../core/access/key-index.ts';
import { RecentMap } from '../../core/access/recent-map.ts';
import type { CallerIdentity, RoutedKey } from '../../core/model/functions/access.ts';
import type { Digest, FunctionUid } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';

export class KeyCheck {
  /**
   * The valid secrets that were seen recently. V8 compares a map's keys only if their seeded hashes are
   * equal, so the time of a lookup does not reveal a prefix of a secret.
   */
  readonly #remembered = new RecentMap<string, { readonly key: RoutedKey; readonly caller: CallerIdentity }>(
    limits.rememberedTokens,
  );

  /**
   * Returns the caller's identity, or undefined if the function has no such key. Every call consults `keys`,
   * so a revocation applies at once.
   */
  callerOf(secret: string, uid: FunctionUid, keys: KeyIndex): CallerIdentity | undefined {
    const known = this.#remembered.get(secret);
    const key = keys.find(uid, known?.key.hash ?? (hash('sha256', secret) as Digest));
    if (key === undefined) return undefined;
    if (key === known?.key) return known.caller;
    const caller = `key:${key.name}` as const;
    // The secret is copied, because a header's value is a slice that would keep all headers of its request in
    // memory.
    this.#remembered.set(Buffer.from(secret).toString(), { key, caller });
    return caller;
  }
}
