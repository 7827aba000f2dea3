/**
 * Schedules the endpoint sync, for reporter.ts: a data plane sends a new leader the endpoints that this
 * leader has not confirmed. They are sent before any load, because load without endpoints would make the
 * leader start new sandboxes. They are sent again a second later, because a message may be lost.
 *
 * Workers confirm most endpoints in the meantime. So unless there are few, the first message has only the
 * endpoints of revisions with load (only their scale is decided before reconstruction ends) and the names of
 * all workers (so that the leader waits for them). The rest follows after 250 ms, or two seconds for a large
 * table. The endpoints of a revision that gets load are sent earlier. While many confirmations still arrive,
 * the rest is postponed, because the leader is still processing the reports of the workers.
 */
import type { EndpointReplica } from '../../core/endpoints/endpoint-replica.ts';
import type { RevisionLoad } from '../../core/model/messages/data-plane-report.ts';
import type { RevisionId } from '../../lib/ids.ts';
import { splitSync, type SyncPart } from '../../wire/data-plane-codec.ts';

const AGAIN_MS = 1_000;
const REST_MS = 250;
const LARGE_REST_MS = 2_000;
/**
 * "The rest" are the unconfirmed endpoints that the first message has left out. They are postponed while more
 * than this share of them, or more than this many, are confirmed between two checks.
 */
const CONFIRMED_SHARE = 1 / 4;
const CONFIRMED_COUNT = 1_024;
/** The time between two such checks. */
const LOOK_MS = 500;
/** Up to this many endpoints are sent in one step, because a list of worker names would be as long. */
const SMALL = 16;
const LARGE = 4_096;

export class EndpointSyncer {
  readonly #table: () => EndpointReplica;
  readonly #small: number;
  readonly #large: number;
  /**
   * The number of times that all unconfirmed endpoints are still to be sent. `#dueMs` is the time of the
   * next.
   */
  #left = 0;
  #dueMs = 0;
  /** The revisions whose endpoints were all sent. This is set only while the rest is postponed. */
  #told: Set<RevisionId> | undefined = undefined;
  /** The postponed revisions that have got load, and are being sent now. */
  #early: readonly RevisionId[] = [];
  #isFirst = false;
  /** The number of unconfirmed endpoints at the last check. */
  #seen = 0;

  /** More than `small` endpoints are sent in two steps; with more than `large` the second step is later. */
  constructor(table: () => EndpointReplica, small: number = SMALL, large: number = LARGE) {
    this.#table = table;
    this.#small = small;
    this.#large = large;
  }

  /** Call this for a new leader, or if the leader may have missed a message. */
  begin(nowMs: number): void {
    this.#left = 2;
    this.#dueMs = nowMs;
    this.#isFirst = true;
    this.#told = undefined;
    this.#early = [];
  }

  /**
   * Returns the parts to send before these loads, or undefined if there are none. They stay due until
   * {@link done} is called.
   */
  next(loads: readonly RevisionLoad[], nowMs: number): SyncPart[] | undefined {
    if (this.#left > 0 && nowMs >= this.#dueMs && !this.#isShrinking(nowMs)) return this.#round(loads);
    const told = this.#told;
    if (told === undefined) return undefined;
    this.#early = loads.flatMap(({ revision }) => (told.has(revision) ? [] : [revision]));
    const endpoints = this.#early.flatMap((revision) => this.#table().unconfirmedOf(revision));
    if (endpoints.length > 0) return splitSync(endpoints, []);
    // No further endpoint of these revisions can become unconfirmed under this fence.
    for (const revision of this.#early) told.add(revision);
    this.#early = [];
    return undefined;
  }

  /**
   * Whether the workers still confirm endpoints so fast that the rest should wait. If so, this postpones it.
   */
  #isShrinking(nowMs: number): boolean {
    if (this.#isFirst || this.#told === undefined) return false;
    const { unconfirmed } = this.#table();
    const enough = Math.min(this.#seen * CONFIRMED_SHARE, CONFIRMED_COUNT);
    const isShrinking = unconfirmed > this.#small && this.#seen - unconfirmed > enough;
    this.#seen = unconfirmed;
    if (isShrinking) this.#dueMs = nowMs + LOOK_MS;
    return isShrinking;
  }

  #round(loads: readonly RevisionLoad[]): SyncPart[] {
    const table = this.#table();
    this.#early = [];
    this.#told = undefined;
    this.#seen = table.unconfirmed;
    if (!this.#isFirst || this.#seen <= this.#small) return splitSync(table.unconfirmedEndpoints(), []);
    this.#told = new Set(loads.map(({ revision }) => revision));
    const asked = [...this.#told].flatMap((revision) => table.unconfirmedOf(revision));
    return splitSync(asked, table.workers());
  }

  /** Call this once all parts are sent. */
  done(nowMs: number): void {
    if (this.#early.length > 0) {
      for (const revision of this.#early) this.#told?.add(revision);
      this.#early = [];
      return;
    }
    // A round counts only if it has sent all endpoints, so that the rest is sent twice too.
    if (this.#told === undefined) this.#left--;
    const restMs = this.#seen > this.#large ? LARGE_REST_MS : REST_MS;
    this.#dueMs = nowMs + (this.#told === undefined ? AGAIN_MS : restMs);
    this.#isFirst = false;
  }
}
