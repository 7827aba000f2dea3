/**
 * The types that show who changed what: the author of a revision, and the records of the audit list
 * (docs/operate/users.md#the-audit-list). The leader creates them for API calls, and they are replicated with
 * the metadata (audit-table.ts).
 */

/**
 * The author of a revision. The leader sets `token`, the name of the API token. The other fields come from
 * the client, and are empty if it sent none: the git commit, whether there were uncommitted changes, and a
 * message.
 */
export interface Author {
  readonly token: string;
  readonly commit: string;
  readonly dirty: boolean;
  readonly message: string;
}

/** One change through the API. It contains names, and no values. */
export interface AuditRecord {
  /** The time of the change, by the leader's wall clock. */
  readonly wallMs: number;
  readonly token: string;
  readonly action: string;
  /** The name of the changed object, or empty for the cluster. */
  readonly object: string;
  /**
   * Whether the object is a function. A token that is limited to a prefix of function names may then read the
   * record, if the name has that prefix.
   */
  readonly isFunction: boolean;
  /** The revision that was deployed or got all traffic, or 0 for none. */
  readonly revision: number;
  readonly detail: string;
}

/** A record before the change is made. */
export type AuditedChange = Omit<AuditRecord, 'wallMs' | 'revision'>;

export function isSameChange(a: AuditedChange, b: AuditedChange): boolean {
  return a.token === b.token && a.action === b.action && a.object === b.object && a.detail === b.detail;
}
