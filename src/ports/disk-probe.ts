/** Tests whether and how fast a process' disk stores, one test at a time. */
export interface DiskProbe {
  /** Begins a test, unless one is running or began within `everyMs`. */
  test(everyMs: number): void;
  /**
   * Since when a test has been without success, in monotonic ms: a failed test counts as one that has not
   * ended. Infinity: none is.
   */
  readonly sinceMs: number;
  /** The running test or the last one took `limits.slowDiskMs`. */
  readonly isSlow: boolean;
  /** The last test ended with an error. */
  readonly hasFailed: boolean;
}
