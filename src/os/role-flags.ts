/**
 * The flags of Node for replicas, data planes and workers (docs/internals/adr/0066-roles-set-their-flags.md).
 */
import { availableParallelism } from 'node:os';
import { explain } from '../lib/errors.ts';
import { SMALL_HOST_MIB } from '../lib/host-memory.ts';
import { totalMemoryMiB } from './memory-limits.ts';
import { replaceProcess } from './replace-process.ts';

/** Node's default. */
const MOST_HELPER_THREADS = 4;
/** That of Node 26. Node exits at a flag that its V8 does not know. */
const IS_V8_14 = process.versions.v8.startsWith('14.');

type Role = 'control-plane' | 'data-plane' | 'worker';

export function roleFlags(role: Role, memoryMiB: number = totalMemoryMiB()): string[] {
  const isSmall = memoryMiB < SMALL_HOST_MIB;
  return [
    // With a young generation of 16 MiB, a new leader spends a sixth of its reconstruction on copying the
    // records of sandboxes. On a small host, the functions need that memory. A series of deployments grows
    // the generation to its limit.
    `--max-semi-space-size=${isSmall && role !== 'data-plane' ? 4 : 32}`,
    // V8's helper threads would otherwise take a small machine's cores from the main thread.
    `--v8-pool-size=${Math.max(1, Math.min(MOST_HELPER_THREADS, availableParallelism() - 1))}`,
    // The objects of a start live for seconds. V8 would take them for permanent, and allocate them in the old
    // generation.
    '--no-allocation-site-pretenuring',
    // The reducer returns memory when a process is idle, and discards optimized code with it. The next burst
    // then needs twice the CPU.
    ...(isSmall ? [] : ['--no-memory-reducer']),
    // Without it, the buffers of bodies cause a series of full collections.
    ...(role === 'data-plane' && !isSmall && IS_V8_14 ? ['--external-memory-accounted-in-global-limit'] : []),
  ];
}

const nameOf = (flag: string): string => flag.replaceAll('_', '-').replaceAll(/^--(no-)?|=.*$/g, '');

/** A flag that is given with another value, or negated, is the operator's choice. */
export function missingFlags(wanted: readonly string[], given: readonly string[]): string[] {
  const names = new Set(given.map(nameOf));
  return wanted.filter((flag) => !names.has(nameOf(flag)));
}

/**
 * V8 reads these flags only at its start, and NODE_OPTIONS rejects some. So a process that lacks one starts
 * again, under the same pid.
 * @param warn is called if that is impossible; the process then continues without the flags
 */
export function applyRoleFlags(role: Role, warn: (line: string) => void): void {
  const { execPath, execArgv, argv, env } = process;
  const missing = missingFlags(roleFlags(role), [
    ...execArgv,
    ...(env['NODE_OPTIONS'] ?? '').split(/[\s"]+/),
  ]);
  if (missing.length === 0) return;
  try {
    replaceProcess(execPath, [...missing, ...execArgv, '--', ...argv.slice(1)]);
  } catch (error) {
    warn(`for full speed, start Node with ${missing.join(' ')}; baton cannot add that: ${explain(error)}\n`);
  }
}
