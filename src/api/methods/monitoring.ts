/**
 * The API calls that list and follow the cluster's events, such as failed starts and elections. The leader
 * responds, after it has collected the events of earlier terms from the other replicas. A cursor is a term
 * together with a sequence number. Each export is the record of one call (see call.ts).
 */
import { EVENT_KINDS, eventKindOf, isEventKind, type EventKind } from '../../core/leader/event-kinds.ts';
import { exitCauseOf } from '../../core/model/messages/exit.ts';
import * as api from '../../wire/gen/baton/api/v1/api.ts';
import { invalidField } from '../resources/invalid.ts';
import { allPages, bytesOf, pageOf } from '../resources/pages.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import type { EventCursor, EventView, MemberView } from '../server/backend.ts';
import type { Call, CallContext, HttpRoute } from './call.ts';
import { following } from './following.ts';
import { repeated, text, wholeNumber } from './http-input.ts';

const QUERY: NonNullable<HttpRoute<api.FollowEventsRequest, unknown>['query']> = {
  after: wholeNumber('`seq` of the previous response: returns only later events'),
  afterTerm: wholeNumber('`term` of the previous response; use it together with `after`'),
  kinds: repeated('kind', 'only events of this kind', String),
  function: text('only events about this function'),
  limit: wholeNumber('only this many of the latest events'),
};

export const listEvents: Call<'listEvents'> = {
  role: 'view',
  paged: ['rows'],
  http: [{ route: 'GET /v1/events', summary: 'Lists the leader’s events, oldest first', query: QUERY }],
  // With `local`, the called replica returns only the events that it has. The leader collects them that way.
  isLocal: ({ local }) => local === true,
  async handle(request, context) {
    const { backend, by } = context;
    if (request.local !== true) await backend.collectEvents((member) => eventsAt(member, context));
    const { rows, cursor, missed } = backend.events({
      after: { term: request.afterTerm, seq: request.after },
      kinds: request.kinds.map(parseEventKind),
      function: request.function === '' ? '' : reachedName(by, request.function, 'function'),
      // `limit` selects the latest events. It applies only to the first page, and the others continue from
      // there.
      limit: (request.pageToken ?? '') === '' ? request.limit : undefined,
      prefix: by.prefix,
    });
    const page = pageOf(rows, request, keyOfEvent, (row) => bytesOf(api.Event, row));
    return { ...page, term: cursor.term, seq: cursor.seq, missed };
  },
};

export const followEvents: Call<'followEvents'> = {
  role: 'view',
  http: [
    {
      route: 'GET /v1/events/follow',
      summary: 'Streams the retained events, and then new ones as they happen',
      query: QUERY,
      isJsonLines: true,
    },
  ],
  stream: (request, { call, clock, secret }, signal) =>
    following<api.ListEventsReply>(clock, signal, async (previous) => {
      const next = previous && { after: previous.seq, afterTerm: previous.term, limit: undefined };
      const page = await allPages(['rows'], (pageToken) =>
        call('listEvents', { ...request, ...next, pageToken }, secret),
      );
      return { page, hasNews: page.rows.length > 0 || page.missed };
    }),
};

/** Reads the events that another replica has. Those of a kind that this release does not know are dropped. */
async function eventsAt(member: MemberView, { callReplica }: CallContext): Promise<EventView[]> {
  const all = { after: 0, afterTerm: 0, kinds: [], function: '', local: true };
  const { rows } = await allPages(['rows'], (pageToken) =>
    callReplica(member, 'listEvents', { pageToken, ...all }),
  );
  return rows.flatMap(({ kind, exit, ...event }) =>
    isEventKind(kind) ? [{ kind, exit: exit && { ...exit, cause: exitCauseOf(exit.cause) }, ...event }] : [],
  );
}

function parseEventKind(given: string): EventKind {
  const kind = eventKindOf(given);
  if (kind !== undefined) return kind;
  throw invalidField(
    'kind',
    `${JSON.stringify(given.slice(0, 40))} is not a kind of event`,
    `use ${EVENT_KINDS.join(', ')}`,
  );
}

/** Returns a page key that sorts as the cursor does. */
function keyOfEvent({ term, seq }: EventCursor): string {
  return [term, seq].map((number) => `${number}`.padStart(16, '0')).join('.');
}
