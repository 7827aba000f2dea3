/**
 * The failures that count against the limit of `host-database`, by the rule of docs/start/guarantees.md,
 * "Uncertain faults".
 */

export interface EndedRequest {
  /** Its data plane. */
  readonly via: string;
  readonly sentMs: number;
  readonly endedMs: number;
  readonly hasFailed: boolean;
}

const FAILURES_UNTIL_SUSPECT = 3;
/** The leader knows of a failure after this time. */
const REPORT_MS = 1_000;
/** A fair choice between two sandboxes takes the same one more often only once in a million. */
const MOST_BY_CHANCE = 20;

/**
 * A verdict needs a success through a data plane that has seen the failures. Until then, it chooses between
 * two running sandboxes at random, so those failures do not count. A sandbox that is started for the
 * comparison is preferred, so then all count.
 * @param requests of one function, in the order of sending
 */
export function countedFailures(requests: readonly EndedRequest[], sandboxes: number): number {
  const failures = requests.filter(({ hasFailed }) => hasFailed);
  const suspectMs = failures[FAILURES_UNTIL_SUSPECT - 1]?.endedMs;
  if (sandboxes < 2 || suspectMs === undefined) return failures.length;
  const witness = requests.find(
    ({ via, sentMs, hasFailed }) =>
      !hasFailed &&
      failures.some((one) => one.via === via && sentMs > Math.max(one.endedMs, suspectMs) + REPORT_MS),
  );
  const byChance = failures.filter(({ sentMs }) => sentMs > suspectMs && sentMs < (witness?.sentMs ?? 0));
  return failures.length - Math.min(MOST_BY_CHANCE, byChance.length);
}
