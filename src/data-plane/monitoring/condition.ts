/**
 * Adds a data plane's own faults and its ports for browsers to the facts that its process reports to the
 * leader. A fault is a present problem that operators should see. parts.ts names the sources of faults, such
 * as failed connections to workers and other data planes, JWT issuers that do not respond, and ports that are
 * taken. The list and its texts are cut to a bounded size.
 */
import type { Fault } from '../../core/model/messages/condition.ts';
import type { PublicPorts } from '../../core/model/cluster/https.ts';
import type { ProcessFacts } from '../../core/model/messages/process-info.ts';
import { limits } from '../../lib/limits.ts';

export interface FaultSource {
  /** Returns the present faults. It is called every few seconds. */
  faults(): readonly Fault[];
}

export function withFaults(
  facts: ProcessFacts | undefined,
  checks: readonly FaultSource[],
  listeners?: FaultSource & { ports(): PublicPorts },
): ProcessFacts | undefined {
  if (facts?.condition === undefined) return facts;
  const { condition } = facts;
  const sources = listeners === undefined ? checks : [...checks, listeners];
  return {
    ...facts,
    ...(listeners && { publicPorts: () => listeners.ports() }),
    condition() {
      const own = condition();
      const faults = [...own.faults, ...sources.flatMap((source) => source.faults())]
        .slice(0, limits.processFaults)
        .map((fault) => ({ ...fault, detail: fault.detail.slice(0, limits.faultChars) }));
      return { ...own, faults };
    },
  };
}
