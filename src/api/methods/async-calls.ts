/**
 * The API calls that list, cancel, retry, purge and pause asynchronous calls. Those are invocations of
 * functions that are queued and run later, and callers submit them to a data plane, not to the API. A call is
 * open until it has ended, and a dead letter is one that has failed for good. Each export is the record of
 * one API call (see call.ts).
 */
import { isCallId, RESULT_NOT_KEPT, type CallContent, type CallHead } from '../../core/model/call.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import { hasRole, reaches } from '../../core/model/cluster/token.ts';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { wholeContent } from '../../wire/call-json.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { unknownFunction } from '../errors.ts';
import { invalidField } from '../resources/invalid.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import type { UsageRow } from '../server/calls-backend.ts';
import type { Call, CallContext } from './call.ts';
import { flag, text, wholeNumber } from './http-input.ts';

const DEFAULT_ROWS = 50;
/**
 * The timeout of most of these calls. It is long, because the NATS servers that store the queue may be
 * electing their own leader.
 */
const timeoutMs = 30_000;
/** A purge gets more time, because NATS reads every block that it purges. */
const PURGE_TIMEOUT_MS = 120_000;

export const listCalls: Call<'listCalls'> = {
  role: 'view',
  timeoutMs,
  http: [
    {
      route: 'GET /v1/calls',
      summary: 'Lists asynchronous calls: the oldest open ones, then the latest that ended',
      query: {
        function: text('only the calls of this function'),
        failed: flag('only dead letters', false),
        limit: wholeNumber(`rows, up to ${limits.callRows} (default ${DEFAULT_ROWS})`),
        before: wholeNumber('from the previous reply, for the calls that ended earlier'),
      },
    },
  ],
  async handle({ function: name, failed, limit, before }, context) {
    const { backend, by } = context;
    if (limit > limits.callRows)
      throw invalidField('limit', `${limit} is too high`, `ask for at most ${limits.callRows}`);
    const uid = name === '' ? undefined : (await functionOf(name, context)).uid;
    const page = await backend.calls.list({
      uid,
      before,
      isFailed: failed,
      limit: limit || DEFAULT_ROWS,
      prefix: by.prefix,
    });
    return { rows: page.rows.map(callView), before: page.before, backlog: uid && backend.calls.backlog(uid) };
  },
};

export const getCall: Call<'getCall'> = {
  role: 'view',
  timeoutMs,
  http: [
    {
      route: 'GET /v1/calls/{id}',
      summary: 'Returns an asynchronous call; with the role deploy, also its request and result',
    },
  ],
  async handle({ id }, context) {
    const { head, content } = await callOf(id, context);
    const { request, response, output } = content;
    const view = { ...callView(head), output: output && { lines: output } };
    // The request and the result may contain private data, so a `view` token gets neither.
    if (!hasRole(context.by, 'deploy')) return view;
    return {
      ...view,
      request: request && `${request.method} ${request.target}`,
      requestContent: request && wholeContent(request),
      result: response === undefined || head.isTruncated ? undefined : wholeContent(response),
    };
  },
};

export const cancelCall: Call<'cancelCall'> = {
  role: 'deploy',
  action: 'cancel calls',
  timeoutMs,
  audit: (_request, call) => call && { function: call.function },
  http: [{ route: 'DELETE /v1/calls/{id}', summary: 'Cancels a waiting or running asynchronous call' }],
  async handle({ id }, context) {
    const { head } = await callOf(id, context);
    return callView(await context.backend.calls.cancel(head, 'cancelled through the API'));
  },
};

export const cancelAllCalls: Call<'cancelAllCalls'> = {
  role: 'deploy',
  action: 'cancel calls',
  timeoutMs,
  // A request with `until` continues an earlier one, which already has a row in the audit list.
  audit: ({ until }) => (until ? undefined : {}),
  http: [
    {
      route: 'POST /v1/functions/{name}/calls/cancel',
      summary: 'Cancels a batch of a function’s open calls; repeat it while the reply has an `until`',
      query: { until: wholeNumber('from the previous reply') },
    },
  ],
  handle: async ({ name, until }, context) =>
    context.backend.calls.cancelAll(await functionOf(name, context), until),
};

export const purgeCalls: Call<'purgeCalls'> = {
  role: 'deploy',
  action: 'purge calls',
  timeoutMs: PURGE_TIMEOUT_MS,
  audit: ({ ended, failed }) => ({
    detail: failed ? 'dead letters' : ended ? 'results and dead letters' : 'all',
  }),
  http: [
    {
      route: 'POST /v1/functions/{name}/calls/purge',
      summary: 'Deletes a function’s open calls, results and dead letters',
      query: {
        ended: flag('only results and dead letters', false),
        failed: flag('only dead letters', false),
      },
    },
  ],
  async handle({ name, ended, failed }, context) {
    const scope = failed ? 'failed' : ended ? 'ended' : 'all';
    return context.backend.calls.purge(await functionOf(name, context), scope);
  },
};

export const getQueueUsage: Call<'getQueueUsage'> = {
  role: 'view',
  http: [
    {
      route: 'GET /v1/calls-usage',
      summary: 'Returns the calls and bytes that each function has in the queue',
      query: { function: text('only this function') },
    },
  ],
  async handle({ function: given }, context) {
    const only = given === '' ? undefined : (await functionOf(given, context)).name;
    const { rows, isComplete } = context.backend.calls.usage();
    const shown = rows.filter(({ name }) => (only === undefined ? reaches(context.by, name) : name === only));
    const largest = shown.map(usageView).sort((a, b) => b.bytes - a.bytes);
    return { rows: largest.slice(0, limits.callRows), complete: isComplete };
  },
};

export const retryCall: Call<'retryCall'> = {
  role: 'deploy',
  action: 'retry calls',
  timeoutMs,
  audit: (_request, call) => call && { function: call.function },
  http: [{ route: 'POST /v1/calls/{id}/retry', summary: 'Queues a dead letter again' }],
  async handle({ id }, context) {
    const { head } = await callOf(id, context);
    return callView(await context.backend.calls.retry(head.id));
  },
};

export const retryFailedCalls: Call<'retryFailedCalls'> = {
  role: 'deploy',
  action: 'retry calls',
  timeoutMs,
  audit: ({ until }) => (until ? undefined : {}),
  http: [
    {
      route: 'POST /v1/functions/{name}/calls/retry',
      summary: 'Queues a batch of a function’s dead letters again; repeat it while the reply has an `until`',
      query: { until: wholeNumber('from the previous reply') },
    },
  ],
  handle: async ({ name, until }, context) =>
    context.backend.calls.retryFailed(await functionOf(name, context), until),
};

export const pauseCalls: Call<'pauseCalls'> = {
  role: 'deploy',
  action: 'pause or resume calls',
  timeoutMs,
  audit: ({ paused }) => ({ action: paused ? 'pause-calls' : 'resume-calls' }),
  http: [
    {
      route: 'POST /v1/functions/{name}/calls/pause',
      summary: 'Starts no more asynchronous calls of a function; new ones are still accepted',
      sets: () => ({ paused: true }),
    },
    {
      route: 'POST /v1/functions/{name}/calls/resume',
      summary: 'Starts a function’s asynchronous calls again',
    },
  ],
  async handle({ name, paused }, context) {
    const { calls } = context.backend;
    const { uid } = await functionOf(name, context);
    await calls.setPaused(uid, paused);
    return calls.backlog(uid) ?? { paused, waiting: 0, running: 0, oldestAgeMs: 0 };
  },
};

/** Reads a function by its name, which the caller's token must be allowed to access. */
async function functionOf(given: string, { backend, by }: CallContext): Promise<FunctionRecord> {
  const name = reachedName(by, given);
  const record = (await backend.read()).get(name);
  if (record === undefined) throw unknownFunction(name);
  return record;
}

/**
 * Reads a call by its id, or by the alias that `view` tokens see instead (call-aliases.ts). A call of a
 * function that the token may not access is reported as not found.
 */
async function callOf(
  given: string,
  { aliases, backend, by }: CallContext,
): Promise<{ head: CallHead; content: CallContent }> {
  const id = aliases.resolve(given);
  if (!isCallId(id))
    throw invalidField(
      'id',
      `${JSON.stringify(given.slice(0, 80))} is not the id of a call`,
      'list the ids with baton calls',
    );
  const call = await backend.calls.read(id);
  if (call !== undefined && reaches(by, call.head.name)) return call;
  throw new BatonError('not-found', `call ${given} not found`, {
    hint: 'it may have expired; list the calls with baton calls',
  });
}

function usageView({ name, open, results, deadLetters, isFull }: UsageRow): api.FunctionUsage {
  return {
    function: name,
    open: open.calls,
    openBytes: open.bytes,
    results: results.calls,
    deadLetters: deadLetters.calls,
    bytes: open.bytes + results.bytes + deadLetters.bytes,
    full: isFull,
  };
}

function callView(head: CallHead): api.AsyncCall {
  const { id, name, state, attempts, status, error, isTruncated } = head;
  const iso = (ms: number): string => new Date(ms).toISOString();
  return {
    id,
    function: name,
    state,
    attempts,
    dueAt: iso(head.dueMs),
    createdAt: iso(head.createdMs),
    endedAt: head.endedMs === 0 ? undefined : iso(head.endedMs),
    status,
    error,
    truncated: isTruncated,
    resultError: isTruncated ? RESULT_NOT_KEPT : undefined,
    history: [...head.history],
    requestContent: undefined,
    result: undefined,
    output: undefined,
  };
}
