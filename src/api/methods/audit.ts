/**
 * The record (see call.ts) of the API call that reads the audit list, which has rows for the latest changes
 * that were made through the API. audited.ts writes the rows. A token may be limited to the functions whose
 * names begin with a prefix, and then sees only their rows.
 */
import type { AuditRecord } from '../../core/model/cluster/audit.ts';
import { reaches } from '../../core/model/cluster/token.ts';
import { limits } from '../../lib/limits.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import type { Call } from './call.ts';
import { text, wholeNumber } from './http-input.ts';

export const listAudit: Call<'listAudit'> = {
  role: 'view',
  http: [
    {
      route: 'GET /v1/audit',
      summary: 'Lists the changes that were made through the API, oldest first',
      query: {
        object: text('only changes of the function, token, worker, replica or host with this name'),
        token: text('only changes by the token with this name'),
        sinceMs: wholeNumber('only changes since this Unix time in milliseconds'),
        limit: wholeNumber('only this many of the latest rows', limits.auditRecords),
      },
    },
  ],
  async handle({ object, token, sinceMs, limit }, { backend, by }) {
    // This throws if the object is outside the token's prefix.
    if (by.prefix !== '' && object !== '') reachedName(by, object, 'object');
    const { records } = (await backend.read()).tables.audit;
    const matching = records.filter(
      (record) =>
        (by.prefix === '' || (record.isFunction && reaches(by, record.object))) &&
        (object === '' || record.object === object) &&
        (token === '' || record.token === token) &&
        record.wallMs >= sinceMs,
    );
    const rows = matching.slice(-limit).map(rowOf);
    return {
      rows,
      truncated: rows.length < matching.length,
      full: records.length >= limits.auditRecords,
      recording: true,
    };
  },
};

function rowOf({ wallMs, token, action, object, isFunction, revision, detail }: AuditRecord): api.AuditRow {
  return {
    wallMs,
    token,
    action,
    object,
    function: isFunction ? object : '',
    revision: revision || undefined,
    detail,
  };
}
