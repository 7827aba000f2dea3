/** The tests of whether a host leads to this cluster. They are soft state: a new leader tests again. */

export interface CheckResult {
  /** Prevents an order. Empty: the host leads here. */
  readonly problem: string;
  /** One of its addresses does not respond, so a validation may fail. */
  readonly warning?: string | undefined;
}

export interface HostCheck extends CheckResult {
  readonly checkedMs: number;
  /** The first check in a row with this result. */
  readonly sinceMs: number;
  /** When a problem or a warning last ended. */
  readonly repairedMs?: number | undefined;
}

const FIRST_RECHECK_MS = 2_000;
const LAST_RECHECK_MS = 300_000;

/** Empty: all addresses lead here. */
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

/** The longer a result lasts, the less often it is checked. */
export function recheckMsOf({ checkedMs, sinceMs }: HostCheck): number {
  const pauseMs = Math.min(LAST_RECHECK_MS, Math.max(FIRST_RECHECK_MS, (checkedMs - sinceMs) / 8));
  return Math.ceil(checkedMs + pauseMs);
}
