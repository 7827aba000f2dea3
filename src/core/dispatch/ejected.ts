/**
 * Endpoints that this data plane does not use, without an instruction from the leader. {@link EndpointPhase} has the reasons. All but
 * quarantined ones are tried again after a pause.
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

  /** @returns false if the endpoint is already withdrawn or quarantined */
  eject(state: EndpointState, phase: EjectedPhase, nowMs: number): boolean {
    if (state.phase === 'withdrawing' || state.phase === 'quarantined') return false;
    if (state.phase === 'serving' || state.phase === 'checking' || phase === 'failing') {
      state.backoffMs = this.#pauseMs(state, phase);
      state.retryAtMs = nowMs + state.backoffMs;
    }
    state.phase = phase;
    this.#states.add(state);
    return true;
  }

  #pauseMs({ backoffMs }: EndpointState, phase: EjectedPhase): number {
    if (phase === 'outlier') return limits.outlierPauseMs;
    if (phase !== 'refused') return this.#retryMaxMs;
    return Math.min(backoffMs === 0 ? this.#retryMs : backoffMs * 2, this.#retryMaxMs);
  }

  /** The leader published the endpoint again. Its worker has confirmed that it runs, which says nothing about its responses. */
  putAgain(state: EndpointState): void {
    if (state.phase !== 'refused' && state.phase !== 'withdrawing') return;
    state.phase = state.isQuarantined ? 'quarantined' : 'serving';
    if (state.isQuarantined) this.#states.add(state);
    else this.#states.delete(state);
  }

  /** Resets its pause. @returns whether it was silent or being checked, and serves again */
  answered(state: EndpointState): boolean {
    state.answers++;
    state.backoffMs = 0;
    state.timeouts = 0;
    if (state.phase !== 'silent' && state.phase !== 'checking') return false;
    this.#states.delete(state);
    state.phase = 'serving';
    return true;
  }

  /** @returns false if the endpoint needs no check, or may be blocked by a slow upload */
  beginCheck(state: EndpointState): boolean {
    if ((state.phase !== 'serving' && state.phase !== 'outlier') || state.slowBodies > 0) return false;
    this.#states.delete(state);
    state.phase = 'checking';
    return true;
  }

  /** @returns whether it is ejected */
  endCheck(state: EndpointState, isAlive: boolean, nowMs: number): boolean {
    if (!isAlive && state.slowBodies === 0) return this.eject(state, 'silent', nowMs);
    state.phase = 'serving';
    return false;
  }

  forget(state: EndpointState): void {
    this.#states.delete(state);
  }

  /** When the next endpoint is tried again; Infinity if there is none. */
  nextMs(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const state of this.#states)
      if (state.phase !== 'quarantined') next = Math.min(next, state.retryAtMs);
    return next;
  }

  /** Returns the endpoints whose pause is over to service. */
  takeDue(nowMs: number): EndpointState[] {
    return this.#take(({ phase, retryAtMs }) => phase !== 'quarantined' && retryAtMs <= nowMs);
  }

  /** Returns a revision's outliers to service before their pause is over. */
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
