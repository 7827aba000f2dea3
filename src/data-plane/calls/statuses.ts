/**
 * Serves the URL that the submission of an asynchronous call returns in `Location`: the call's status, its
 * result under `/result`, and its cancellation by DELETE. calls.ts passes it the requests. It reads and
 * writes the store directly, so it needs no leader for a known function. With `?wait`, a request waits for
 * the call's end (waits.ts).
 */
import type { StoredCall } from '../../calls/records.ts';
import { statusOf } from '../../calls/status.ts';
import { SharedBudget } from '../../core/calls/shared-budget.ts';
import { isExpired } from '../../core/calls/transitions.ts';
import {
  asyncPolicy,
  isCallId,
  isOpen,
  RESULT_NOT_KEPT,
  uidOfCall,
  type CallId,
} from '../../core/model/call.ts';
import type { RoutedFunction } from '../../core/model/function.ts';
import { limits } from '../../lib/limits.ts';
import { durationOf } from './call-headers.ts';
import { lookUp, type CallsContext, type Reply } from './context.ts';
import type { Waits } from './waits.ts';

/**
 * The start of a call's URL. Followed by a call id, this path is served by baton on every host, not by a
 * function.
 */
export const CALLS_PATH = '/.baton/calls/';

const NO_STORE: readonly [string, string] = ['cache-control', 'no-store'];

export interface StatusRequest {
  readonly kind: 'call';
  readonly id: CallId;
  readonly wantsResult: boolean;
  readonly query: string;
}

export function statusRequestOf(target: string): StatusRequest | undefined {
  if (!target.startsWith(CALLS_PATH)) return undefined;
  const [, id = '', result, query = ''] =
    /^([^/?]+)(\/result)?\/?(?:\?(.*))?$/.exec(target.slice(CALLS_PATH.length)) ?? [];
  return isCallId(id) ? { kind: 'call', id, wantsResult: result !== undefined, query } : undefined;
}

export class Statuses {
  readonly #context: CallsContext;
  readonly #waits: Waits;
  /** Limits the number of requests that wait with `?wait`. The functions share the limit. */
  readonly #waiting = new SharedBudget(limits.callWaiters);

  constructor(context: CallsContext, waits: Waits) {
    this.#context = context;
    this.#waits = waits;
  }

  /**
   * Looks up the function of a call when the data plane's table lacks that function. A deleted function has
   * no access rules to check, so only the status of its cancelled calls is shown.
   * @returns the function if it does exist; otherwise this method has responded to the request
   */
  async findFunction(reply: Reply, { id, wantsResult }: StatusRequest): Promise<RoutedFunction | undefined> {
    const { records, tables, clock } = this.#context;
    const uid = uidOfCall(id);
    const head = (await records.find(id, records.patience()))?.head;
    if (head === undefined || isExpired(head, clock.wall())) {
      reply.refuse('unknown-call');
      return undefined;
    }
    const answer = await lookUp(this.#context, head.name);
    const fn = tables.specs.get(uid);
    if (fn !== undefined) return fn;
    // A higher uid under the same name means that the function was deleted and created again.
    const isDeleted = answer === 'unknown' || (tables.specs.find(head.name)?.uid ?? 0) > uid;
    if (!isDeleted) reply.refuse(answer === 'found' ? 'not-synced' : 'no-leader');
    else if (head.state !== 'cancelled' || wantsResult)
      reply.refuse('unknown-call', 'the function of this call was deleted');
    else reply.json('call-status', 200, statusOf(head), [NO_STORE]);
    return undefined;
  }

  /** Serves a request that has passed the function's access rules. */
  async serve(reply: Reply, fn: RoutedFunction, { id, wantsResult, query }: StatusRequest): Promise<void> {
    const { method } = reply.request;
    reply.watch(() => this.#waits.wake(id));
    if (method === 'DELETE' && !wantsResult) return this.#cancel(reply, fn, id);
    if (method !== 'GET' && method !== 'HEAD')
      return reply.refuse('bad-request', "use GET for a call's status or result, and DELETE to cancel it");
    const waitMs = durationOf(new URLSearchParams(query).get('wait') ?? '0');
    if (waitMs === undefined || waitMs > limits.callWaitMs)
      return reply.refuse(
        'bad-request',
        `wait: use a duration such as 30s, of at most ${limits.callWaitMs / 1_000}s`,
      );
    let call = await this.#read(id);
    if (call !== undefined && isOpen(call.head) && waitMs > 0) {
      const uid = uidOfCall(id);
      if (!this.#waiting.take(uid, 1))
        return reply.refuse('queue-full', 'too many requests are waiting for calls; retry, or omit wait');
      call = await this.#waits
        .untilEnded(reply, call.head, waitMs)
        .finally(() => this.#waiting.release(uid, 1));
    }
    if (call === undefined) return reply.refuse('unknown-call');
    if (wantsResult) return replay(reply, call);
    reply.json('call-status', 200, statusOf(call.head), [NO_STORE]);
  }

  async #read(id: CallId): Promise<StoredCall | undefined> {
    const { records, clock } = this.#context;
    const call = await records.find(id, records.patience());
    return call === undefined || isExpired(call.head, clock.wall()) ? undefined : call;
  }

  async #cancel(reply: Reply, fn: RoutedFunction, id: CallId): Promise<void> {
    const { records } = this.#context;
    const isPatient = records.patience();
    const known = (await this.#read(id))?.head;
    const head =
      known &&
      (await records.cancel(known, 'cancelled by its caller', asyncPolicy(fn.settings?.async), isPatient));
    if (head === undefined) return reply.refuse('unknown-call');
    if (head.state !== 'cancelled') return reply.refuse('call-ended', `the call has already ${head.state}`);
    reply.json('call-status', 200, statusOf(head), [NO_STORE]);
    this.#waits.wake(id);
    // The call's earlier records are removed. The leader does that too, but there may be no leader until the
    // record of the cancellation has expired.
    await records.removeLeftovers(head, isPatient);
  }
}

/** Responds with the function's stored response, or with the reason why there is none. */
function replay(reply: Reply, { head, content: { response } }: StoredCall): void {
  if (isOpen(head))
    return reply.refuse('no-result', `the call is still ${head.state}; add ?wait=30s to wait for its end`);
  if (response === undefined) return reply.refuse('no-result', `the call has no result: ${head.error}`);
  if (head.isTruncated)
    return reply.refuse(
      'result-not-kept',
      `the call has ${head.state} with status ${response.status}, but ${RESULT_NOT_KEPT}`,
    );
  // The function's caching headers are about another URL, and a cache would not apply the access rules.
  const headers = response.headers.filter(([name]) => name !== 'cache-control');
  reply.send('call-status', response.status, [...headers, NO_STORE], response.body);
}
