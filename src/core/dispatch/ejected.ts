/**
 * The ejected endpoints are those that this data plane has stopped using by its own decision, without an
 * instruction from the leader. {@link EndpointPhase} lists the reasons. All but quarantined ones are tried
 * again after a pause. dispatcher.ts and health.ts decide when to eject, and this class changes the phases
 * and times the pauses.
 *
 * An endpoint has `refused` a connection, is `silent` because it did not react to a check (a test request) or
 * keeps timing out, or is an `outlier` because it fails more often than the revision's other sandboxes. A
 * `failing` one is an outlier that has not recovered. A `quarantined` one has a request that can never be
 * ended.
 */
import type { RevisionId, SandboxId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { EndpointPhase, EndpointState } from './endpoint.ts';

export type EjectedPhase = Exclude<EndpointPhase, 'serving' | 'withdrawing' | 'checking'>;

export class EjectedEndpoints {
  readonly #states = new Set<EndpointState>();
  readonly #retryMs: number;
  readonly #retryMaxMs: number;

  constructor(retryMs: number, retryMaxMs: number) {
    this.#retryMs = retryMs;
    this.#retryMaxMs = retryMaxMs;
  }

  /** Ejects the endpoint. Returns false if it is already withdrawn or quarantined. */
  eject(state: EndpointState, phase: EjectedPhase, nowMs: number): boolean {
    if (state.phase === 'withdrawing' || state.phase === 'quarantined') return false;
    // An endpoint that is ejected already keeps its pause, unless it now counts as failing.
    if (state.phase === 'serving' || state.phase === 'checking' || phase === 'failing') {
      state.backoffMs = this.#pauseMs(state, phase);
      state.retryAtMs = nowMs + state.backoffMs;
    }
    state.phase = phase;
    this.#states.add(state);
    return true;
  }

  /**
   * Returns the pause before the endpoint is tried again. It doubles with each refused connection, up to a
   * maximum.
   */
  #pauseMs({ backoffMs }: EndpointState, phase: EjectedPhase): number {
    if (phase === 'outlier') return limits.outlierPauseMs;
    if (phase !== 'refused') return this.#retryMaxMs;
    return Math.min(backoffMs === 0 ? this.#retryMs : backoffMs * 2, this.#retryMaxMs);
  }

  /**
   * Call this when the leader has published the endpoint again. Its worker has confirmed that it runs, which
   * proves nothing about its responses, so a silent or failing one stays ejected.
   */
  putAgain(state: EndpointState): void {
    if (state.phase !== 'refused' && state.phase !== 'withdrawing') return;
    state.phase = state.isQuarantined ? 'quarantined' : 'serving';
    if (state.isQuarantined) this.#states.add(state);
    else this.#states.delete(state);
  }

  /**
   * Call this for each response, which resets the endpoint's pause.
   * @returns whether it was silent or being checked, and now serves again
   */
  answered(state: EndpointState): boolean {
    state.answers++;
    state.backoffMs = 0;
    state.timeouts = 0;
    if (state.phase !== 'silent' && state.phase !== 'checking') return false;
    this.#states.delete(state);
    state.phase = 'serving';
    return true;
  }

  /** Begins a check. Returns false if the endpoint needs none, or may be blocked by a slow upload. */
  beginCheck(state: EndpointState): boolean {
    if ((state.phase !== 'serving' && state.phase !== 'outlier') || state.slowBodies > 0) return false;
    this.#states.delete(state);
    state.phase = 'checking';
    return true;
  }

  /** Ends a check, and returns whether the endpoint is ejected. */
  endCheck(state: EndpointState, isAlive: boolean, nowMs: number): boolean {
    if (!isAlive && state.slowBodies === 0) return this.eject(state, 'silent', nowMs);
    state.phase = 'serving';
    return false;
  }

  forget(state: EndpointState): void {
    this.#states.delete(state);
  }

  /** Returns when the next endpoint is tried again, or Infinity if there is none. */
  nextMs(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const state of this.#states)
      if (state.phase !== 'quarantined') next = Math.min(next, state.retryAtMs);
    return next;
  }

  /** Puts the endpoints whose pause is over back into service, and returns them. */
  takeDue(nowMs: number): EndpointState[] {
    return this.#take(({ phase, retryAtMs }) => phase !== 'quarantined' && retryAtMs <= nowMs);
  }

  /** Puts a revision's outliers back into service before their pause is over, and returns them. */
  takeOutliers(revision: RevisionId): EndpointState[] {
    return this.#take(
      ({ phase, endpoint }) => endpoint.revision === revision && (phase === 'outlier' || phase === 'failing'),
    );
  }

  #take(isTaken: (state: EndpointState) => boolean): EndpointState[] {
    const taken = [...this.#states].filter(isTaken);
    for (const state of taken) {
      this.#states.delete(state);
      state.phase = 'serving';
    }
    return taken;
  }

  ids(phases: readonly EndpointPhase[]): SandboxId[] {
    const wanted = [...this.#states].filter(({ phase }) => phases.includes(phase));
    return wanted.map(({ endpoint }) => endpoint.sandbox);
  }
}
