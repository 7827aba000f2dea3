/**
 * The pieces that the files of this folder share. `CallsContext` has the parts of a data plane that
 * asynchronous calls use, and calls.ts creates it. `Reply` sends the one response to a request that submits a
 * call or asks about one. Such a request waits for the store, so its caller may leave meanwhile.
 */
import type { CallRecords } from '../../calls/records.ts';
import type { FunctionName } from '../../lib/ids.ts';
import { explain, isBatonError } from '../../lib/errors.ts';
import { isBusy } from '../../lib/unsent.ts';
import type { InboundRequest } from '../../ports/http-front.ts';
import type { Logger, Random } from '../../ports/system.ts';
import { respondError, type ErrorReason } from '../http/answers.ts';
import type { DataPlaneConfig } from '../config.ts';
import type { InvocationContext } from '../invocation/context.ts';
import type { LeaderLink } from '../leader/leader-link.ts';
import type { LookupAnswer, Lookups } from '../leader/lookups.ts';
import type { Tables } from '../tables/tables.ts';

export interface CallsContext extends InvocationContext {
  readonly config: DataPlaneConfig;
  readonly records: CallRecords;
  readonly tables: Tables;
  readonly lookups: Lookups;
  readonly link: LeaderLink;
  readonly random: Random;
  readonly logger: Logger;
}

/** A caller's request about a call. It gets at most one response, and is counted once. */
export class Reply {
  readonly request: InboundRequest;
  readonly #callId: string;
  readonly #metrics: InvocationContext['metrics'];
  #isOver = false;

  constructor(request: InboundRequest, callId: string, metrics: InvocationContext['metrics']) {
    this.request = request;
    this.#callId = callId;
    this.#metrics = metrics;
  }

  /** Whether the request has its response, or its caller has left. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /**
   * Ends the request if its caller leaves or its body fails. Call this once the request has passed access
   * control.
   */
  watch(onLeft: () => void = () => undefined): void {
    this.request.onGone((how) => {
      if (how === 'left') this.#end('client-left');
      else this.refuse(how === 'stalled' ? 'request-timeout' : 'too-large');
      onLeft();
    });
  }

  /**
   * Sends the response, unless the request is over. `outcome` is the label under which the metrics count it.
   */
  send(
    outcome: string,
    status: number,
    headers: readonly (readonly [string, string])[],
    body: Uint8Array,
  ): void {
    if (this.#end(outcome)) this.request.respond(status, [...headers, ['x-call-id', this.#callId]], body);
  }

  json(
    outcome: string,
    status: number,
    value: object,
    headers: readonly (readonly [string, string])[],
  ): void {
    this.send(
      outcome,
      status,
      [['content-type', 'application/json'], ...headers],
      Buffer.from(`${JSON.stringify(value)}\n`),
    );
  }

  refuse(reason: ErrorReason, message?: string): void {
    if (this.#end(reason)) respondError(this.request, this.#callId, reason, message);
  }

  /** Responds with the error for a failure of the store. */
  fail(error: unknown, advice = 'retry'): void {
    if (isBatonError(error, 'unsupported'))
      return this.refuse('unsupported', `${error.message}; ${error.hint}`);
    if (isBatonError(error, 'no-capacity')) return this.refuse('backlog-full', error.message);
    this.refuse(isBusy(error) ? 'overloaded' : 'store-unavailable', `${explain(error)}; ${advice}`);
  }

  #end(outcome: string): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    this.#metrics.requests.inc(outcome);
    return true;
  }
}

/**
 * Asks the leader about an address (the name of a function, revision or tag) that this data plane does not
 * know.
 */
export function lookUp(
  { lookups, clock, config }: CallsContext,
  address: FunctionName,
): Promise<LookupAnswer> {
  const deadlineMs = clock.now() + config.lookupTimeoutMs;
  return new Promise((answer) => lookups.ask(address, { deadlineMs, answer, gone: false }));
}
