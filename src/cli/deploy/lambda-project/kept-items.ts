/** Decides which schedules or routes in force stand for those of a file whose values baton cannot determine. They have no names to match. */
import type { UnknownItems } from '../../../lib/formats.ts';

/** Each item is a text. */
export interface DeclaredItems {
  readonly known: readonly string[];
  /** At most this many are unknown. */
  readonly count: number;
}

/**
 * @param earlier the record of the last deployment
 * @returns undefined if there are too many candidates, because the file has changed or removed one of them too
 */
export function keptItems(
  { known, count }: DeclaredItems,
  inForce: readonly string[],
  earlier: UnknownItems | undefined,
): readonly string[] | undefined {
  if (count === 0) return [];
  const isRecorded = earlier !== undefined && earlier.count >= count;
  const kept = inForce.filter((one) => !known.includes(one) && (!isRecorded || earlier.kept.includes(one)));
  return kept.length <= count ? kept : undefined;
}

/** The record for the next deployment. It needs none if all items are known, or none is. */
export function recordOf(
  { known, count }: DeclaredItems,
  deployed: readonly string[],
): UnknownItems | undefined {
  if (count === 0 || known.length === 0) return undefined;
  return { count, kept: deployed.filter((one) => !known.includes(one)) };
}
