/** The code that callers get while a revision with traffic has no sandbox. */
import type { api } from '../../lib/api.ts';

/**
 * The percentage of the requests that a revision serves now.
 * @param chosen the one that the function's routes give it
 */
export function servedShare(
  { fallback }: { readonly fallback?: api.Fallback | undefined },
  revision: number,
  chosen: number,
): number {
  return fallback === undefined ? chosen : (fallback.traffic[revision] ?? 0);
}

export function fallbackText({ revision, failure, traffic }: api.Fallback): string {
  const numbers = Object.keys(traffic);
  const serving =
    numbers.length > 1
      ? `revisions ${numbers.join(' and ')} serve`
      : `${numbers[0] === undefined ? 'no other revision' : `revision ${numbers[0]}`} serves`;
  return `Revision ${revision} ${failure ? 'does not start' : 'has no sandbox yet'}, and ${serving} in its place.`;
}
