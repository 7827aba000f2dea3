/**
 * The memory limit and the expected size of a sandbox, derived from its revision's keys `memory` and
 * `memoryLimit`. Workers and the leader count the memory that sandboxes really use, and need these values
 * before a measurement and as its bound (docs/internals/adr/0079-measured-memory.md).
 */
import { limits } from '../../../lib/limits.ts';
import { MEMORY_LIMIT_MIB } from '../function.ts';
import type { ResourceSpec } from './resources.ts';
import { isSet } from './set-keys.ts';

/**
 * The factor by which the kernel's limit exceeds a sandbox's memory limit. The worker ends a sandbox that is
 * over its limit, and can report why, but checks only once a second. The kernel's limit is for those that
 * grow faster. It is higher, since the kernel counts its own memory for the sandbox too.
 */
export const KERNEL_MARGIN = 1.125;

/** The size that is assumed without a declaration or a measurement. Most applications use less. */
const LARGE_APPLICATION_MIB = 400;
/** `memory` is a sandbox's usual size, so the default limit is at least this multiple of it, for peaks. */
const LIMIT_OVER_MEMORY = 1.25;

/** The keys `memory` and `memoryLimit` of a revision. */
export interface MemoryKeys {
  readonly resources: ResourceSpec;
  readonly memoryLimitMiB?: number | undefined;
  /**
   * The list of the keys that the user has set, which shows whether `memory` is only a default (set-keys.ts).
   */
  readonly setKeys?: string | undefined;
}

/** Returns the memory limit. A sandbox that uses more is killed. */
export function memoryLimitOf({ memoryLimitMiB, resources }: MemoryKeys): number {
  if (memoryLimitMiB !== undefined) return memoryLimitMiB;
  return Math.max(MEMORY_LIMIT_MIB, Math.ceil(LIMIT_OVER_MEMORY * resources.memoryMiB));
}

/** Returns the declared size, at most `memoryLimit`, or undefined if the function has not set `memory`. */
export function declaredMiB(sandbox: MemoryKeys): number | undefined {
  const { resources, memoryLimitMiB = Infinity } = sandbox;
  const isDeclared = isSet({ sandbox }, 'resources.memoryMiB');
  return isDeclared ? Math.min(memoryLimitMiB, resources.memoryMiB) : undefined;
}

/**
 * Returns the size to expect of a sandbox whose function has never been measured: its declared `memory`, or a
 * cautious guess.
 */
export function unmeasuredMiB(sandbox: MemoryKeys): number {
  return declaredMiB(sandbox) ?? Math.min(sandbox.memoryLimitMiB ?? Infinity, LARGE_APPLICATION_MIB);
}

/**
 * Returns the space for the files that a jail (an isolated sandbox) writes outside its volumes. These files
 * count as its memory.
 */
export function scratchMiBOf(sandbox: MemoryKeys & { readonly scratchMiB?: number | undefined }): number {
  return sandbox.scratchMiB ?? Math.max(limits.jailWritableMiB, Math.floor(memoryLimitOf(sandbox) / 2));
}
