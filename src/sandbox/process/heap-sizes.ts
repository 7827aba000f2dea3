/**
 * Fits the heaps of Java and Node into a jail. Without its cgroup they size them from the host, and are killed for their garbage. With it,
 * Java takes a quarter of the limit and Node a half, which is too little for a sandbox that has a single server.
 */
import type { SandboxSpec } from '../../core/model/function.ts';
import { KERNEL_MARGIN, memoryLimitOf } from '../../core/model/memory.ts';
import { hasDefault } from '../../lib/defaults.ts';
import type { Command } from './place.ts';

/** Of the memory limit. The rest is for code, stacks and buffers. */
const HEAP_SHARE = { java: 0.75, node: 0.85 } as const;
/** With less memory, Java chooses its serial collector, which keeps a third of the heap from long-lived objects. */
const JAVA_SERVER_MIB = 1_792;

/** Whether its jail has its cgroup at /sys/fs/cgroup. A handler's process boots before its limit is known. */
export function seesLimit(spec: SandboxSpec): boolean {
  return spec.runtime === 'image' || hasSizedHeap(spec);
}

/** An image runs as under a container engine, so it gets no variables. */
export function hasSizedHeap({ runtime, defaults }: SandboxSpec): boolean {
  return runtime === 'program' && hasDefault(defaults, 'visibleLimit');
}

/** The last of two equal options counts, so those of the function's variables and command take precedence. */
export function withHeapSizes(env: Command['env'], spec: SandboxSpec): Command['env'] {
  if (!hasSizedHeap(spec)) return env;
  const limitMiB = memoryLimitOf(spec);
  // Unlike -Xmx, a percentage yields to the function's -Xms and to its own percentage.
  const java = [`-XX:MaxRAMPercentage=${((100 * HEAP_SHARE.java) / KERNEL_MARGIN).toFixed(1)}`];
  if (limitMiB * KERNEL_MARGIN < JAVA_SERVER_MIB) java.push('-XX:NewRatio=5');
  const node = `--max-old-space-size=${Math.floor(HEAP_SHARE.node * limitMiB)}`;
  return {
    ...env,
    JAVA_TOOL_OPTIONS: [...java, env['JAVA_TOOL_OPTIONS']].filter(Boolean).join(' '),
    NODE_OPTIONS: [node, env['NODE_OPTIONS']].filter(Boolean).join(' '),
  };
}
