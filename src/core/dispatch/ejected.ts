/**
 * Endpoints that this data plane does not use, without an instruction from the leader. `refused` ones are tried again with growing pauses,
 * `silent` ones after the longest pause or when they answer, `quarantined` ones never. These are reported to the leader; one that
 * is being checked is not.
 */
import type { SandboxId } from '../../lib/ids.ts';
import type { EndpointState } from './endpoint.ts';

type Phase = 'refused' | 'silent' | 'quarantined';

export class EjectedEndpoints {
  readonly #states = new Set<EndpointState>();
  readonly #retryMs: number;
  readonly #retryMaxMs: number;

  constructor(retryMs: number, retryMaxMs: number) {
    this.#retryMs = retryMs;
    this.#retryMaxMs = retryMaxMs;
  }

  /** @returns false if the endpoint is already withdrawn or quarantined */
  eject(state: EndpointState, phase: Phase, nowMs: number): boolean {
    if (state.phase === 'withdrawing' || state.phase === 'quarantined') return false;
    if (phase === 'quarantined' || state.phase === 'serving' || state.phase === 'checking') {
      const pauseMs = state.backoffMs === 0 ? this.#retryMs : state.backoffMs * 2;
      state.backoffMs = phase === 'silent' ? this.#retryMaxMs : Math.min(pauseMs, this.#retryMaxMs);
      state.retryAtMs = nowMs + state.backoffMs;
    }
    state.phase = phase;
    this.#states.add(state);
    return true;
  }

  /** The leader published the endpoint again: it serves, unless it is quarantined. That its worker has it says nothing about a hanging one. */
  putAgain(state: EndpointState): void {
    if (state.phase === 'silent' || state.phase === 'checking') return;
    state.phase = state.isQuarantined ? 'quarantined' : 'serving';
    if (state.isQuarantined) this.#states.add(state);
    else this.#states.delete(state);
  }

  /** Resets its pause. @returns whether it was silent or being checked, and serves again */
  answered(state: EndpointState): boolean {
    state.answers++;
    state.backoffMs = 0;
    state.checks = 0;
    if (state.phase !== 'silent' && state.phase !== 'checking') return false;
    this.#states.delete(state);
    state.phase = 'serving';
    return true;
  }

  /** @returns false if the endpoint does not serve, or may be blocked by a slow upload */
  beginCheck(state: EndpointState): boolean {
    if (state.phase !== 'serving' || state.slowBodies > 0) return false;
    state.phase = 'checking';
    state.checks++;
    return true;
  }

  /** @returns false if the result is outdated */
  endCheck(state: EndpointState, isAlive: boolean, nowMs: number): boolean {
    if (state.phase !== 'checking') return false;
    if (!isAlive && state.slowBodies === 0) return this.eject(state, 'silent', nowMs);
    // Other requests that were sent before the check cause no further one.
    state.answers++;
    state.phase = 'serving';
    return true;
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
    const due = [...this.#states].filter(
      ({ phase, retryAtMs }) => phase !== 'quarantined' && retryAtMs <= nowMs,
    );
    for (const state of due) {
      this.#states.delete(state);
      state.phase = 'serving';
    }
    return due;
  }

  ids(isQuarantined: boolean): SandboxId[] {
    const wanted = [...this.#states].filter(({ phase }) => (phase === 'quarantined') === isQuarantined);
    return wanted.map(({ endpoint }) => endpoint.sandbox);
  }
}
