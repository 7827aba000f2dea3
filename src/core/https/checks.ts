/**
 * The results of checking whether a host name leads to this cluster. steps.ts requires that before it asks a
 * certificate authority for a certificate, which is called an order, unless the account skips checks.
 * host-check.ts does the checks. The results are not replicated, so a new leader checks again.
 */

export interface CheckResult {
  /** The problem that prevents an order, or empty if the host leads here. */
  readonly problem: string;
  /**
   * This is set if one of the host's addresses does not respond, so that the authority's own check may fail.
   */
  readonly warning?: string | undefined;
}

export interface HostCheck extends CheckResult {
  readonly checkedMs: number;
  /** The time of the first check in a row with this result. */
  readonly sinceMs: number;
  /** When a problem or a warning last ended. */
  readonly repairedMs?: number | undefined;
}

const FIRST_RECHECK_MS = 2_000;
const LAST_RECHECK_MS = 300_000;

/** Returns the problem or the warning. It is empty if all addresses lead here. */
export const troubleOf = (result: CheckResult | undefined): string =>
  result?.problem || result?.warning || '';

export function afterCheck(before: HostCheck | undefined, result: CheckResult, wallMs: number): HostCheck {
  const isSame = before !== undefined && troubleOf(before) === troubleOf(result);
  const isRepaired = troubleOf(before) !== '' && troubleOf(result) === '';
  return {
    ...result,
    checkedMs: wallMs,
    sinceMs: isSame ? before.sinceMs : wallMs,
    repairedMs: isRepaired ? wallMs : before?.repairedMs,
  };
}

/**
 * Returns when to check again. The longer a result lasts, the less often it is checked, up to a pause of
 * `LAST_RECHECK_MS`.
 */
export function recheckMsOf({ checkedMs, sinceMs }: HostCheck): number {
  const pauseMs = Math.min(LAST_RECHECK_MS, Math.max(FIRST_RECHECK_MS, (checkedMs - sinceMs) / 8));
  return Math.ceil(checkedMs + pauseMs);
}
