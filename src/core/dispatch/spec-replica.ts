/**
 * A data plane's copy of the registered functions, with their routes, tags, revisions and the keys of
 * callers. data-plane/tables/tables.ts passes it the leader's messages, and it returns the changes and
 * whether a snapshot must be pulled. A batch has the latest changes, and a snapshot has all functions. A
 * lookup is the leader's reply about one name that the table lacks. An index is a position in the Raft log.
 *
 *   SR1  A batch is applied only if it has the highest fence seen and starts at the table's index. Other
 *        batches are ignored, or lead to a pull.
 *   SR2  For each function, the record with the highest index wins. An older batch does not undo a lookup,
 *        and an older lookup does not restore a deleted function.
 *   SR3  A lookup deletes nothing. Only a batch or a snapshot does.
 *   SR4  A new epoch may start from an earlier point of the log, so indexes of two epochs cannot be compared.
 *        Records of the earlier epoch stay in use until the first snapshot replaces them all, or until a
 *        lookup returns a later function of the same name.
 *   SR5  The same applies if several beacons in a row contradict the table, because the replicas' log was
 *        replaced within an epoch.
 *   SR6  A function with a setting of a later release stays in the table, but no name, route or revision
 *        leads to it.
 *   SR7  A record of a lower version may lack fields, so each leader is asked once for a snapshot while there
 *        is such a record.
 */
import type { FunctionName, FunctionUid, RevisionId } from '../../lib/ids.ts';
import { IssuerUsers } from '../access/issuer-users.ts';
import { KeyIndex } from '../access/key-index.ts';
import { revisionAt, revisionOf, splitAddress } from '../model/functions/address.ts';
import type { SpecBatch, SpecSnapshot } from '../model/messages/broadcast.ts';
import type { LookupReply } from '../model/messages/data-plane-report.ts';
import { compareFence, type Fence, NO_FENCE } from '../model/fence.ts';
import { routingDigest, type RoutedFunction, type RoutedRevision } from '../model/function.ts';
import { CURRENT_VERSION } from '../model/capabilities.ts';
import { versionOfSettings } from '../model/functions/settings.ts';
import { HostRouteTable } from './host-route-table.ts';

/** The change of one function. `before` is undefined for a new one, and `after` for a deleted one. */
export type FunctionChange =
  | { readonly before: RoutedFunction | undefined; readonly after: RoutedFunction }
  | { readonly before: RoutedFunction; readonly after: undefined };

export interface SpecUpdate {
  /** Deletions come first, because a new function may have the name of a deleted one. */
  readonly changes: readonly FunctionChange[];
  readonly pull: boolean;
  /** The message had a lower fence and was refused. */
  readonly fenced: boolean;
  /** The table is not from the leader's log, and the next snapshot replaces it (SR5). */
  readonly isOutdated?: true;
  /** Whether a caller's key may have been revoked. */
  readonly revokes?: true;
}

/** A revision, and the name of its function. */
export interface NamedRevision {
  readonly name: FunctionName;
  readonly revision: RoutedRevision;
}

const NOTHING: SpecUpdate = { changes: [], pull: false, fenced: false };

/**
 * This many beacons in a row must contradict the table (SR5). Fewer may be late, or overtaken by a lookup.
 */
const CONTRADICTIONS = 3;

export class SpecReplica {
  /** The keys of callers. Only batches and snapshots change them. */
  keys: KeyIndex = new KeyIndex();
  /**
   * The public key that verifies vouchers, which are credentials signed by the cluster (wire/voucher.ts). It
   * comes from the latest beacon that had one, or from the table file.
   */
  voucherKey: string | undefined = undefined;
  /** The functions that use each JWT issuer's public keys. */
  readonly issuerUsers: IssuerUsers = new IssuerUsers();
  readonly #byUid = new Map<FunctionUid, RoutedFunction>();
  /**
   * The functions as a list for `save`, cached until one changes. The table file is saved far more often than
   * that, for its endpoints.
   */
  #saved: readonly RoutedFunction[] | undefined;
  readonly #byName = new Map<FunctionName, RoutedFunction>();
  readonly #byRevision = new Map<RevisionId, FunctionUid>();
  readonly #hostRoutes = new HostRouteTable();
  /** The functions whose records are from an earlier epoch or another log (SR4, SR5). */
  #outdated = new Set<FunctionUid>();
  #fence: Fence = NO_FENCE;
  /** The fence under which the table was last complete. */
  #syncedFence: Fence = NO_FENCE;
  /** The fence of the last beacon. A higher one shows a new leader (SR7). */
  #beaconFence: Fence = NO_FENCE;
  #specIndex = 0;
  #synced = false;
  /** A hash of all records, which is compared with the leader's (SR5). */
  #digest = 0;
  #contradictions = 0;
  #lastRevision = 0;

  /**
   * The highest revision id in a batch or snapshot. Ids rise, so a revision with an id up to this one that
   * the table lacks has been deleted.
   */
  get lastRevision(): number {
    return this.#lastRevision;
  }

  /** The table contains all changes up to this index. */
  get specIndex(): number {
    return this.#specIndex;
  }

  get fence(): Fence {
    return this.#fence;
  }

  /** Whether a snapshot or the table file has been applied, and the table has not been outdated since. */
  get synced(): boolean {
    return this.#synced;
  }

  get size(): number {
    return this.#byUid.size;
  }

  get hostRoutes(): Pick<HostRouteTable, 'isEmpty' | 'match'> {
    return this.#hostRoutes;
  }

  find(name: FunctionName): RoutedFunction | undefined {
    return this.#byName.get(name);
  }

  functions(): Iterable<RoutedFunction> {
    return this.#byUid.values();
  }

  get(uid: FunctionUid): RoutedFunction | undefined {
    return this.#byUid.get(uid);
  }

  uidOf(revision: RevisionId): FunctionUid | undefined {
    return this.#byRevision.get(revision);
  }

  revision(id: RevisionId): NamedRevision | undefined {
    const uid = this.#byRevision.get(id);
    const fn = uid === undefined ? undefined : this.#byUid.get(uid);
    return fn === undefined ? undefined : { name: fn.name, revision: revisionOf(fn, id) };
  }

  /**
   * Finds a revision by its address, which is a function's name with a tag or a revision's number
   * (address.ts).
   */
  findRevision(address: FunctionName): NamedRevision | undefined {
    const called = splitAddress(address);
    const fn = called === undefined ? undefined : this.find(called.name);
    if (called === undefined || fn === undefined) return undefined;
    const id = revisionAt(fn, called.which);
    return id === undefined ? undefined : { name: fn.name, revision: revisionOf(fn, id) };
  }

  /** Returns the function that the address names, or one of whose revisions it names. */
  functionAt(address: FunctionName): RoutedFunction | undefined {
    const named = this.#byName.get(address);
    if (named !== undefined) return named;
    const called = this.findRevision(address);
    return called && this.#byName.get(called.name);
  }

  /** Whether the address names a known function or revision. */
  isKnown(address: FunctionName): boolean {
    return this.#byName.has(address) || this.findRevision(address) !== undefined;
  }

  /**
   * Returns the table for its file. It has the fence under which the table was complete, which shows the
   * epoch of its indexes.
   */
  save(): SpecSnapshot {
    const fence = this.#synced ? this.#fence : this.#syncedFence;
    const { keys, voucherKey } = this;
    return {
      fence,
      specIndex: this.#specIndex,
      functions: (this.#saved ??= [...this.#byUid.values()]),
      ...(keys.size > 0 && { keys: keys.all() }),
      ...(voucherKey !== undefined && { voucherKey }),
    };
  }

  /**
   * Compares the table with the leader's beacon. If it is behind or from another log, a snapshot must be
   * pulled.
   */
  onBeacon(
    fence: Fence,
    specIndex: number,
    digest: number = this.#digest,
    keyDigest: number = this.keys.digest,
  ): SpecUpdate {
    if (!this.#accepts(fence)) return { ...NOTHING, fenced: true };
    const isSame = digest === this.#digest && keyDigest === this.keys.digest;
    const differs = specIndex < this.#specIndex || (specIndex === this.#specIndex && !isSame);
    this.#contradictions = this.#synced && differs ? this.#contradictions + 1 : 0;
    if (this.#contradictions === CONTRADICTIONS) {
      this.#outdate();
      return { ...NOTHING, pull: true, isOutdated: true };
    }
    const isPartial = compareFence(fence, this.#beaconFence) > 0 && [...this.functions()].some(lacksFields);
    this.#beaconFence = fence;
    return { ...NOTHING, pull: !this.#synced || isPartial || specIndex > this.#specIndex };
  }

  onBatch(batch: SpecBatch): SpecUpdate {
    if (!this.#accepts(batch.fence)) return { ...NOTHING, fenced: true };
    if (!this.#synced) return { ...NOTHING, pull: true };
    if (batch.specIndex <= this.#specIndex) return NOTHING;
    if (batch.prevSpecIndex !== this.#specIndex) return { ...NOTHING, pull: true };
    this.#specIndex = batch.specIndex;
    this.#noteRevisions(batch.put);
    const { keyChanges = [] } = batch;
    for (const { key, isRevoked } of keyChanges) {
      if (isRevoked) this.keys.remove(key);
      else this.keys.add(key);
    }
    for (const uid of batch.deleted) for (const key of this.keys.of(uid)) this.keys.remove(key);
    const revokes = keyChanges.some(({ isRevoked }) => isRevoked);
    return { ...NOTHING, changes: this.#apply(batch.deleted, batch.put), ...(revokes && { revokes }) };
  }

  onSnapshot(snapshot: SpecSnapshot): SpecUpdate {
    if (!this.#accepts(snapshot.fence)) return { ...NOTHING, fenced: true };
    if (this.#synced && snapshot.specIndex < this.#specIndex) return NOTHING;
    this.#synced = true;
    this.#specIndex = snapshot.specIndex;
    this.#noteRevisions(snapshot.functions);
    const uids = new Set(snapshot.functions.map(({ uid }) => uid));
    const deleted: FunctionUid[] = [];
    for (const { uid, specIndex } of this.#byUid.values()) {
      // A record from a lookup that is newer than the snapshot stays (SR2).
      const isBeyond = specIndex > snapshot.specIndex && !this.#outdated.has(uid);
      if (!uids.has(uid) && !isBeyond) deleted.push(uid);
    }
    const changes = this.#apply(deleted, snapshot.functions);
    this.#outdated = new Set();
    this.voucherKey ??= snapshot.voucherKey;
    const earlier = this.keys;
    this.keys = new KeyIndex();
    for (const key of snapshot.keys ?? []) this.keys.add(key);
    const revokes = earlier.size > 0 && earlier.digest !== this.keys.digest;
    return { ...NOTHING, changes, ...(revokes && { revokes }) };
  }

  /**
   * Applies the leader's reply about one address. If the address is unknown afterwards, there is no such
   * function or revision.
   */
  onLookup({ fence, record }: LookupReply): SpecUpdate {
    if (!this.#accepts(fence)) return { ...NOTHING, fenced: true };
    if (record === undefined) return NOTHING;
    // The table is at a later index and lacks the function, so it was deleted since.
    if (this.#synced && record.specIndex <= this.#specIndex && !this.#byUid.has(record.uid)) return NOTHING;
    return { ...NOTHING, changes: this.#apply([], [record]) };
  }

  /**
   * Adopts a higher fence, and returns false for a lower one. On a higher epoch the present records stay in
   * use until a snapshot replaces them (SR4).
   */
  #accepts(fence: Fence): boolean {
    const order = compareFence(fence, this.#fence);
    if (order <= 0) return order === 0;
    if (fence.epoch > this.#fence.epoch && this.#fence.epoch > 0) this.#outdate();
    this.#fence = fence;
    return true;
  }

  /** Marks all records as outdated. They stay in use until a snapshot replaces them (SR4, SR5). */
  #outdate(): void {
    if (this.#synced) this.#syncedFence = this.#fence;
    this.#synced = false;
    this.#specIndex = 0;
    this.#lastRevision = 0;
    this.#outdated = new Set(this.#byUid.keys());
  }

  #noteRevisions(functions: readonly RoutedFunction[]): void {
    for (const { revisions } of functions)
      this.#lastRevision = Math.max(this.#lastRevision, revisions.at(-1)?.id ?? 0);
  }

  #apply(deleted: readonly FunctionUid[], put: readonly RoutedFunction[]): FunctionChange[] {
    const changes: FunctionChange[] = [];
    for (const uid of deleted) this.#remove(uid, changes);
    for (const fn of put) this.#put(fn, changes);
    return changes;
  }

  #put(fn: RoutedFunction, changes: FunctionChange[]): void {
    const before = this.#byUid.get(fn.uid);
    const isOutdated = this.#outdated.delete(fn.uid);
    if (before !== undefined && !isOutdated && !isNewer(fn, before)) {
      // The name may be free now: a lookup brought this record while an outdated function, now deleted, had
      // its name.
      if (!this.#byName.has(before.name) && isEnforceable(before)) this.#byName.set(before.name, before);
      return;
    }
    for (const { id } of before?.revisions ?? []) this.#byRevision.delete(id);
    for (const { id } of fn.revisions) this.#byRevision.set(id, fn.uid);
    this.#byUid.set(fn.uid, fn);
    if (before !== undefined) this.issuerUsers.remove(before);
    this.issuerUsers.add(fn);
    this.#saved = undefined;
    this.#digest =
      (this.#digest + routingDigest(fn) - (before === undefined ? 0 : routingDigest(before))) >>> 0;
    // If two functions have had the same name, it belongs to the later one.
    if ((this.#byName.get(fn.name)?.uid ?? 0) <= fn.uid) this.#byName.set(fn.name, fn);
    if (before !== undefined && isEnforceable(before)) this.#hostRoutes.remove(before);
    if (isEnforceable(fn)) this.#hostRoutes.add(fn);
    else this.#hide(fn);
    changes.push({ before, after: fn });
  }

  /**
   * Removes the index entries that lead to a function with a setting of a later release. Its record stays
   * (SR6).
   */
  #hide(fn: RoutedFunction): void {
    for (const { id } of fn.revisions) this.#byRevision.delete(id);
    if (this.#byName.get(fn.name) === fn) this.#byName.delete(fn.name);
  }

  #remove(uid: FunctionUid, changes: FunctionChange[]): void {
    const before = this.#byUid.get(uid);
    if (before === undefined) return;
    for (const { id } of before.revisions) this.#byRevision.delete(id);
    this.#byUid.delete(uid);
    this.issuerUsers.remove(before);
    this.#saved = undefined;
    this.#digest = (this.#digest - routingDigest(before)) >>> 0;
    if (this.#byName.get(before.name) === before) this.#byName.delete(before.name);
    if (isEnforceable(before)) this.#hostRoutes.remove(before);
    changes.push({ before, after: undefined });
  }
}

/** Whether a leader of an older release has built the record (SR7). */
const lacksFields = ({ version }: RoutedFunction): boolean => version < CURRENT_VERSION;

/** Whether this release knows all of the function's settings (SR6). */
const isEnforceable = ({ settings }: RoutedFunction): boolean =>
  versionOfSettings(settings) <= CURRENT_VERSION;

/**
 * Whether `fn` replaces `before`. It may do so at the same index, if a later release has built it (SR7), or
 * if its routes have settled since: the leader has recorded in `settled` that they serve.
 */
function isNewer(fn: RoutedFunction, before: RoutedFunction): boolean {
  if (fn.specIndex !== before.specIndex) return fn.specIndex > before.specIndex;
  // When a rollback or a change of traffic is confirmed, its routes replace the settled ones and keep their
  // index.
  const isConfirmed =
    fn.settled?.specIndex === before.settled?.specIndex && before.settled?.isChoice === true;
  if (isConfirmed && fn.settled?.isChoice === undefined) return true;
  return (fn.settled?.specIndex ?? 0) > (before.settled?.specIndex ?? 0) || fn.version > before.version;
}
