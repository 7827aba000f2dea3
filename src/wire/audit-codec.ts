/** Codecs for audit records and the authors of revisions. */
import type { AuditRecord, Author } from '../core/model/cluster/audit.ts';
import type { AddAudit, Audited, RequestId } from '../core/model/metadata.ts';
import type * as wire from './gen/baton/v1/metadata.ts';
import { fieldsOf } from './wire-error.ts';

export const authorFrom = (author: wire.Author | undefined): { author?: Author } =>
  author === undefined ? {} : { author: fieldsOf(author) };

export const auditedFrom = (record: wire.AuditRecord | undefined): Audited =>
  record === undefined ? {} : { audit: fieldsOf(record) };

export const auditListFrom = (records: readonly wire.AuditRecord[]): { audit?: readonly AuditRecord[] } =>
  records.length === 0 ? {} : { audit: records.map(fieldsOf) };

export function addAuditFrom({ records, isRestored }: wire.AddAudit, requestId: RequestId): AddAudit {
  return { kind: 'add-audit', requestId, records: records.map(fieldsOf), isRestored };
}
