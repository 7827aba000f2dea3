/**
 * The replicated table of HTTPS for callers: the ACME account, the certificates, and the state of their
 * orders (table.ts describes the interface). It only stores the edits that the leader decides (core/https).
 * Private keys are ciphertext.
 *
 * ACME is the protocol of certificate authorities, and an order is the process of obtaining one certificate.
 * A pause delays all requests to the authority, and a budget tracks one of its rate limits.
 */
import { addLanes, hashLane, hashText, subtractLanes, type Lanes } from '../../lib/lanes.ts';
import { limits } from '../../lib/limits.ts';
import { CertificateIndex } from '../model/cluster/certificate-index.ts';
import type { AcmeAccount, Backoff, Certificate, HostOrder, HttpsEdit } from '../model/cluster/https.ts';
import type { BackupEntry, EditHttps } from '../model/metadata.ts';
import { canonical } from '../model/canonical.ts';
import { NO_REQUEST, type Executed, type ReplicatedTable } from './table.ts';

interface Snapshot {
  /** The edits that fill an empty table. */
  readonly https?: readonly HttpsEdit[];
}

/** The number of orders or budgets in one edit of a snapshot or a backup. */
const PART_ROWS = 200;

export type ReadonlyCertificates = Omit<CertificateIndex<Certificate>, 'add' | 'remove'>;

export class HttpsTable implements ReplicatedTable<EditHttps, Snapshot> {
  readonly kinds = ['edit-https'] as const;
  readonly #certificates = new CertificateIndex<Certificate>();
  readonly #orders = new Map<string, HostOrder>();
  readonly #budgets = new Map<string, number>();
  #account: AcmeAccount | undefined;
  #pause: Backoff | undefined;
  /** The hash of the table: a sum of the hashes of its rows, by which replicas compare their states. */
  #lanes: Lanes = [0, 0, 0, 0];
  /** The sum of the hashes of all certificates' fingerprints. */
  #fingerprints = 0;

  get account(): AcmeAccount | undefined {
    return this.#account;
  }

  get pause(): Backoff | undefined {
    return this.#pause;
  }

  get certificates(): ReadonlyCertificates {
    return this.#certificates;
  }

  get orders(): ReadonlyMap<string, HostOrder> {
    return this.#orders;
  }

  get budgets(): ReadonlyMap<string, number> {
    return this.#budgets;
  }

  /** Whether the cluster orders certificates, or has some. */
  get isInUse(): boolean {
    return this.#account?.isEnabled === true || this.#certificates.size > 0;
  }

  /**
   * The thumbprint (hash) of the account's key. Data planes need it to answer the authority's challenges,
   * which prove that a host name leads here. It is empty while the cluster orders nothing.
   */
  get thumbprint(): string {
    return this.#account?.isEnabled === true ? this.#account.thumbprint : '';
  }

  /** A hash of all that data planes receive, or 0 if there is nothing. */
  get digest(): number {
    return (this.#fingerprints + (this.thumbprint === '' ? 0 : hashLane(this.thumbprint))) >>> 0;
  }

  /** Returns the host's certificate that was obtained from the authority, and not uploaded. */
  orderedFor(host: string): Certificate | undefined {
    return this.#certificates.named(host).find(({ isUploaded }) => !isUploaded);
  }

  /** Returns the ids of the data keys that encrypt the account and the certificates. */
  dataKeyIds(): string[] {
    const all = [this.#account?.key, this.#account?.binding?.hmacKey];
    return [...all, ...this.#certificates.all().map(({ key }) => key)].flatMap((key) => key?.dataKey ?? []);
  }

  apply({ edit }: EditHttps): Executed {
    const isStored = (fingerprint: string): boolean => this.#certificates.get(fingerprint) !== undefined;
    const added = edit.certificates?.filter(({ fingerprint }) => !isStored(fingerprint)).length ?? 0;
    if (this.#certificates.size + added - (edit.removed?.filter(isStored).length ?? 0) > limits.certificates)
      return { outcome: { kind: 'too-many-certificates' } };
    this.#edit(edit);
    return { outcome: { kind: 'done' }, isHttpsChanged: true };
  }

  #edit({ account, pause, certificates, removed, orders, closed, budgets }: HttpsEdit): void {
    if (account !== undefined) this.#account = this.#replaced(this.#account, account ?? undefined);
    if (pause !== undefined) this.#pause = this.#replaced(this.#pause, pause ?? undefined);
    for (const fingerprint of removed ?? []) this.#setCertificate(fingerprint, undefined);
    for (const one of certificates ?? []) this.#setCertificate(one.fingerprint, one);
    for (const host of closed ?? []) this.#set(this.#orders, host, undefined);
    for (const order of orders ?? []) this.#set(this.#orders, order.host, order);
    for (const [name, fullMs] of Object.entries(budgets ?? {}))
      this.#set(this.#budgets, name, fullMs === 0 ? undefined : fullMs);
  }

  #setCertificate(fingerprint: string, next: Certificate | undefined): void {
    const before = this.#certificates.get(fingerprint);
    // The hash leaves out the chain, which is most of a row, because the fingerprint stands for it.
    this.#replaced(before && { ...before, chain: '' }, next && { ...next, chain: '' });
    const change = Number(next !== undefined) - Number(before !== undefined);
    this.#fingerprints = (this.#fingerprints + change * hashLane(fingerprint)) >>> 0;
    if (next === undefined) this.#certificates.remove(fingerprint);
    else this.#certificates.add(next);
  }

  #set<Row>(rows: Map<string, Row>, key: string, next: Row | undefined): void {
    const entry = (row: Row | undefined): unknown => (row === undefined ? undefined : [key, row]);
    this.#replaced(entry(rows.get(key)), entry(next));
    if (next === undefined) rows.delete(key);
    else rows.set(key, next);
  }

  /** Updates the hash for a replaced row, and returns `next`. */
  #replaced<Row>(before: Row | undefined, next: Row | undefined): Row | undefined {
    if (before !== undefined) this.#lanes = subtractLanes(this.#lanes, hashText(canonical(before)));
    if (next !== undefined) this.#lanes = addLanes(this.#lanes, hashText(canonical(next)));
    return next;
  }

  /**
   * Returns a hash that tells a retry from another command with the same request id. It omits most of the
   * edit, because each attempt of a request has other ciphertext, and finds other rows to remove.
   */
  fingerprint({ edit: { account, certificates = [] } }: EditHttps): number {
    return hashLane([account?.directory, ...certificates.map(({ fingerprint }) => fingerprint)].join());
  }

  snapshot(): Snapshot {
    const https = [
      ...this.#lasting(),
      ...(this.#pause === undefined ? [] : [{ pause: this.#pause }]),
      ...partsOf([...this.#orders.values()]).map((orders) => ({ orders })),
    ];
    return https.length === 0 ? {} : { https };
  }

  restore({ https = [] }: Snapshot): void {
    for (const edit of https) this.#edit(edit);
  }

  hash(): Lanes {
    return this.#lanes;
  }

  /** A backup has no orders and no waits, because they are outdated by the time of a restore. */
  backup(): Iterable<BackupEntry> {
    return this.#lasting().map((edit) => ({ kind: 'edit-https', requestId: NO_REQUEST, edit }));
  }

  /** Returns the edits that both snapshots and backups have. */
  #lasting(): HttpsEdit[] {
    return [
      ...this.#certificates.all().map((one) => ({ certificates: [one] })),
      ...partsOf([...this.#budgets]).map((part) => ({ budgets: Object.fromEntries(part) })),
      ...(this.#account === undefined ? [] : [{ account: this.#account }]),
    ];
  }
}

function partsOf<Row>(rows: readonly Row[]): Row[][] {
  const length = Math.ceil(rows.length / PART_ROWS);
  return Array.from({ length }, (_, i) => rows.slice(i * PART_ROWS, (i + 1) * PART_ROWS));
}
