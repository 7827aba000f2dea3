/**
 * The memory that a worker's host has left, as the worker measures it and reports it to the leader. The
 * reserve is memory that the host keeps free, so that its running sandboxes can grow. Paused sandboxes count
 * as free, because the worker evicts them.
 */
export interface MemoryRoom {
  /** The memory of the host, or of the worker's cgroup if that has less. */
  readonly totalMiB: number;
  /** The memory that all programs use, without cached files. */
  readonly usedMiB: number;
  /** The free memory beyond the reserve. It is negative if running sandboxes have grown into the reserve. */
  readonly freeMiB: number;
  /**
   * The free memory including the reserve and swap space. It is a last resort, only for the sandboxes that a
   * function cannot do without.
   */
  readonly lastMiB: number;
  /**
   * The size of the files that busy jails (isolated sandboxes) have mapped, if there are any. The other
   * figures count them as free.
   */
  readonly mappedMiB?: number | undefined;
  /** Whether a start of unknown size has grown into the reserve, and waits for memory. */
  readonly hasFrozenStart?: boolean | undefined;
  /**
   * The worker's reserve of stem cells, if it keeps one. Their memory is a part of `usedMiB`, and the other
   * figures count it as free.
   */
  readonly spareCells?: SpareCells | undefined;
}

/** Node processes that a worker has booted for a burst, and that end when their memory is needed. */
export interface SpareCells {
  readonly count: number;
  readonly memoryMiB: number;
}
