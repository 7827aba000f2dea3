/** The memory that a worker's host has left. Paused sandboxes count as free, because the worker evicts them. */
export interface MemoryRoom {
  /** Of the host, or of the worker's cgroup if that has less. */
  readonly totalMiB: number;
  /** By all programs, without cached files. */
  readonly usedMiB: number;
  /** Free beyond the reserve. Negative: running sandboxes have grown into the reserve. */
  readonly freeMiB: number;
  /** Free including the reserve and swap space. Only a function's essential sandboxes may use it. */
  readonly lastMiB: number;
  /** Files that busy jails have mapped. The other figures count them as free. Undefined: none. */
  readonly mappedMiB?: number | undefined;
  /** A start of unknown size has grown into the reserve, and waits for memory. */
  readonly hasFrozenStart?: boolean | undefined;
}
