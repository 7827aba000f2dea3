/**
 * Counts asynchronous calls from their admission until the leader's index of open calls has them. The index
 * follows the store with a delay, so concurrent submissions would otherwise exceed a limit. Data planes use
 * this (admission.ts), and so does the leader for the calls that it makes.
 */
import type { FunctionUid } from '../../lib/ids.ts';
import type { CallRequest, QueueQuota } from '../model/call.ts';
import { reaches } from '../model/cluster/token.ts';
import { NO_USE, plus, type Use } from './shares.ts';

/** The assumed size of a record's key and header. */
const RECORD_OVERHEAD_BYTES = 400;

/** Estimates the size of a new call's record. */
export function recordBytesOf({ target, headers, body }: Omit<CallRequest, 'address'>): number {
  const headerBytes = headers.reduce((sum, [name, value]) => sum + name.length + value.length, 0);
  return RECORD_OVERHEAD_BYTES + target.length + headerBytes + body.length;
}

/** A call that has been admitted, and that the leader's index does not have yet. */
export interface Admitted extends Use {
  readonly uid: FunctionUid;
  readonly name: string;
  /** The number of the call's first record, which is infinite while that is being written. */
  seq: number;
}

export class Uncounted {
  total: Use = NO_USE;
  readonly #calls = new Set<Admitted>();
  readonly #uses = new Map<FunctionUid, Use>();
  readonly #names = new Map<FunctionUid, string>();

  of(uid: FunctionUid): Use {
    return this.#uses.get(uid) ?? NO_USE;
  }

  /**
   * Returns a quota, which limits the functions with one prefix, with their uncounted calls added to its use.
   */
  addedTo(quota: QueueQuota): QueueQuota {
    let { bytes } = quota;
    for (const [uid, name] of this.#names) if (reaches(quota, name)) bytes += this.of(uid).bytes;
    return { ...quota, bytes };
  }

  admit({ uid, name }: Pick<Admitted, 'uid' | 'name'>, bytes: number): Admitted {
    const call = { uid, name, bytes, calls: 1, seq: Number.POSITIVE_INFINITY };
    this.#calls.add(call);
    this.#add(call, 1);
    return call;
  }

  release(call: Admitted): void {
    if (this.#calls.delete(call)) this.#add(call, -1);
  }

  /** Call this when the leader's index has all records up to `seq`. */
  counted(seq: number): void {
    for (const call of this.#calls) if (call.seq <= seq) this.release(call);
  }

  #add(call: Admitted, times: number): void {
    const own = plus(this.of(call.uid), call, times);
    this.total = plus(this.total, call, times);
    if (own.calls === 0) this.#uses.delete(call.uid);
    else this.#uses.set(call.uid, own);
    if (own.calls === 0) this.#names.delete(call.uid);
    else this.#names.set(call.uid, call.name);
  }
}
