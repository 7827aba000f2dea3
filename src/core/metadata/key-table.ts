/**
 * The replicated table of the keys with which callers reach functions that have `access: key` (table.ts
 * describes the interface). It stores only the hash of each secret. Within a function, names and hashes are
 * unique.
 *
 *   KT1  A key belongs to a function's uid, and is deleted with it.
 *   KT2  A change advances the spec index, the log index of the last change of functions, because data planes
 *        receive keys in the same stream as functions.
 */
import type { FunctionUid } from '../../lib/ids.ts';
import { addLanes, hashLane, hashText, subtractLanes, type Lanes } from '../../lib/lanes.ts';
import { limits } from '../../lib/limits.ts';
import { KeyIndex } from '../access/key-index.ts';
import type { CallerKey } from '../model/functions/access.ts';
import type { BackupEntry, CreateKey, RevokeKey } from '../model/metadata.ts';
import { canonical } from '../model/canonical.ts';
import type { FunctionTable } from './function-table.ts';
import { NO_REQUEST, type Executed, type ReplicatedTable } from './table.ts';

type Command = CreateKey | RevokeKey;

interface Snapshot {
  /** This is absent if there are no keys. */
  readonly keys?: readonly CallerKey[];
}

export class KeyTable implements ReplicatedTable<Command, Snapshot> {
  readonly kinds = ['create-key', 'revoke-key'] as const;
  readonly #functions: FunctionTable;
  readonly #index = new KeyIndex<CallerKey>();
  readonly #byName = new Map<string, CallerKey>();
  /** The hash of the table: a sum of the hashes of its rows, by which replicas compare their states. */
  #lanes: Lanes = [0, 0, 0, 0];

  constructor(functions: FunctionTable) {
    this.#functions = functions;
  }

  get size(): number {
    return this.#index.size;
  }

  /** A hash of all keys, with which data planes compare their copy. */
  get digest(): number {
    return this.#index.digest;
  }

  get(uid: FunctionUid, name: string): CallerKey | undefined {
    return this.#byName.get(`${uid} ${name}`);
  }

  /** Returns a function's keys, sorted by name. */
  of(uid: FunctionUid): readonly CallerKey[] {
    return this.#index.of(uid).sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Returns all keys, in no particular order. */
  all(): readonly CallerKey[] {
    return this.#index.all();
  }

  apply(command: Command, index: number): Executed {
    const uid = this.#functions.get(command.function)?.uid;
    if (uid === undefined) return { outcome: { kind: 'not-found' } };
    const named = this.get(uid, command.name);
    if (command.kind === 'revoke-key') {
      if (named === undefined) return { outcome: { kind: 'no-key' } };
      this.#remove(named);
      return this.#changed(named, true, index);
    }
    const { name, hash, createdMs } = command;
    if (named !== undefined || this.#index.find(uid, hash) !== undefined)
      return { outcome: { kind: 'key-exists' } };
    if (this.#index.size >= limits.keys) return { outcome: { kind: 'too-many-keys' } };
    const key = { uid, name, hash, createdMs };
    this.#add(key);
    return this.#changed(key, false, index);
  }

  /** Deletes the function's keys with it (KT1). */
  onFunctionDeleted(uid: FunctionUid): void {
    for (const key of this.#index.of(uid)) this.#remove(key);
  }

  /** Returns a hash of the command, which tells a retry from another command with the same request id. */
  fingerprint(command: Command): number {
    return hashLane(canonical({ ...command, requestId: undefined, createdMs: undefined }));
  }

  snapshot(): Snapshot {
    return this.size === 0 ? {} : { keys: this.all() };
  }

  restore({ keys = [] }: Snapshot): void {
    for (const key of keys) this.#add(key);
  }

  hash(): Lanes {
    return this.#lanes;
  }

  backup(): Iterable<BackupEntry> {
    if (this.#index.size === 0) return [];
    return this.#functions.list().flatMap((record) =>
      this.of(record.uid).map(({ name, hash, createdMs }): CreateKey => {
        return { kind: 'create-key', requestId: NO_REQUEST, function: record.name, name, hash, createdMs };
      }),
    );
  }

  /** Advances the spec index, because data planes receive keys in the same stream as functions (KT2). */
  #changed(key: CallerKey, isRevoked: boolean, index: number): Executed {
    this.#functions.advance(index);
    return { outcome: { kind: 'done' }, keyChange: { key, isRevoked } };
  }

  #add(key: CallerKey): void {
    this.#index.add(key);
    this.#byName.set(`${key.uid} ${key.name}`, key);
    this.#lanes = addLanes(this.#lanes, hashText(canonical(key)));
  }

  #remove(key: CallerKey): void {
    this.#index.remove(key);
    this.#byName.delete(`${key.uid} ${key.name}`);
    this.#lanes = subtractLanes(this.#lanes, hashText(canonical(key)));
  }
}
