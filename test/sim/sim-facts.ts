/**
 * The facts in the reports of simulated workers and data planes. With them, the leader asks for connection
 * checks.
 */
import type { ProcessFacts } from '../../src/core/model/messages/process-info.ts';
import type { Clock } from '../../src/ports/system.ts';

export const listenerOf = (worker: string): string => `tcp:${worker}:0`;

/** Processes with the same number share a host. */
export const hostOf = (id: string): string => id.replace(/^\D+/, 'host-');

export const factsOf = (
  { id, clock }: { readonly id: string; readonly clock: Clock },
  listener = '',
): ProcessFacts => ({
  version: 'sim',
  certificates: () => [],
  expiryProblem: () => undefined,
  condition: () => ({ host: hostOf(id), wallMs: clock.wall(), faults: [], listener }),
});
