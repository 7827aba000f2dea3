/**
 * The replicated table of API tokens (table.ts describes the interface). It stores only the hash of each
 * secret, by which the API finds the token of a call. Names and hashes are unique.
 */
import type { Digest } from '../../lib/ids.ts';
import { addLanes, hashLane, hashText, subtractLanes, type Lanes } from '../../lib/lanes.ts';
import { limits } from '../../lib/limits.ts';
import type { BackupEntry, CreateToken, RevokeToken } from '../model/metadata.ts';
import type { ApiToken } from '../model/cluster/token.ts';
import { canonical } from '../model/canonical.ts';
import { NO_REQUEST, type Executed, type ReplicatedTable } from './table.ts';

type Command = CreateToken | RevokeToken;

interface Snapshot {
  readonly tokens: readonly ApiToken[];
}

export class TokenTable implements ReplicatedTable<Command, Snapshot> {
  readonly kinds = ['create-token', 'revoke-token'] as const;
  readonly #byName = new Map<string, ApiToken>();
  readonly #byHash = new Map<Digest, ApiToken>();
  /** The hash of the table: a sum of the hashes of its rows, by which replicas compare their states. */
  #lanes: Lanes = [0, 0, 0, 0];

  get size(): number {
    return this.#byName.size;
  }

  byHash(hash: Digest): ApiToken | undefined {
    return this.#byHash.get(hash);
  }

  /** Returns all tokens, sorted by name. */
  list(): readonly ApiToken[] {
    return [...this.#byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  apply(command: Command): Executed {
    if (command.kind === 'revoke-token') {
      const token = this.#byName.get(command.name);
      if (token === undefined) return { outcome: { kind: 'not-found' } };
      this.#remove(token);
      return { outcome: { kind: 'done' }, tokenChange: { kind: 'token-revoked', token } };
    }
    const { token } = command;
    if (this.#byName.has(token.name) || this.#byHash.has(token.hash))
      return { outcome: { kind: 'token-exists' } };
    if (this.size >= limits.tokens) return { outcome: { kind: 'too-many-tokens' } };
    this.#add(token);
    return { outcome: { kind: 'done' }, tokenChange: { kind: 'token-created', token } };
  }

  /** Returns a hash of the command, which tells a retry from another command with the same request id. */
  fingerprint(command: Command): number {
    const { requestId: _id, ...content } = command;
    if (content.kind === 'revoke-token') return hashLane(canonical(content));
    // A retry has a later time, and the same lifetime.
    const { createdMs, expiresMs } = content.token;
    return hashLane(
      canonical({ ...content.token, createdMs: 0, expiresMs: expiresMs && expiresMs - createdMs }),
    );
  }

  snapshot(): Snapshot {
    return { tokens: this.list() };
  }

  restore({ tokens }: Snapshot): void {
    for (const token of tokens) this.#add(token);
  }

  hash(): Lanes {
    return this.#lanes;
  }

  backup(): Iterable<BackupEntry> {
    return this.list().map((token) => ({ kind: 'create-token', requestId: NO_REQUEST, token }));
  }

  #add(token: ApiToken): void {
    this.#byName.set(token.name, token);
    this.#byHash.set(token.hash, token);
    this.#lanes = addLanes(this.#lanes, hashText(canonical(token)));
  }

  #remove(token: ApiToken): void {
    this.#byName.delete(token.name);
    this.#byHash.delete(token.hash);
    this.#lanes = subtractLanes(this.#lanes, hashText(canonical(token)));
  }
}
