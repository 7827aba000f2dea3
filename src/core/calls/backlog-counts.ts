/**
 * Chooses the counts of open (not yet ended) asynchronous calls that the leader sends to data planes, which
 * admit new calls by them (admission.ts). Only crowded functions are listed: those that use much of the
 * queue, or are near their limit. The counts go out with scheduler.ts's periodic message to the data planes,
 * and at once if a limit is near.
 */
import type { FunctionUid } from '../../lib/ids.ts';
import type { Backlogs, CrowdedFunction } from '../model/call.ts';
import { roomOf, type Occupancy } from './shares.ts';
import type { QueueUsage } from './usage.ts';

/** Data planes receive the counts with every change of a function that has room for fewer calls than this. */
const NEAR_CALLS = 10_000;
/** They also receive them each time that the records of open calls have grown by this part of their limit. */
const BYTES_STEP = 1 / 64;
/**
 * A function with open calls is listed if it has this many, or more than `BYTES_STEP` of the free bytes, or
 * is near its limit.
 */
const MANY_CALLS = 1_000;
/** Once this many functions are listed, one that is merely near its limit is not added. */
const MAX_CROWDED = 2_000;

export class BacklogCounts {
  readonly #usage: QueueUsage;
  readonly #occupancyOf: (uid: FunctionUid) => Occupancy;
  readonly #crowded = new Set<FunctionUid>();
  #addedBytes = 0;
  #isUrgent = false;

  constructor(usage: QueueUsage, occupancyOf: (uid: FunctionUid) => Occupancy) {
    this.#usage = usage;
    this.#occupancyOf = occupancyOf;
  }

  /** Call this when the function's open calls or its settings have changed. */
  changed(uid: FunctionUid, addedBytes = 0): void {
    const occupancy = this.#occupancyOf(uid);
    const { own, total, limit } = occupancy;
    const room = roomOf(occupancy);
    const isNear = room.calls < NEAR_CALLS || room.bytes < limit.bytes * BYTES_STEP;
    const isLarge = own.calls >= MANY_CALLS || own.bytes > (limit.bytes - total.bytes) * BYTES_STEP;
    this.#addedBytes += addedBytes;
    this.#isUrgent ||= isNear || this.#addedBytes > limit.bytes * BYTES_STEP;
    if (own.calls === 0 || !(isNear || isLarge)) this.#crowded.delete(uid);
    else if (isLarge || this.#crowded.size < MAX_CROWDED) this.#crowded.add(uid);
  }

  /** Returns whether the counts must be sent at once, and resets that. */
  takeIsUrgent(): boolean {
    const isUrgent = this.#isUrgent;
    this.#isUrgent = false;
    if (isUrgent) this.#addedBytes = 0;
    return isUrgent;
  }

  /** The listed functions that have no room for another call like their present ones. */
  get full(): FunctionUid[] {
    return [...this.#crowded].filter((uid) => placesOf(this.#occupancyOf(uid)) === 0);
  }

  counts(): Pick<Backlogs, 'total' | 'bytes' | 'crowded'> {
    const crowded = Array.from(this.#crowded, (uid): CrowdedFunction => {
      const { own } = this.#occupancyOf(uid);
      return { uid, calls: own.calls, bytes: own.bytes };
    });
    return { total: this.#usage.open.calls, bytes: this.#usage.open.bytes, crowded };
  }
}

/** Returns the room as a number of calls, for calls of the function's present average size. */
function placesOf(occupancy: Occupancy): number {
  const { calls, bytes } = roomOf(occupancy);
  const { own } = occupancy;
  return Math.min(calls, Math.floor((bytes * own.calls) / Math.max(1, own.bytes)));
}
