/**
 * The resources and worker labels that a sandbox requires, and the defaults for a function that declares
 * none. The leader places sandboxes by them, and counts the resources against quotas.
 */

export interface ResourceSpec {
  readonly cpuMillis: number;
  readonly memoryMiB: number;
}

/** A label describes a worker. A function's selector lists the labels that its workers must have. */
export interface Label {
  readonly name: string;
  readonly value: string;
}

/**
 * The default CPU weight. All sandboxes on one worker of a function that sets no `cpu` share it
 * (worker/cpu-weights.ts).
 */
export const DEFAULT_CPU_MILLIS = 50;

/** The reservation of a function that declares no `memory`. */
export const DEFAULT_MEMORY_MIB = 64;
