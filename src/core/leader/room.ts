/**
 * Room is the leader's unit of capacity: a number of sandboxes with the CPU and memory that they reserve.
 * Workers and quotas, together called pools, keep their use as such a sum.
 */
import type { ResourceSpec } from '../model/functions/resources.ts';
import type { WorkerCapacity } from '../model/messages/worker-report.ts';

export type Room = { -readonly [Resource in keyof WorkerCapacity]: number };

/**
 * A pool's use as it would be after some sandboxes had stopped. `expectedMiB` is the real memory that is
 * promised to starts, less what those sandboxes would free.
 */
export type Rest = Room & { expectedMiB?: number | undefined };

/** Adds this many sandboxes with these resources to the sum. A negative number subtracts them. */
export function take(room: Room, { cpuMillis, memoryMiB }: ResourceSpec, sandboxes: number): void {
  room.cpuMillis += cpuMillis * sandboxes;
  room.memoryMiB += memoryMiB * sandboxes;
  room.sandboxes += sandboxes;
}
