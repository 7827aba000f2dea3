/** The form of a rule, and the times that all rules share. */
import { TIMES, type AppHistory, type History } from '../history.ts';

/** The stated time within which a caller gets a response. It tolerates one 503. */
export const BOUND_MS: number = 2 * TIMES.queueTimeoutMs;
/** For reports and commands to travel, and for a quick start. */
export const SLACK_MS = 3_000;
/** The share by which a simulated clock may be off. */
export const DRIFT = 0.025;

export interface Finding {
  readonly rule: string;
  readonly atMs: number;
  readonly text: string;
}

/** Yields the violations for one function. */
export type Rule = (history: History, app: AppHistory) => Iterable<Omit<Finding, 'rule'>>;
