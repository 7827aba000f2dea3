/**
 * Limits a warning that every request could cause, such as an expired voucher or an invalid response, to one
 * log line a second. Otherwise such a fault would flood the data plane's log.
 */
import type { Clock, Logger } from '../../ports/system.ts';

const PAUSE_MS = 1_000;

export type Warning = (fields: Readonly<Record<string, string | number>>) => void;

/** Returns a function that logs the message, and then drops its repetitions for `PAUSE_MS`. */
export function throttledWarning(clock: Clock, logger: Logger, message: string): Warning {
  let nextMs = 0;
  return (fields) => {
    const now = clock.now();
    if (now < nextMs) return;
    nextMs = now + PAUSE_MS;
    logger.warn(fields, message);
  };
}
