/**
 * Endpoints that the leader has withdrawn and that still have requests in flight. It drains a sandbox that no data plane reports as in use.
 * Streams may stay open for ever, so they count for a limited time; the sandbox then ends them while it is drained.
 */
import type { SandboxId } from '../../lib/ids.ts';
import type { EndpointState } from './endpoint.ts';

export class WithdrawnEndpoints {
  readonly #states = new Set<EndpointState>();
  readonly #streamGraceMs: (state: EndpointState) => number;

  constructor(streamGraceMs: (state: EndpointState) => number) {
    this.#streamGraceMs = streamGraceMs;
  }

  /** If a new leader withdraws it again, the grace of its streams does not begin anew. */
  add(state: EndpointState, nowMs: number): void {
    if (this.#states.has(state)) return;
    state.graceFromMs = nowMs;
    this.#states.add(state);
  }

  delete(state: EndpointState): void {
    this.#states.delete(state);
  }

  inUse(nowMs: number): { readonly sandbox: SandboxId; readonly inFlight: number }[] {
    const inUse: { readonly sandbox: SandboxId; readonly inFlight: number }[] = [];
    for (const state of this.#states) {
      const { endpoint, inFlight, streams, graceFromMs } = state;
      const hasOnlyStreams = inFlight === streams;
      if (hasOnlyStreams && nowMs >= graceFromMs + this.#streamGraceMs(state)) continue;
      inUse.push({ sandbox: endpoint.sandbox, inFlight });
    }
    return inUse;
  }
}
