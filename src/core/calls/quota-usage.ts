/**
 * The leader's count of the bytes that open asynchronous calls take under each quota. A quota limits all
 * functions whose names begin with its prefix. scheduler.ts updates the counts, and sends those with a limit
 * for the queue to the data planes.
 */
import type { FunctionUid } from '../../lib/ids.ts';
import type { QueueQuota } from '../model/call.ts';
import type { Quota } from '../model/cluster/quota.ts';
import { reaches } from '../model/cluster/token.ts';
import type { QueueUsage } from './usage.ts';

/** One quota's count. `limit` is infinite if it does not limit the queue. */
type Row = Omit<QueueQuota, 'bytes'> & { bytes: number };

export class QuotaUsage {
  readonly #usage: QueueUsage;
  readonly #nameOf: (uid: FunctionUid) => string | undefined;
  #rows: readonly Row[] = [];
  #limited: readonly Row[] = [];
  /**
   * The bytes that were counted for each function with open calls, and the quotas in which they were counted.
   * The quotas are stored here because a deleted function has no name by which to find them, and its calls
   * count until they are canceled.
   */
  readonly #accounts = new Map<FunctionUid, { readonly rows: readonly Row[]; bytes: number }>();

  constructor(usage: QueueUsage, nameOf: (uid: FunctionUid) => string | undefined) {
    this.#usage = usage;
    this.#nameOf = nameOf;
  }

  /** The quotas that limit the queue. */
  get limited(): readonly QueueQuota[] {
    return this.#limited;
  }

  bytesOf(prefix: string): number {
    return this.#rows.find((row) => row.prefix === prefix)?.bytes ?? 0;
  }

  /** Returns the quotas that apply to the function, or undefined if no quota limits the queue. */
  of(uid: FunctionUid): readonly QueueQuota[] | undefined {
    return this.#limited.length === 0 ? undefined : (this.#accounts.get(uid)?.rows ?? this.#rowsOf(uid));
  }

  /** Replaces the quotas, and counts all open calls again. */
  set(quotas: readonly Quota[]): void {
    this.#rows = quotas.map(({ prefix, limits }) => ({
      prefix,
      limit: limits.queueBytes ?? Number.POSITIVE_INFINITY,
      bytes: 0,
    }));
    this.#limited = this.#rows.filter(({ limit }) => Number.isFinite(limit));
    this.#accounts.clear();
    for (const uid of this.#usage.accounts) this.changed(uid);
  }

  /** Call this when the function's open calls have changed. */
  changed(uid: FunctionUid): void {
    if (this.#rows.length === 0) return;
    const { calls, bytes } = this.#usage.openOf(uid);
    const account = this.#accounts.get(uid) ?? { rows: this.#rowsOf(uid), bytes: 0 };
    for (const row of account.rows) row.bytes += bytes - account.bytes;
    account.bytes = bytes;
    if (calls === 0) this.#accounts.delete(uid);
    else this.#accounts.set(uid, account);
  }

  #rowsOf(uid: FunctionUid): readonly Row[] {
    const name = this.#nameOf(uid) ?? '';
    return this.#rows.filter((row) => reaches(row, name));
  }
}
