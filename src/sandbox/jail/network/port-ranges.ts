/** Host ports as the intervals of a set of the packet filter. */
import type { HostPorts } from '../../../lib/host-ports.ts';

/** @returns first and last ports, in order; the ranges neither overlap nor touch */
export function rangesOf(ports: HostPorts): readonly (readonly [number, number])[] {
  const sorted = [...new Set('only' in ports ? ports.only : ports.except)].toSorted((a, b) => a - b);
  if ('only' in ports) {
    const lasts = sorted.filter((port, i) => sorted[i + 1] !== port + 1);
    return sorted
      .filter((port, i) => sorted[i - 1] !== port - 1)
      .map((first, i) => [first, lasts[i] ?? first]);
  }
  const bounds = [0, ...sorted, 65_536];
  return bounds
    .slice(1)
    .map((bound, i) => [(bounds[i] ?? 0) + 1, bound - 1] as const)
    .filter(([from, to]) => from <= to);
}

/** The same for `nft`. */
export function portElements(ports: HostPorts): readonly string[] {
  return rangesOf(ports).map(([from, to]) => (from === to ? `${from}` : `${from}-${to}`));
}
