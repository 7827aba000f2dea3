/** The default of `scaleToZeroGraceMs`, which depends on other keys of the function. */
import { hasDefault, LATEST_DEFAULTS } from '../../lib/defaults.ts';

export const DEFAULT_STABLE_WINDOW_MS = 60_000;
export const SHORT_GRACE_MS = 30_000;
/** Most functions of the Azure Functions trace are called more often than this, and less often than every 90 seconds. */
export const LONG_GRACE_MS = 900_000;

/** As in a function document. */
export interface GraceKeys {
  readonly defaults?: string | undefined;
  readonly preview?: unknown;
  readonly keepPausedMs?: number | undefined;
  readonly stableWindowMs?: number | undefined;
  readonly scaleDownDelayMs?: number | undefined;
}

/** Previews are rarely called. A function that pauses, or has its own time for scaling down, has chosen how it idles. */
export function defaultGraceMs(keys: GraceKeys): number {
  const {
    defaults,
    keepPausedMs = 0,
    stableWindowMs = DEFAULT_STABLE_WINDOW_MS,
    scaleDownDelayMs = 0,
  } = keys;
  const hasChosen = keepPausedMs > 0 || stableWindowMs !== DEFAULT_STABLE_WINDOW_MS || scaleDownDelayMs > 0;
  const isNew = hasDefault(defaults === 'latest' ? LATEST_DEFAULTS : defaults, 'longGrace');
  return isNew && !hasChosen && keys.preview === undefined ? LONG_GRACE_MS : SHORT_GRACE_MS;
}
