/**
 * The types with which the API's handlers read the records of recent requests from the backend (backend.ts).
 * Each data plane stores its own records, so a query has one cursor for each data plane.
 */
import type { NumberedRecord, RequestQuery } from '../../core/requests/record.ts';

interface RequestCursor {
  readonly dataPlane: string;
  readonly after: number;
}

export type RequestsQuery = Omit<RequestQuery, 'after'> & { readonly cursors: readonly RequestCursor[] };

export interface RequestPage {
  /** The latest records that match, in the order of their arrival. */
  readonly rows: readonly (NumberedRecord & { readonly dataPlane: string })[];
  /**
   * The cursors for the next query. They include those of data planes that a new leader does not know yet.
   */
  readonly cursors: readonly RequestCursor[];
  /** The ids of the data planes that did not respond. */
  readonly unanswered: readonly string[];
  /** Whether matching records were left out, because of the query's limit or the size of a page. */
  readonly truncated: boolean;
  /** The time since which all responding data planes have complete records, or 0 if that is unknown. */
  readonly completeSinceMs: number;
}
