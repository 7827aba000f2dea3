/**
 * The replicated audit list, which records who changed what through the API (table.ts describes the
 * interface). Most records come with the command that they describe, so that both commit together. When the
 * list is full, the API token with the most records loses its oldest one, so that no token can push out the
 * records of the others.
 */
import { addLanes, hashLane, hashText, subtractLanes, type Lanes } from '../../lib/lanes.ts';
import { limits } from '../../lib/limits.ts';
import type { AuditRecord } from '../model/cluster/audit.ts';
import { mainRevision } from '../model/function.ts';
import type { AddAudit, BackupEntry } from '../model/metadata.ts';
import { canonical } from '../model/canonical.ts';
import { NO_REQUEST, type Executed, type Mutation, type ReplicatedTable } from './table.ts';

interface Snapshot {
  readonly audit?: readonly AuditRecord[];
}

/** The number of records in one entry of a backup, which must fit a command. */
const ENTRY_RECORDS = 500;

export class AuditTable implements ReplicatedTable<AddAudit, Snapshot> {
  readonly kinds = ['add-audit'] as const;
  readonly #records: AuditRecord[] = [];
  /** The number of each token's records. */
  readonly #counts = new Map<string, number>();
  /** The hash of the table: a sum of the hashes of its rows, by which replicas compare their states. */
  #lanes: Lanes = [0, 0, 0, 0];

  /** The records, oldest first. Later commands change this array. */
  get records(): readonly AuditRecord[] {
    return this.#records;
  }

  apply({ records, isRestored }: AddAudit): Executed {
    if (isRestored) this.#merge(records);
    else for (const record of records) this.#add(record);
    this.#trim();
    return { outcome: { kind: 'done' } };
  }

  /**
   * Adds the record that came with a command of another table, unless that was refused or changed nothing.
   */
  onExecuted(record: AuditRecord, command: Mutation, { outcome, change, secretsChange }: Executed): void {
    const isDone = outcome.kind === 'done' || outcome.kind === 'claimed';
    if (!isDone && change === undefined && secretsChange === undefined) return;
    const routed =
      command.kind === 'route-function' && command.routes !== 'keep' ? change?.record : undefined;
    const deployed = outcome.kind === 'put' ? outcome.revision : undefined;
    const revision = routed?.routes.length === 1 ? mainRevision(routed).number : (deployed ?? 0);
    this.#add({ ...record, revision });
    this.#trim();
  }

  /** Returns a hash of the command, which tells a retry from another command with the same request id. */
  fingerprint({ records }: AddAudit): number {
    return hashLane(canonical(records));
  }

  snapshot(): Snapshot {
    return this.#records.length === 0 ? {} : { audit: [...this.#records] };
  }

  restore({ audit = [] }: Snapshot): void {
    for (const record of audit) this.#add(record);
  }

  hash(): Lanes {
    return this.#lanes;
  }

  backup(): Iterable<BackupEntry> {
    const entries: AddAudit[] = [];
    for (let at = 0; at < this.#records.length; at += ENTRY_RECORDS) {
      const records = this.#records.slice(at, at + ENTRY_RECORDS);
      entries.push({ kind: 'add-audit', requestId: NO_REQUEST, records, isRestored: true });
    }
    return entries;
  }

  /** Adds records from a backup at their places in time, except those that the list already has. */
  #merge(records: readonly AuditRecord[]): void {
    const times = new Set(records.map(({ wallMs }) => wallMs));
    const known = new Set(this.#records.filter(({ wallMs }) => times.has(wallMs)).map(canonical));
    for (const record of records) if (!known.has(canonical(record))) this.#add(record);
    this.#records.sort((a, b) => a.wallMs - b.wallMs);
  }

  #add(record: AuditRecord): void {
    this.#records.push(record);
    this.#counts.set(record.token, (this.#counts.get(record.token) ?? 0) + 1);
    this.#lanes = addLanes(this.#lanes, hashText(canonical(record)));
  }

  #trim(): void {
    while (this.#records.length > limits.auditRecords) {
      const most = Math.max(...this.#counts.values());
      const at = this.#records.findIndex(({ token }) => this.#counts.get(token) === most);
      for (const record of this.#records.splice(at, 1)) {
        if (most === 1) this.#counts.delete(record.token);
        else this.#counts.set(record.token, most - 1);
        this.#lanes = subtractLanes(this.#lanes, hashText(canonical(record)));
      }
    }
  }
}
