/** The cursor of a schedule in the call store, as JSON. A later release may add keys. */
import type { Cursor } from '../core/triggers/ticks.ts';
import { WireError } from './wire-error.ts';

export const encodeCursor = (cursor: Cursor): string => JSON.stringify(cursor);

export function decodeCursor(meta: string): Cursor {
  const cursor = JSON.parse(meta) as Cursor | null;
  if (cursor === null || !Number.isFinite(cursor.atMs))
    throw new WireError('malformed', 'cursor of a schedule');
  return cursor;
}
