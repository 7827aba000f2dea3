/**
 * Compares how full two workers are, by the reserved share of their CPU and memory. The leader uses that to
 * decide whether a sandbox should move to another worker, and to report an uneven cluster.
 */
import type { ResourceSpec } from '../model/functions/resources.ts';
import type { Candidate } from './filter.ts';
import { mostAllocated } from './placement.ts';

const MUCH_FULLER = 1.25;
const VERY_UNEVEN = 2;
const NOTHING: ResourceSpec = { cpuMillis: 0, memoryMiB: 0 };

const plus = (base: ResourceSpec, times: number, { cpuMillis, memoryMiB }: ResourceSpec): ResourceSpec => ({
  cpuMillis: base.cpuMillis + times * cpuMillis,
  memoryMiB: base.memoryMiB + times * memoryMiB,
});

/** Returns the mean reserved share of the worker's CPU and memory, from 0 to 100. */
export const fullnessOf = (worker: Candidate): number => mostAllocated(worker, NOTHING);

export const areVeryUneven = (from: Candidate, to: Candidate): boolean =>
  fullnessOf(from) > VERY_UNEVEN * fullnessOf(to);

/**
 * Whether a sandbox with these resources should move from one worker to another. `from` must be a quarter
 * fuller than `to` would be with two such sandboxes. With that margin, the next deployment does not move the
 * sandbox back.
 * @param earlier the resources of sandboxes that count as having moved already
 */
export function isWorthMoving(
  resources: ResourceSpec,
  from: Candidate,
  to: Candidate,
  earlier: readonly ResourceSpec[] = [],
): boolean {
  const moved = earlier.reduce((sum, one) => plus(sum, 1, one), NOTHING);
  return (
    mostAllocated(from, plus(NOTHING, -1, moved)) > MUCH_FULLER * mostAllocated(to, plus(moved, 2, resources))
  );
}
