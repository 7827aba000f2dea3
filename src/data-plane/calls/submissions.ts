/**
 * Accepts an asynchronous call, for calls.ts: it reads the request's body, checks the limits of the queue,
 * writes the call's record to the store, and responds with 202. That needs no leader. A request that repeats
 * an `Idempotency-Key` gets the earlier call instead (idempotency.ts).
 *
 *   SU1  A 202 is sent only after the store has acknowledged the call's record, or has returned a record with
 *        its id.
 *   SU2  An error states that the call may have been stored only if its record was sent to the store.
 */
import { isFull, STORE_FULL, type Patience } from '../../calls/records.ts';
import { Admission } from '../../core/calls/admission.ts';
import { SharedBudget } from '../../core/calls/shared-budget.ts';
import { hasFreedKey, submitted } from '../../core/calls/transitions.ts';
import { recordBytesOf } from '../../core/calls/uncounted.ts';
import type { Backlogs, CallHead, CallRequest } from '../../core/model/call.ts';
import type { RoutedFunction } from '../../core/model/function.ts';
import type { FunctionName, FunctionUid } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { isBusy, isUnsent } from '../../lib/unsent.ts';
import type { ByteSource } from '../../ports/byte-stream.ts';
import { callerToTell } from '../http/caller.ts';
import { CALLER_HEADER, requestHeaders } from '../http/headers.ts';
import { isRoutable } from '../reception/routing.ts';
import { wishesOf, type CallWishes } from './call-headers.ts';
import type { CallsContext, Reply } from './context.ts';
import { idempotencyOf, isRepeat, type Submitter } from './idempotency.ts';
import { CALLS_PATH } from './statuses.ts';

/**
 * The leader's counts of open calls (those that have not ended) are forgotten after this time. A leader with
 * open calls sends the counts every second, so counts of this age mean that the last ones were lost.
 */
const COUNTS_VALID_MS = 30_000;
const TOO_LARGE = `the body of an asynchronous call is limited to ${limits.callBodyBytes} bytes; store the data elsewhere and send its address`;
/**
 * The request headers that are not stored. The result is read by others than the submitter, and is stored
 * without trailers.
 */
const NOT_STORED: ReadonlySet<string> = new Set(['accept-encoding', 'te', 'x-call-id']);

export interface Submission {
  readonly fn: RoutedFunction;
  /** The name that was called: that of the function, or of one of its revisions or tags. */
  readonly address: FunctionName;
  readonly target: string;
  /** The path prefix that was removed by a host route, a rule that maps a host and path to a function. */
  readonly prefix: string | undefined;
  /** The identity that access control has established. Idempotency keys of different callers never match. */
  readonly caller: string | undefined;
}

export class Submissions {
  readonly #context: CallsContext;
  readonly #admission = new Admission();
  /** Limits the memory of the request bodies that are being received or stored. */
  readonly #bodies = new SharedBudget(limits.bufferedRevisionBytes);
  #countedMs = Number.POSITIVE_INFINITY;

  constructor(context: CallsContext) {
    this.#context = context;
  }

  /** Takes the leader's latest counts of open calls, by which new calls are admitted. */
  counted(backlogs: Backlogs): void {
    this.#countedMs = this.#context.clock.now();
    this.#admission.counted(backlogs);
  }

  async submit(reply: Reply, submission: Submission): Promise<void> {
    const { request } = reply;
    if (request.upgrade !== undefined || request.isGrpc === true)
      return reply.refuse(
        'bad-request',
        'WebSocket and gRPC calls cannot be asynchronous; omit X-Baton-Async, and use a route without async',
      );
    const wishes = wishesOf(request.headers, this.#context.clock.wall());
    if (typeof wishes === 'string') return reply.refuse('bad-request', wishes);
    if ((request.contentLength ?? 0) > limits.callBodyBytes) return reply.refuse('too-large', TOO_LARGE);
    const reserved = { uid: submission.fn.uid, bytes: 0 };
    reply.watch();
    try {
      const body =
        request.body === undefined ? new Uint8Array(0) : await this.#read(reply, request.body, reserved);
      if (body !== undefined)
        await this.#store(reply, submission, wishes, this.#stored(reply, submission, body));
    } catch (error) {
      reply.fail(error, 'the call was not stored, so retry');
    } finally {
      this.#bodies.release(reserved.uid, reserved.bytes);
    }
  }

  /**
   * Reads the body into memory. Resolves to undefined if the request was rejected, or its caller has left.
   */
  #read(
    reply: Reply,
    source: ByteSource,
    reserved: { readonly uid: FunctionUid; bytes: number },
  ): Promise<Uint8Array | undefined> {
    const chunks: Uint8Array[] = [];
    return new Promise((resolve) => {
      reply.watch(() => resolve(undefined));
      source.start({
        write: (chunk) => {
          if (reserved.bytes + chunk.length > limits.callBodyBytes) reply.refuse('too-large', TOO_LARGE);
          if (!reply.isOver && this.#bodies.take(reserved.uid, chunk.length)) {
            reserved.bytes += chunk.length;
            chunks.push(Buffer.from(chunk));
            return true;
          }
          if (!reply.isOver)
            reply.refuse('overloaded', 'no memory is free to receive the request body; retry');
          source.cancel();
          resolve(undefined);
          return false;
        },
        // The chunks are released, because a large call may wait long for its turn.
        end: () => resolve(chunks.length === 1 ? chunks[0] : Buffer.concat(chunks.splice(0))),
        fail: () => resolve(undefined),
      });
    });
  }

  /** Builds the request as it is stored, with the headers that the function will receive. */
  #stored({ request }: Reply, submission: Submission, body: Uint8Array): CallRequest {
    const { fn, address, target, prefix } = submission;
    const caller = callerToTell(request, target, fn.name, this.#context.isTrustedProxy, prefix);
    const headers = requestHeaders(request, caller, '').filter(([name]) => !NOT_STORED.has(name));
    if (submission.caller?.startsWith('jwt:') === true) headers.forEach(removeSignature);
    if (submission.caller !== undefined) headers.push([CALLER_HEADER, submission.caller]);
    return { address, method: request.method, target, headers, body };
  }

  /** Describes who submits the call, and at which site. Both are part of the call's idempotency key. */
  #submitter({ request }: Reply, { fn, target, prefix, caller }: Submission): Submitter {
    const { isTrustedProxy } = this.#context;
    const told = callerToTell(request, target, fn.name, isTrustedProxy, prefix);
    const host = told.host.toLowerCase().replace(/\.?(?::\d+)?$/, '');
    const isSite = prefix !== undefined || (isTrustedProxy(request.remoteAddress) && isRoutable(host));
    return {
      caller,
      site: isSite ? host + told.prefix.replace('/async-function/', '/function/') : undefined,
    };
  }

  async #store(
    reply: Reply,
    submission: Submission,
    wishes: CallWishes,
    request: CallRequest,
  ): Promise<void> {
    const { records, clock, config } = this.#context;
    const { idempotencyKey, delayMs } = wishes;
    const patience = records.patience();
    // The store's operations are retried while this returns true. If the store is busy and the caller has
    // left, the call gives up its place in the line.
    const isPatient: Patience = (failure) => patience(failure) && !(reply.isOver && isBusy(failure));
    const { fn } = submission;
    const { key, fingerprint = '' } =
      idempotencyKey === undefined
        ? {}
        : idempotencyOf(idempotencyKey, request, this.#submitter(reply, submission));
    const id = await records.idOf(fn.uid, key, isPatient);
    const nowMs = clock.wall();
    const head = submitted(
      {
        id,
        name: fn.name,
        dueMs: nowMs + delayMs,
        bytes: request.body.length,
        fingerprint,
        acceptor: config.id,
      },
      nowMs,
    );
    const info = await records.info(isPatient);
    const refusal = this.#refusal(fn, request, info.maxBytes) ?? (isFull(info) ? STORE_FULL : undefined);
    if (refusal === undefined)
      return this.#write(reply, fn, head, request, isPatient).then(
        (stored) => this.#answer(reply, head, stored),
        (error: unknown) => {
          // A record that was never sent cannot have been stored, so its refusal is definite (SU2).
          if (isUnsent(error)) throw error;
          reply.fail(error, 'the call may have been stored, so retry with an Idempotency-Key');
        },
      );
    // The queue is full, but a repeat of an earlier call still gets that call.
    const earlier = key === undefined ? undefined : (await records.read(id, isPatient))?.head;
    if (earlier === undefined || hasFreedKey(earlier, nowMs)) return reply.refuse('backlog-full', refusal);
    this.#answer(reply, head, earlier);
  }

  /** Returns the reason why the limits of the queue forbid this call, or undefined if they allow it. */
  #refusal(
    { uid, name, settings }: RoutedFunction,
    request: CallRequest,
    streamBytes: number,
  ): string | undefined {
    const { clock, link } = this.#context;
    if (clock.now() - this.#countedMs > COUNTS_VALID_MS && link.heardLately) {
      this.#admission.forget();
      this.#countedMs = clock.now();
    }
    const applicant = { uid, name, maxBacklog: settings?.async?.maxBacklog };
    return this.#admission.refusal(applicant, recordBytesOf(request), streamBytes);
  }

  /**
   * Writes the call's first record. Returns the call that is stored under its id, which may be an earlier
   * one, or undefined if the store is full.
   */
  async #write(
    reply: Reply,
    fn: RoutedFunction,
    head: CallHead,
    request: CallRequest,
    isPatient: Patience,
  ): Promise<CallHead | undefined> {
    const admitted = this.#admission.admit(fn, recordBytesOf(request));
    let isCounted = false;
    try {
      for (let seq = 0; ;) {
        const written = await this.#context.records.write({ ...head, seq }, { request }, isPatient);
        if (written.kind !== 'conflict') {
          if (written.kind === 'full') return undefined;
          isCounted = true;
          this.#admission.stored(admitted, written.head.seq);
          return written.head;
        }
        const current = written.current?.head;
        // An earlier call has this id. It is replaced only if it has freed its idempotency key, and this
        // caller is still there. A caller that has left may have repeated its submission elsewhere, and then
        // cancelled that call.
        const mayReplace = head.fingerprint !== '' && !reply.isOver;
        if (current !== undefined && !(mayReplace && hasFreedKey(current, head.createdMs))) return current;
        seq = current?.seq ?? 0;
        // The record of the earlier call's end is stored under another key, and would stay listed. So it is
        // noted as a leftover, to be removed.
        head = { ...head, leftovers: current === undefined ? [] : [seq] };
      }
    } finally {
      if (!isCounted) this.#admission.release(admitted);
    }
  }

  /** Responds with the store's result. A 202 is sent only for a call whose record is stored (SU1). */
  #answer(reply: Reply, wanted: CallHead, stored: CallHead | undefined): void {
    if (stored === undefined) return reply.refuse('backlog-full', STORE_FULL);
    if (!isRepeat(stored.fingerprint, wanted.fingerprint)) return reply.refuse('idempotency-key-reused');
    const { request } = reply;
    const { id, name } = stored;
    // Passing the request's own target leaves only the prefix of a trusted proxy.
    const { prefix } = callerToTell(request, request.target, name, this.#context.isTrustedProxy);
    const replayed = stored.createdMs === wanted.createdMs ? [] : [['idempotent-replayed', 'true'] as const];
    // A dead letter, a call that has failed for good, does not run again, so the response shows its state.
    const body = stored.state === 'failed' ? { id, state: stored.state } : { id };
    reply.json('accepted', 202, body, [['location', `${prefix}${CALLS_PATH}${id}`], ...replayed]);
  }
}

/**
 * Removes the signature of a verified JWT. The function can still read its payload, and the store contains no
 * valid token.
 */
function removeSignature(header: [name: string, value: string]): void {
  if (header[0] === 'authorization') header[1] = header[1].slice(0, header[1].lastIndexOf('.') + 1);
}
