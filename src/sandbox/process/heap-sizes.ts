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
const SHELL = /(?:^|\/)(?:ba|da)?sh$/;
/** In a shell's script: the script of an inner shell (also of `preferringBash`), other quoted text, or the start of an assignment. */
const SCRIPT_PART = new RegExp(
  [
    /(?<=sh(?:\)")? -c )'([^']*)'/,
    /\\.|'[^']*'|"(?:\\.|[^"\\])*"?/,
    /\b([A-Z_]+)=(?<=(?:^|[;&(\n]|\bexport |\benv |=\S* ) *[A-Z_]+=)/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'gs',
);

/** Options by the name of their variable. */
type HeapOptions = Readonly<Record<string, string>>;

/** Whether its jail has its cgroup at /sys/fs/cgroup. A handler's process boots before its limit is known. */
export function seesLimit(spec: SandboxSpec): boolean {
  return spec.runtime === 'image' || hasSizedHeap(spec);
}

/** An image runs as under a container engine, so it gets no variables. */
export function hasSizedHeap({ runtime, defaults }: SandboxSpec): boolean {
  return runtime === 'program' && hasDefault(defaults, 'visibleLimit');
}

/**
 * The last of two equal options counts, so those of the function's variables and command take precedence. A function that sets a variable
 * to the empty string gets none, because Java reports even an empty one on stderr.
 */
export function withHeapSizes(command: Command, spec: SandboxSpec): Command {
  if (!hasSizedHeap(spec)) return command;
  const env = { ...command.env };
  let { argv } = command;
  for (const [name, options] of Object.entries(heapOptions(memoryLimitOf(spec)))) {
    if (env[name] === '') {
      delete env[name];
      continue;
    }
    const before = argv;
    argv = before.map((word, i) =>
      before[i - 1] === '-c' && SHELL.test(before[i - 2] ?? '') ? keepingOptions(word, name, options) : word,
    );
    // In `NAME="-a $NAME"`, inherited options would come last. In `NAME=${NAME:--a}`, they would replace the script's own.
    const reading = new RegExp(`\\$\\{?${name}\\b`);
    const isExtended = argv.some((word, i) => word !== before[i] && reading.test(word));
    if (!isExtended) env[name] = [options, env[name]].filter(Boolean).join(' ');
  }
  return { ...command, argv, env };
}

function heapOptions(limitMiB: number): HeapOptions {
  // Unlike -Xmx, a percentage yields to the function's -Xms and to its own percentage.
  const java = [`-XX:MaxRAMPercentage=${((100 * HEAP_SHARE.java) / KERNEL_MARGIN).toFixed(1)}`];
  if (limitMiB * KERNEL_MARGIN < JAVA_SERVER_MIB) java.push('-XX:NewRatio=5');
  return {
    JAVA_TOOL_OPTIONS: java.join(' '),
    NODE_OPTIONS: `--max-old-space-size=${Math.floor(HEAP_SHARE.node * limitMiB)}`,
  };
}

/** For a start script such as `NODE_OPTIONS=--enable-source-maps node .`, which replaces the variable. */
function keepingOptions(script: string, name: string, options: string): string {
  return script.replaceAll(SCRIPT_PART, (part, inner: string | undefined, assigned: string | undefined) => {
    if (inner !== undefined) return `'${keepingOptions(inner, name, options)}'`;
    return assigned === name ? `${part}"${options} "` : part;
  });
}
