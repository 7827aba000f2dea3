/**
 * The API calls that list and follow recent requests to functions. Each data plane records its own requests.
 * The leader asks them all, and a client has one cursor for each. Each export is the record of one call (see
 * call.ts).
 */
import { limits } from '../../lib/limits.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { checkedCallId } from '../resources/call-id.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import type { Call, HttpRoute } from './call.ts';
import { following, parseCursor } from './following.ts';
import { flag, repeated, text, wholeNumber } from './http-input.ts';

const DEFAULT_ROWS = 100;

const QUERY: NonNullable<HttpRoute<api.ListRequestsRequest, unknown>['query']> = {
  function: text('only requests to this function'),
  callId: text(
    'only requests with this `X-Call-Id`, or the submission and attempts of this asynchronous call',
  ),
  failed: flag('only failed requests', false),
  slowerMs: wholeNumber('only requests that took at least this long'),
  sinceMs: wholeNumber('only requests that arrived at or after this time, in milliseconds since 1970'),
  cursors: repeated('cursor', 'a cursor of the previous response, as DATA_PLANE:AFTER', (cursor) => {
    const [dataPlane, after] = parseCursor(cursor, 'DATA_PLANE:AFTER');
    return { dataPlane, after };
  }),
  limit: wholeNumber(
    `only this many of the latest requests, up to ${limits.requestPageRows} (default ${DEFAULT_ROWS})`,
    limits.requestPageRows,
  ),
};

export const listRequests: Call<'listRequests'> = {
  role: 'view',
  http: [
    {
      route: 'GET /v1/requests',
      summary: 'Lists recent requests of all data planes, oldest first',
      query: QUERY,
    },
  ],
  async handle(
    { function: name, callId, failed, slowerMs, sinceMs, cursors, limit },
    { aliases, backend, by },
  ) {
    const page = await backend.requests({
      function: name === '' ? '' : reachedName(by, name, 'function'),
      prefix: by.prefix,
      callId: aliases.resolve(checkedCallId(callId)),
      failed,
      slowerMs,
      sinceMs,
      cursors,
      limit: Math.min(limit ?? DEFAULT_ROWS, limits.requestPageRows),
    });
    return {
      rows: page.rows.map(({ seq: _seq, ...row }) => ({ ...row, stages: [...row.stages] })),
      cursors: [...page.cursors],
      unanswered: [...page.unanswered],
      truncated: page.truncated,
      completeSinceMs: page.completeSinceMs || undefined,
    };
  },
};

export const followRequests: Call<'followRequests'> = {
  role: 'view',
  http: [
    {
      route: 'GET /v1/requests/follow',
      summary: 'Streams recent requests, and then new ones as they end',
      query: QUERY,
      isJsonLines: true,
    },
  ],
  stream: (request, { call, clock, secret }, signal) =>
    following<api.ListRequestsReply>(clock, signal, async (previous) => {
      const next = previous && { cursors: previous.cursors, limit: limits.requestPageRows };
      const page = await call('listRequests', { ...request, ...next }, secret);
      return {
        page,
        hasNews: page.rows.length > 0 || page.unanswered.join() !== previous?.unanswered.join(),
      };
    }),
};
