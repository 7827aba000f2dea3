/**
 * Decides which deployed schedules or routes of a Lambda project (a SAM template or serverless.yml) must
 * stay. Both are called items here. declared-keys.ts calls this for schedules, and kept-routes.ts for routes.
 *
 * An item is unknown if baton cannot determine its value from the project's file. The deployed item that
 * corresponds to it should stay, but items have no names by which they could be matched. So the candidates
 * are the deployed items that equal no known one. A deployment with both known and unknown items records its
 * candidates, so that the next can distinguish them from items that the file has since changed or removed.
 */
import type { UnknownItems } from '../../../lib/formats.ts';

/** The schedules or routes that the file declares for one function. Each known item is given as a text. */
export interface DeclaredItems {
  readonly known: readonly string[];
  /** The largest number of items that may be unknown. */
  readonly count: number;
}

/**
 * Returns the deployed items (`inForce`) that stand for unknown ones, and must therefore stay.
 * @param earlier the record of the last deployment
 * @returns undefined if there are too many candidates, because the file has also changed or removed an item
 */
export function keptItems(
  { known, count }: DeclaredItems,
  inForce: readonly string[],
  earlier: UnknownItems | undefined,
): readonly string[] | undefined {
  if (count === 0) return [];
  // The record narrows the candidates, unless the file now has more unknown items than it had then.
  const isRecorded = earlier !== undefined && earlier.count >= count;
  const kept = inForce.filter((one) => !known.includes(one) && (!isRecorded || earlier.kept.includes(one)));
  return kept.length <= count ? kept : undefined;
}

/**
 * Returns the record of the candidates for the next deployment. No record is needed if all items are known,
 * or none is.
 */
export function recordOf(
  { known, count }: DeclaredItems,
  deployed: readonly string[],
): UnknownItems | undefined {
  if (count === 0 || known.length === 0) return undefined;
  return { count, kept: deployed.filter((one) => !known.includes(one)) };
}
