/**
 * The replicated table of the hosts that `baton host` manages, with their join tokens and their certificate
 * authority (table.ts describes the interface). The leader decides each edit (core/hosts) for one version of
 * the table, and the table refuses an edit for any other version. So no decision takes effect on a state that
 * it has not seen.
 */
import { addLanes, hashLane, hashText, subtractLanes, type Lanes } from '../../lib/lanes.ts';
import { limits } from '../../lib/limits.ts';
import type { Host, HostsCluster, JoinToken, RemovedHost } from '../model/cluster/host.ts';
import type { BackupEntry, EditHosts } from '../model/metadata.ts';
import { canonical } from '../model/canonical.ts';
import type { Executed, ReplicatedTable } from './table.ts';

interface Header {
  /** The number of edits. */
  readonly version: number;
  /** The version of the last edit that changed the configuration of all hosts. */
  readonly sharedVersion: number;
  /** The highest number that a host has had. Numbers are not used again. */
  readonly lastNumber: number;
  readonly cluster?: HostsCluster | undefined;
}

export interface HostsSnapshot extends Header {
  readonly rows: readonly Host[];
  /** The removed hosts, oldest first. */
  readonly removed: readonly RemovedHost[];
  readonly tokens: readonly JoinToken[];
}

interface Snapshot {
  readonly hosts?: HostsSnapshot;
}

export type HostsView = Omit<HostTable, 'apply' | 'restore'>;

export class HostTable implements ReplicatedTable<EditHosts, Snapshot> {
  readonly kinds = ['edit-hosts'] as const;
  #header: Header = { version: 0, sharedVersion: 0, lastNumber: 0 };
  readonly #rows = new Map<number, Host>();
  readonly #removed = new Map<number, RemovedHost>();
  readonly #tokens = new Map<string, JoinToken>();
  /** The numbers of present and removed hosts, by the hash of their agent's secret. */
  readonly #bySecret = new Map<string, number>();
  /** The hash of the table: a sum of the hashes of its rows, by which replicas compare their states. */
  #lanes: Lanes = [0, 0, 0, 0];

  get version(): number {
    return this.#header.version;
  }

  get sharedVersion(): number {
    return this.#header.sharedVersion;
  }

  get lastNumber(): number {
    return this.#header.lastNumber;
  }

  /**
   * The settings for all hosts. They are undefined before the API call `InitHosts` has set up the cluster.
   */
  get cluster(): HostsCluster | undefined {
    return this.#header.cluster;
  }

  get size(): number {
    return this.#rows.size;
  }

  /** Returns the hosts, in the order of their joins. */
  list(): readonly Host[] {
    return [...this.#rows.values()];
  }

  get(number: number): Host | undefined {
    return this.#rows.get(number);
  }

  numberOf(secretHash: string): number | undefined {
    return this.#bySecret.get(secretHash);
  }

  /** Returns the hosts that were removed last, oldest first. */
  listRemoved(): readonly RemovedHost[] {
    return [...this.#removed.values()];
  }

  removed(number: number): RemovedHost | undefined {
    return this.#removed.get(number);
  }

  /** Returns the join tokens, oldest first. */
  listTokens(): readonly JoinToken[] {
    return [...this.#tokens.values()];
  }

  token(hash: string): JoinToken | undefined {
    return this.#tokens.get(hash);
  }

  apply({ version, edit }: EditHosts): Executed {
    const before = this.#header;
    if (version !== before.version + 1)
      return { outcome: { kind: 'generation-mismatch', generation: before.version } };
    const { hosts = [], removed = [], tokens = [], droppedTokens = [] } = edit;
    this.#header = {
      version,
      sharedVersion: edit.isShared === true ? version : before.sharedVersion,
      lastNumber: Math.max(before.lastNumber, ...hosts.map(({ number }) => number)),
      cluster: edit.cluster ?? before.cluster,
    };
    for (const host of hosts) this.#putHost(this.#rows, { ...host, version });
    for (const number of removed) this.#remove(number, version);
    for (const hash of droppedTokens) this.#set(this.#tokens, hash, undefined);
    for (const token of tokens) this.#set(this.#tokens, token.hash, token);
    return { outcome: { kind: 'done' } };
  }

  /** Returns a hash of the command, which tells a retry from another command with the same request id. */
  fingerprint({ version, edit }: EditHosts): number {
    return hashLane(canonical({ version, edit }));
  }

  snapshot(): Snapshot {
    if (this.version === 0) return {};
    return {
      hosts: { rows: this.list(), removed: this.listRemoved(), tokens: this.listTokens(), ...this.#header },
    };
  }

  restore({ hosts }: Snapshot): void {
    if (hosts === undefined) return;
    const { rows, removed, tokens, ...header } = hosts;
    this.#header = header;
    for (const host of rows) this.#putHost(this.#rows, host);
    for (const host of removed) this.#putHost(this.#removed, host);
    for (const token of tokens) this.#set(this.#tokens, token.hash, token);
  }

  hash(): Lanes {
    return this.version === 0 ? this.#lanes : addLanes(this.#lanes, hashText(canonical(this.#header)));
  }

  /** A backup has no hosts, because it is restored into a cluster that has its own. */
  backup(): Iterable<BackupEntry> {
    return [];
  }

  #putHost<Row extends RemovedHost>(rows: Map<number, Row>, host: Row): void {
    this.#bySecret.delete(rows.get(host.number)?.secretHash ?? '');
    if (host.secretHash !== '') this.#bySecret.set(host.secretHash, host.number);
    this.#set(rows, host.number, host);
  }

  #remove(number: number, version: number): void {
    const host = this.#rows.get(number);
    if (host === undefined) return;
    const { address, isReplica, secretHash, dataPlanes } = host;
    this.#set(this.#rows, number, undefined);
    this.#set(this.#removed, number, {
      number,
      address,
      isReplica,
      secretHash,
      version,
      ...(dataPlanes !== undefined && { dataPlanes }),
    });
    const [oldest] = this.#removed.values();
    if (oldest === undefined || this.#removed.size <= limits.removedHosts) return;
    this.#bySecret.delete(oldest.secretHash);
    this.#set(this.#removed, oldest.number, undefined);
  }

  /** Sets a row, or deletes it if `row` is undefined, and updates the hash. */
  #set<Key, Row>(rows: Map<Key, Row>, key: Key, row: Row | undefined): void {
    const before = rows.get(key);
    if (before !== undefined) this.#lanes = subtractLanes(this.#lanes, hashText(canonical(before)));
    if (row === undefined) return void rows.delete(key);
    rows.set(key, row);
    this.#lanes = addLanes(this.#lanes, hashText(canonical(row)));
  }
}
