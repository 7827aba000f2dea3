/** API calls for events and logs. */
import { EVENT_KINDS, isEventKind, type EventKind } from '../../core/leader/event-kinds.ts';
import { sandboxId, workerId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import * as api from '../../wire/gen/baton/api/v1/api.ts';
import { invalidField } from '../resources/invalid.ts';
import { bytesOf, pageOf } from '../resources/pages.ts';
import { reachedName } from '../resources/rights.ts';
import type { EventCursor } from '../server/backend.ts';
import type { Call } from './call.ts';
import { repeated, text, wholeNumber } from './http-input.ts';

const FOLLOW_EVERY_MS = 250;

export const listEvents: Call<'listEvents'> = {
  role: 'view',
  paged: ['rows'],
  http: [
    {
      route: 'GET /v1/events',
      summary: 'Lists the leader’s events, oldest first',
      query: {
        after: wholeNumber('`seq` of the previous response: returns only later events'),
        afterTerm: wholeNumber('`term` of the previous response; use it together with `after`'),
        kinds: repeated('kind', 'only events of this kind', String),
        function: text('only events about this function'),
        limit: wholeNumber('only this many of the latest events'),
      },
    },
  ],
  handle(request, { backend, by }) {
    const { rows, cursor, missed } = backend.events({
      after: { term: request.afterTerm, seq: request.after },
      kinds: request.kinds.map(parseEventKind),
      function: request.function === '' ? '' : reachedName(by, request.function, 'function'),
      // The first page decides where the latest begin.
      limit: (request.pageToken ?? '') === '' ? request.limit : undefined,
      prefix: by.prefix,
    });
    const page = pageOf(rows, request, keyOfEvent, (row) => bytesOf(api.Event, row));
    return { ...page, term: cursor.term, seq: cursor.seq, missed };
  },
};

export const getLogs: Call<'getLogs'> = {
  role: 'view',
  http: [
    {
      route: 'GET /v1/logs',
      summary: 'Returns the output of a function or a sandbox',
      query: {
        function: text('name of the function'),
        sandbox: text('id of the sandbox'),
        cursors: repeated('cursor', 'a cursor of the previous response, as WORKER:AFTER', parseCursor),
        limit: wholeNumber(`maximum number of lines, up to ${limits.logPageLines}`),
      },
    },
  ],
  async handle(request, { backend, by }) {
    if (request.function === '' && request.sandbox === '')
      throw invalidField('function', 'missing', 'name a function or a sandbox');
    const page = await backend.logs({
      function: request.function === '' ? '' : reachedName(by, request.function, 'function'),
      sandbox: request.sandbox === '' ? '' : sandboxId(request.sandbox),
      cursors: request.cursors.map(({ worker, after }) => ({ worker: workerId(worker), after })),
      limit: Math.min(request.limit === 0 ? limits.logPageLines : request.limit, limits.logPageLines),
      prefix: by.prefix,
    });
    return {
      rows: page.rows.map(({ wallMs, worker, sandbox, stream, text }) => ({
        wallMs,
        worker,
        sandbox,
        stream,
        text,
      })),
      cursors: page.cursors.map(({ worker, after }) => ({ worker, after })),
      dropped: page.dropped,
      more: page.more,
    };
  },
};

/** Repeats the query with the cursors of the previous reply until the caller cancels. Each query checks the token. */
export const followLogs: Call<'followLogs'> = {
  role: 'view',
  http: [],
  async *stream(request, { call, clock, secret }, signal) {
    let { cursors } = request;
    while (!signal.aborted) {
      const page = await call('getLogs', { ...request, cursors }, secret);
      if (page.rows.length > 0 || page.dropped > 0) yield page;
      ({ cursors } = page);
      if (page.rows.length === 0)
        await new Promise<void>((resolve) => void clock.after(FOLLOW_EVERY_MS, resolve));
    }
  },
};

function parseEventKind(kind: string): EventKind {
  if (isEventKind(kind)) return kind;
  throw invalidField(
    'kind',
    `${JSON.stringify(kind.slice(0, 40))} is not a kind of event`,
    `use ${EVENT_KINDS.join(', ')}`,
  );
}

function keyOfEvent({ term, seq }: EventCursor): string {
  return [term, seq].map((number) => `${number}`.padStart(16, '0')).join('.');
}

function parseCursor(cursor: string): api.LogCursor {
  const [worker = '', after = ''] = cursor.split(':');
  if (/^\d{1,16}$/.test(after) && Number.isSafeInteger(Number(after)))
    return { worker, after: Number(after) };
  throw invalidField('cursor', 'not a cursor', 'send the cursors of the previous response as WORKER:AFTER');
}
