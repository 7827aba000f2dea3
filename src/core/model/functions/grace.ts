/**
 * The default of `scaleToZeroGraceMs`, the time for which a function keeps its last sandbox after its load
 * has ceased to ask for one. It depends on other keys of the function. The API fills it in, and set-keys.ts
 * compares stored values with it.
 */

export const DEFAULT_STABLE_WINDOW_MS = 60_000;
export const SHORT_GRACE_MS = 30_000;
/**
 * The usual default. Most functions of the Azure Functions trace are called more often than this, and less
 * often than every 90 seconds.
 */
export const LONG_GRACE_MS = 900_000;

/** The keys that the default depends on, as users write them. */
export interface GraceKeys {
  readonly preview?: unknown;
  readonly keepPausedMs?: number | undefined;
  readonly stableWindowMs?: number | undefined;
}

/**
 * Returns the default. It is short for previews, which are temporary copies of functions and rarely called.
 * It is also short for a function that is meant to scale down soon: one that pauses its idle sandboxes, or
 * whose autoscaler averages the load over a short time (`stableWindowMs`).
 */
export function defaultGraceMs(keys: GraceKeys): number {
  const { preview, keepPausedMs = 0, stableWindowMs = DEFAULT_STABLE_WINDOW_MS } = keys;
  const isShort = preview !== undefined || keepPausedMs > 0 || stableWindowMs < DEFAULT_STABLE_WINDOW_MS;
  return isShort ? SHORT_GRACE_MS : LONG_GRACE_MS;
}
