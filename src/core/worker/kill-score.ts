/**
 * The order in which the kernel kills jails (isolated sandboxes) on a host that is out of memory. It kills
 * the process with the highest sum of its `oom_score_adj` and its share of the memory in thousandths
 * (proc_pid_oom_score_adj(5)). This file chooses the scores, and the drivers in src/sandbox write them. Every
 * jail has a score above that of other programs.
 *
 * A further sandbox is one beside an older one of its revision on this worker. A task runs a command, a trial
 * tests a deployment, and a template is a process from which sandboxes are cloned.
 *
 * Without jails, only the size counts. runc and gVisor do not reveal whether the host or `memoryLimit` caused
 * a kill, so there it counts as a crash.
 */

/**
 * The score of a sandbox that starts, is paused or stops, and of a further one that only the load has asked
 * for.
 */
export const KILLED_FIRST = 1_000;
/** The score of a further sandbox that `min` or a deployment has asked for. */
const FURTHER = 850;
/**
 * The score of a task, or of a revision's oldest sandbox on this worker, for its first `NEWCOMER_MS`. So a
 * function that has just arrived, as from a lost host, is killed before those that were here.
 */
const NEWCOMER = 750;
const NEWCOMER_MS = 60_000;
/** The score of such a task or sandbox after that time, and of a template, whose end would end its clones. */
export const KILLED_LAST = 600;

export interface Standing {
  /** Whether an older sandbox of its revision serves on this worker. */
  readonly isFurther: boolean;
  /** Whether only the load has asked for the sandbox. */
  readonly isOptional: boolean;
  /** The time since the sandbox became ready. */
  readonly ageMs: number;
}

/** Returns the score of a sandbox that serves, or of a task that runs. */
export function killScoreOf({ isFurther, isOptional, ageMs }: Standing): number {
  if (isFurther) return isOptional ? KILLED_FIRST : FURTHER;
  return ageMs < NEWCOMER_MS ? NEWCOMER : KILLED_LAST;
}

/**
 * The sum of score and share stays this far below that of a start, because sandboxes grow between two
 * measurements.
 */
const MARGIN = 100;
/** Scores change in these steps, because each change writes a file for each process. */
const STEP = 25;

/**
 * Returns the lower score that a serving sandbox has while a trial, a deployment's release command, or a
 * start that may not fit is in progress. With its usual score, a large serving sandbox would be killed before
 * such a start, because of its share of the memory. At other times it keeps the usual score, because it may
 * be the one that leaks.
 * @param share its share of the memory that jails can use, from 0 to 1
 */
export function shielded(score: number, share: number): number {
  const most = KILLED_FIRST - MARGIN - STEP * Math.ceil((share * KILLED_FIRST) / STEP);
  return Math.max(STEP, Math.min(score, most));
}
