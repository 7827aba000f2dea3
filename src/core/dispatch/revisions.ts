/**
 * The table of the revisions that a dispatcher (dispatcher.ts) knows, and their loads (requests in flight and
 * queued), which it reports to the leader. Of a revision without endpoints, requests, load and owning data
 * plane, only the settings for routing are stored. Its other state is created when needed and dropped
 * afterwards, because functions keep many revisions that are never called.
 */
import { assert } from '../../lib/assert.ts';
import type { RevisionId, SandboxId } from '../../lib/ids.ts';
import type { Prng } from '../../lib/prng.ts';
import type { RevisionLoad, SandboxUse } from '../model/messages/data-plane-report.ts';
import type { RoutingSpec } from '../model/function.ts';
import type { Distances } from './nearness.ts';
import { RevisionDispatch } from './revision-dispatch.ts';
import { countStreams } from './streams.ts';

/**
 * The wait of the oldest queued synchronous request is reported once it is this long. If it is shorter, the
 * leader has probably seen the queue begin, and can time the wait itself.
 */
const LONG_WAIT_MS = 1_000;

function reportedLoad<T>(state: RevisionDispatch<T>, inFlight: number, nowMs: number): RevisionLoad {
  const streams = countStreams(state.dispatched, nowMs);
  const load = streams === 0 ? state.loadWith(inFlight) : { streams, ...state.loadWith(inFlight) };
  const oldest = state.queue.head;
  if (oldest?.calls !== 0 || nowMs - oldest.arrivedMs < LONG_WAIT_MS) return load;
  return { waitedMs: Math.round(nowMs - oldest.arrivedMs), ...load };
}

export class Revisions<T> {
  readonly #random: Prng;
  readonly #distances: Distances;
  readonly #routings = new Map<RevisionId, RoutingSpec>();
  readonly #states = new Map<RevisionId, RevisionDispatch<T>>();
  /** The revisions that have load now, or had some since the last sample. */
  readonly #active = new Set<RevisionDispatch<T>>();

  constructor(random: Prng, distances: Distances) {
    this.#distances = distances;
    this.#random = random;
  }

  isKnown(id: RevisionId): boolean {
    return this.#routings.has(id);
  }

  /** Stores the revision's settings for routing. Returns false if it already had the same. */
  know(id: RevisionId, routing: RoutingSpec): boolean {
    const known = this.#routings.get(id);
    const keys = Object.keys(routing) as (keyof RoutingSpec)[];
    if (known !== undefined && keys.every((key) => known[key] === routing[key])) return false;
    this.#routings.set(id, routing);
    return true;
  }

  forget(id: RevisionId): void {
    this.#routings.delete(id);
  }

  /** Returns the revision's state, or undefined if only its settings are stored. */
  get(id: RevisionId): RevisionDispatch<T> | undefined {
    return this.#states.get(id);
  }

  /** Returns the revision's state, and creates it if necessary, even for an unknown revision. */
  obtain(id: RevisionId, nowMs: number): RevisionDispatch<T> {
    return this.#states.getOrInsertComputed(
      id,
      () => new RevisionDispatch(id, this.#routings.get(id), this.#random, this.#distances, nowMs),
    );
  }

  /**
   * Returns the revision's state, and creates it if necessary. Returns undefined for an unknown revision that
   * has no state.
   */
  obtainKnown(id: RevisionId, nowMs: number): RevisionDispatch<T> | undefined {
    return this.#states.get(id) ?? (this.#routings.has(id) ? this.obtain(id, nowMs) : undefined);
  }

  /**
   * Returns the state of a revision that has an endpoint or a queued request, and therefore must have one.
   */
  existing(id: RevisionId): RevisionDispatch<T> {
    const state = this.#states.get(id);
    assert(state !== undefined, 'a revision with endpoints or a queue has a state');
    return state;
  }

  /** Call this after anything that may have changed the revision's load. */
  measure(state: RevisionDispatch<T>, nowMs: number): void {
    state.load.set(state.inFlight, nowMs);
    if (state.inFlight > 0 || state.queue.length > 0) this.#active.add(state);
  }

  /** Drops the revision's state if it has no endpoints, requests, load or owner. */
  tidy(state: RevisionDispatch<T>, nowMs: number): void {
    state.load.set(state.inFlight, nowMs);
    if (!state.isVacant) return;
    this.#states.delete(state.id);
    this.#active.delete(state);
  }

  /**
   * Returns the loads to report. With `restart`, a new measuring interval begins ({@link Dispatcher.loads}).
   */
  loads(nowMs: number, restart: boolean): RevisionLoad[] {
    const loads: RevisionLoad[] = [];
    for (const state of this.#active) {
      const mean = restart ? state.load.sample(nowMs) : state.load.value;
      // A mean may round to 0, but a worker that stops must learn of every running asynchronous call.
      const inFlight = Math.max(mean, Math.min(1, state.callsInFlight));
      const queued = state.queue.length;
      if (restart) state.mix?.review(state.dispatched, nowMs);
      if (inFlight > 0 || queued > 0) loads.push(reportedLoad(state, inFlight, nowMs));
      if (restart && queued === 0 && state.load.idle) {
        this.#active.delete(state);
        this.tidy(state, nowMs);
      }
    }
    return loads;
  }

  load(revision: RevisionId): RevisionLoad {
    const state = this.#states.get(revision);
    return state?.loadWith(state.inFlight) ?? { revision, inFlight: 0, queued: 0 };
  }

  ownedBy(dataPlane: string): RevisionDispatch<T>[] {
    return [...this.#states.values()].filter(({ owner }) => owner?.dataPlane === dataPlane);
  }

  /** Returns the serving endpoints on unreachable workers whose revisions have queued requests. */
  unreachable(): SandboxId[] {
    return [...this.#active]
      .flatMap(({ queue, endpoints }) => (queue.length > 0 ? [...endpoints] : []))
      .filter(({ verdict, phase }) => verdict === 'unreachable' && phase === 'serving')
      .map(({ endpoint }) => endpoint.sandbox);
  }

  /**
   * Returns the ready endpoints with an open request that was sent by `sentMs`, so that the leader stops idle
   * ones first. A revision with one endpoint is left out, because the leader has no choice there.
   */
  busy(sentMs: number): SandboxUse[] {
    return [...this.#active]
      .filter(({ endpoints }) => endpoints.size > 1)
      .flatMap((state) => [...state.busySince(sentMs)])
      .map(({ endpoint, inFlight }) => ({ sandbox: endpoint.sandbox, inFlight }));
  }

  presentLoads(): RevisionLoad[] {
    const loads = Array.from(this.#active, ({ id }) => this.load(id));
    return loads.filter(({ inFlight, queued }) => inFlight + queued > 0);
  }

  totals(): { readonly inFlight: number; readonly queued: number } {
    let inFlight = 0;
    let queued = 0;
    for (const state of this.#active) {
      inFlight += state.inFlight;
      queued += state.queue.length;
    }
    return { inFlight, queued };
  }
}
