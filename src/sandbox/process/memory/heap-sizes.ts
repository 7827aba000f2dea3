/**
 * Fits the heaps of Java and Node into a jail. Without its cgroup they size them from the host, and are
 * killed for their garbage. With it, Java takes a quarter of the limit and Node a half, which is too little
 * for a sandbox that has a single server.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { KERNEL_MARGIN, memoryLimitOf } from '../../../core/model/functions/memory.ts';
import { heapSettingInCommand, OWN_HEAP_FILE } from '../../../lib/own-heap.ts';
import type { StartRequest } from '../../../ports/sandbox-driver.ts';
import type { Command } from '../place.ts';

type Code = Pick<StartRequest, 'spec' | 'artifactDir'>;

/**
 * `sized`: baton sets the heap's size. `own`: it would, but the program has settings that this would replace
 * or override. `none`: an image runs as under a container engine, and a handler's process boots before its
 * limit is known.
 */
export type Heap = 'sized' | 'own' | 'none';

/** Of the memory limit. The rest is for code, stacks and buffers. */
const HEAP_SHARE = { java: 0.75, node: 0.85 } as const;
/**
 * With less memory, Java chooses its serial collector, which keeps a third of the heap from long-lived
 * objects.
 */
const JAVA_SERVER_MIB = 1_792;

export function heapOf({ spec: { runtime, command }, artifactDir }: Code): Heap {
  if (runtime !== 'program') return 'none';
  const isOwn = heapSettingInCommand(command) !== undefined || existsSync(join(artifactDir, OWN_HEAP_FILE));
  return isOwn ? 'own' : 'sized';
}

/** Whether its jail has its cgroup at /sys/fs/cgroup. */
export function seesLimit(code: Code): boolean {
  return code.spec.runtime === 'image' || heapOf(code) === 'sized';
}

/**
 * The last of two equal options counts, so those of the function's variables and command take precedence. A
 * function that sets a variable to the empty string gets none, because Java reports even an empty one on
 * stderr.
 */
export function withHeapSizes(command: Command, code: Code): Command {
  if (heapOf(code) !== 'sized') return command;
  const env = { ...command.env };
  for (const [name, options] of Object.entries(heapOptions(memoryLimitOf(code.spec)))) {
    if (env[name] === '') delete env[name];
    else env[name] = [options, env[name]].filter(Boolean).join(' ');
  }
  return { ...command, env };
}

/** The flags with which a program fits its own heap into the limit. */
export function heapFlags(limitMiB: number): { readonly node: string; readonly java: string } {
  return {
    node: `--max-old-space-size=${Math.floor(HEAP_SHARE.node * limitMiB)}`,
    java: `-Xmx${Math.floor(HEAP_SHARE.java * limitMiB)}m`,
  };
}

/** By the name of their variable. */
function heapOptions(limitMiB: number): Readonly<Record<string, string>> {
  // Unlike -Xmx, a percentage yields to the function's -Xms and to its own percentage.
  const java = [`-XX:MaxRAMPercentage=${((100 * HEAP_SHARE.java) / KERNEL_MARGIN).toFixed(1)}`];
  if (limitMiB * KERNEL_MARGIN < JAVA_SERVER_MIB) java.push('-XX:NewRatio=5');
  return { JAVA_TOOL_OPTIONS: java.join(' '), NODE_OPTIONS: heapFlags(limitMiB).node };
}
