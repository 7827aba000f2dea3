/**
 * The replicated table of secrets, and of the data keys that encrypt them (table.ts describes the interface).
 * It has only ciphertext. Secrets are stored by the function's name, so they can exist before and after the
 * function. Live secrets are in use, and staged ones wait for the next deployment.
 */
import type { FunctionName } from '../../lib/ids.ts';
import { addLanes, hashLane, hashText, subtractLanes, type Lanes } from '../../lib/lanes.ts';
import type { BackupEntry, PutSecrets, RestoreSecrets, SecretCommand } from '../model/metadata.ts';
import {
  differingKeys,
  edited,
  exceededLimit,
  findSecret,
  nextSecrets,
  stampOf,
  type DataKey,
  type FunctionSecrets,
} from '../model/functions/secret.ts';
import { canonical } from '../model/canonical.ts';
import { NO_REQUEST, type Executed, type MetadataLimits, type ReplicatedTable } from './table.ts';

interface Snapshot {
  readonly dataKeys: readonly DataKey[];
  readonly secrets: readonly FunctionSecrets[];
}

const DONE: Executed = { outcome: { kind: 'done' } };

export class SecretTable implements ReplicatedTable<SecretCommand, Snapshot> {
  readonly kinds = ['put-secrets', 'restore-secrets', 'put-data-keys'] as const;
  readonly #byName = new Map<FunctionName, FunctionSecrets>();
  #dataKeys: readonly DataKey[] = [];
  /** The hash of the table: a sum of the hashes of its rows, by which replicas compare their states. */
  #lanes: Lanes = [0, 0, 0, 0];
  readonly #otherUses: () => readonly string[];

  /** @param otherUses returns the ids of the data keys that other tables need */
  constructor(otherUses: () => readonly string[] = () => []) {
    this.#otherUses = otherUses;
  }

  /** The data keys, oldest first. The last one encrypts new values. */
  get dataKeys(): readonly DataKey[] {
    return this.#dataKeys;
  }

  of(name: FunctionName): FunctionSecrets {
    return this.#byName.get(name) ?? { name, live: [], staged: undefined };
  }

  /**
   * Returns the stamp of the function's live secrets: a number that identifies their values without revealing
   * them.
   */
  stampOf(name: FunctionName): number {
    return stampOf(this.#byName.get(name)?.live ?? []);
  }

  /** Returns the secrets of all functions, sorted by name. */
  list(): readonly FunctionSecrets[] {
    return [...this.#byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  apply(command: SecretCommand, _index: number, bounds: MetadataLimits): Executed {
    if (command.kind === 'put-secrets') return this.#edit(command, bounds);
    if (command.kind === 'restore-secrets') return this.#restoreList(command, bounds);
    const remaining = this.#dataKeys.filter(({ id }) => !command.retired.includes(id));
    this.#dataKeys = [...new Map([...remaining, ...command.keys].map((key) => [key.id, key])).values()];
    return DONE;
  }

  /** Makes the staged secrets live. It is part of the command that deploys the function. */
  applyDeployment(name: FunctionName): Pick<Executed, 'secretsChange'> {
    const current = this.#byName.get(name);
    if (current?.staged === undefined) return {};
    return this.#replace({ name, live: current.staged, staged: undefined });
  }

  /**
   * Deletes a function's secrets. This is called only for a preview, a temporary copy of a function. Other
   * secrets outlast their function.
   */
  onFunctionDeleted(name: FunctionName): void {
    this.#replace({ name, live: [], staged: undefined });
  }

  #edit(command: PutSecrets, bounds: MetadataLimits): Executed {
    const current = this.of(command.name);
    const isStored = (key: string): boolean =>
      (findSecret(current.live, key) ?? findSecret(nextSecrets(current), key)) !== undefined;
    if (!command.remove.every(isStored)) return { outcome: { kind: 'not-found' } };
    return this.#replaceWithin(edited(current, command), bounds);
  }

  /**
   * Stores secrets from a backup. Live ones are refused if the function has any secrets, and staged ones if
   * it has staged ones.
   */
  #restoreList({ name, stage, secrets }: RestoreSecrets, bounds: MetadataLimits): Executed {
    const current = this.of(name);
    if (stage ? current.staged !== undefined : this.#byName.has(name))
      return { outcome: { kind: 'out-of-order' } };
    return this.#replaceWithin({ ...current, [stage ? 'staged' : 'live']: secrets }, bounds);
  }

  #replaceWithin(next: FunctionSecrets, bounds: MetadataLimits): Executed {
    if (!this.#byName.has(next.name) && this.#byName.size >= bounds.functions)
      return { outcome: { kind: 'too-many-functions' } };
    if (exceededLimit(next) !== undefined) return { outcome: { kind: 'too-many-secrets' } };
    return { ...DONE, ...this.#replace(next) };
  }

  #replace(next: FunctionSecrets): Pick<Executed, 'secretsChange'> {
    const { name } = next;
    const before = this.of(name);
    if (this.#byName.delete(name)) this.#lanes = subtractLanes(this.#lanes, hashText(canonical(before)));
    if (next.live.length > 0 || next.staged !== undefined) this.#add(next);
    const live = differingKeys(before.live, next.live);
    const keys = live.length > 0 ? live : differingKeys(nextSecrets(before), nextSecrets(next));
    return keys.length === 0 ? {} : { secretsChange: { name, keys, isLive: live.length > 0 } };
  }

  #add(secrets: FunctionSecrets): void {
    this.#byName.set(secrets.name, secrets);
    this.#lanes = addLanes(this.#lanes, hashText(canonical(secrets)));
  }

  /**
   * Returns a hash that tells a retry from another command with the same request id. Each attempt of a
   * request encrypts with other nonces, so the ciphertext is left out.
   */
  fingerprint(command: SecretCommand): number {
    if (command.kind === 'put-data-keys') return hashLane(command.kind);
    const { kind, name, stage } = command;
    if (kind === 'restore-secrets') return hashLane(canonical([kind, name, stage, stampOf(command.secrets)]));
    return hashLane(canonical([kind, name, stage, command.remove, command.digest]));
  }

  snapshot(): Snapshot {
    return { dataKeys: this.#dataKeys, secrets: [...this.#byName.values()] };
  }

  restore({ dataKeys, secrets }: Snapshot): void {
    this.#dataKeys = dataKeys;
    for (const row of secrets) this.#add(row);
  }

  hash(): Lanes {
    if (this.#dataKeys.length === 0) return this.#lanes;
    return addLanes(this.#lanes, hashText(canonical(this.#dataKeys)));
  }

  /**
   * A backup has only the data keys that it needs. If it has no secrets, certificates or other encrypted
   * values, it has none, so its restore does not need the key file that decrypts them.
   */
  backup(): Iterable<BackupEntry> {
    const requestId = NO_REQUEST;
    const entries = this.list().flatMap(({ name, live, staged }): RestoreSecrets[] => {
      const entry = { kind: 'restore-secrets', requestId, name, stage: false, secrets: live } as const;
      return [
        ...(live.length === 0 ? [] : [entry]),
        ...(staged === undefined ? [] : [{ ...entry, stage: true, secrets: staged }]),
      ];
    });
    const used = new Set([
      ...entries.flatMap(({ secrets }) => secrets.map(({ dataKey }) => dataKey)),
      ...this.#otherUses(),
    ]);
    const keys = this.#dataKeys.filter(({ id }) => used.has(id));
    return keys.length === 0
      ? entries
      : [{ kind: 'put-data-keys', requestId, keys, retired: [] }, ...entries];
  }
}
