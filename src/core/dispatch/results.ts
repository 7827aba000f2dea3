/**
 * Collects the latest results of requests at each sandbox, until a report takes them to the leader, which
 * judges hosts by them. health.ts adds them. A row is the results of one sandbox.
 */
import { limits } from '../../lib/limits.ts';
import type { RequestResult, SandboxResults } from '../model/messages/data-plane-report.ts';
import type { EndpointState } from './endpoint.ts';

/** A sandbox that only succeeds is reported at most once in this time. */
const CALM_MS = 1_000;

interface Unreported {
  readonly results: RequestResult[];
  /** When the latest request was sent that has failed. */
  failedMs: number | undefined;
}

export class Results {
  readonly #unreported = new Map<EndpointState, Unreported>();

  add(endpoint: EndpointState, result: RequestResult, sentMs: number): void {
    let row = this.#unreported.get(endpoint);
    if (row === undefined) {
      // The table has room for the rows of eight reports. Successes may fill only half, so that failures find
      // room.
      if (this.#unreported.size >= limits.resultRows * (result === 'succeeded' ? 4 : 8)) return;
      row = { results: [], failedMs: undefined };
      this.#unreported.set(endpoint, row);
    }
    if (result !== 'succeeded') row.failedMs = Math.max(sentMs, row.failedMs ?? sentMs);
    // A full row drops its oldest result, unless it has only successes.
    if (row.results.length === limits.resultsPerRow) {
      if (row.failedMs === undefined) return;
      row.results.shift();
    }
    row.results.push(result);
  }

  /** Takes the rows for one report, the oldest first. The rest waits for the next report. */
  take(nowMs: number): SandboxResults[] {
    const rows: SandboxResults[] = [];
    for (const [state, { results, failedMs }] of this.#unreported) {
      if (failedMs === undefined && !state.outcomes.isFailing && nowMs - state.reportedMs < CALM_MS) continue;
      this.#unreported.delete(state);
      state.reportedMs = nowMs;
      const failedAgoMs = Math.ceil(nowMs - (failedMs ?? nowMs));
      if (rows.push({ sandbox: state.endpoint.sandbox, results, failedAgoMs }) === limits.resultRows) break;
    }
    return rows;
  }
}
