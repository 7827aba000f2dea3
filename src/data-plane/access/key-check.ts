/** Finds the key of a secret. Hashing costs more than the rest of the gate, so the secrets of valid keys are remembered, only in memory. */
import { hash } from 'node:crypto';
import type { KeyIndex } from '../../core/access/key-index.ts';
import { RecentMap } from '../../core/access/recent-map.ts';
import type { CallerIdentity, RoutedKey } from '../../core/model/access.ts';
import type { Digest, FunctionUid } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';

export class KeyCheck {
  /** V8 compares a map's keys only if their seeded hashes are equal, so the time does not reveal a prefix of a secret. */
  readonly #remembered = new RecentMap<string, { readonly key: RoutedKey; readonly caller: CallerIdentity }>(
    limits.rememberedTokens,
  );

  /** Every call consults `keys`, so a revocation applies at once. Undefined: the function has no such key. */
  callerOf(secret: string, uid: FunctionUid, keys: KeyIndex): CallerIdentity | undefined {
    const known = this.#remembered.get(secret);
    const key = keys.find(uid, known?.key.hash ?? (hash('sha256', secret) as Digest));
    if (key === undefined) return undefined;
    if (key === known?.key) return known.caller;
    const caller = `key:${key.name}` as const;
    // A header's value is a slice that would keep all headers of its request in memory.
    this.#remembered.set(Buffer.from(secret).toString(), { key, caller });
    return caller;
  }
}
