/**
 * Settles the asynchronous calls that have ended, for call-index.ts. It first submits the follow-up, the call
 * that passes the outcome to the function in `onSuccess` or `onFailure`, if there is one. It then removes the
 * record that made the call open.
 *
 *   SE1  The follow-up's id derives from the record of the end, so a repeat by this or another leader finds
 *        it and adds nothing.
 *   SE2  The open record is removed last, so a new leader finds every call whose follow-up may be missing.
 */
import type { CallRecords, Patience } from '../../calls/records.ts';
import { outcomeOf } from '../../calls/status.ts';
import { submitted } from '../../core/calls/transitions.ts';
import { accountOf } from '../../core/calls/usage.ts';
import { admitsCaller } from '../../core/access/callers.ts';
import { ownHeaders, uidOfCall, type CallHead } from '../../core/model/call.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import { traceHeadersOf } from '../../core/requests/trace-context.ts';
import { BatonError, explain } from '../../lib/errors.ts';
import type { FunctionUid } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { sleep } from '../../lib/waiting.ts';
import type { Clock, Logger } from '../../ports/system.ts';

/**
 * The most calls that each lane settles at once. One lane is for calls that only need their open record
 * removed, and one for calls with a follow-up. They are separate because in a full store, follow-ups wait for
 * the space that removals free.
 */
const AT_ONCE = 128;
const RETRY_MS = 1_000;

export interface SettlementOptions {
  readonly records: CallRecords;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Finds a function. It returns undefined only if a linearizable read confirms that there is none. */
  readonly findFunction: (name: string) => Promise<FunctionRecord | undefined>;
  readonly onSkipped: (head: CallHead, why: string) => void;
}

interface Lane {
  readonly waiting: Set<CallHead>;
  active: number;
}

export class Settlement {
  readonly #options: SettlementOptions;
  /** The calls that are not settled yet, by the sequence number of their end. */
  readonly #unsettled = new Map<number, CallHead>();
  readonly #removals: Lane = { waiting: new Set(), active: 0 };
  readonly #followUps: Lane = { waiting: new Set(), active: 0 };
  #isStopped = false;
  readonly #isPatient: Patience = () => !this.#isStopped;

  constructor(options: SettlementOptions) {
    this.#options = options;
  }

  get firstUnsettledSeq(): number {
    let first = Number.POSITIVE_INFINITY;
    for (const seq of this.#unsettled.keys()) first = Math.min(first, seq);
    return first;
  }

  firstUnsettledSeqOf(uid: FunctionUid): number {
    let first = Number.POSITIVE_INFINITY;
    for (const { id, seq } of this.#unsettled.values()) if (seq < first && uidOfCall(id) === uid) first = seq;
    return first;
  }

  isUnsettled({ seq }: CallHead): boolean {
    return this.#unsettled.has(seq);
  }

  stop(): void {
    this.#isStopped = true;
  }

  add(head: CallHead): void {
    if (this.#unsettled.has(head.seq)) return;
    this.#unsettled.set(head.seq, head);
    const lane = head.next === '' ? this.#removals : this.#followUps;
    lane.waiting.add(head);
    if (lane.active < AT_ONCE) void this.#work(lane);
  }

  async #work(lane: Lane): Promise<void> {
    const { records, clock, logger } = this.#options;
    lane.active++;
    for (const head of lane.waiting) {
      if (this.#isStopped) break;
      lane.waiting.delete(head);
      try {
        if (head.next !== '') await this.#followUp(head);
        await records.removeLeftovers(head, this.#isPatient);
        this.#unsettled.delete(head.seq);
      } catch (error) {
        if (this.#isStopped) break;
        logger.debug({ callId: head.id, error: explain(error) }, 'cannot settle a call; retrying');
        await sleep(clock, RETRY_MS);
        lane.waiting.add(head);
      }
    }
    lane.active--;
  }

  /**
   * Submits the follow-up, unless the chain of calls is too long, or its function is missing or does not
   * admit the caller. It ignores the limits on queued calls. The follow-up counts towards the same share of
   * the queue as the ended call, whose end has made room for it.
   */
  async #followUp(ended: CallHead): Promise<void> {
    const { records, clock, findFunction, onSkipped } = this.#options;
    if (ended.depth >= limits.callChain)
      return onSkipped(ended, `the chain is longer than ${limits.callChain} calls`);
    const fn = await findFunction(ended.next);
    if (fn === undefined) return onSkipped(ended, 'that function does not exist');
    if (!admitsCaller(fn, ended.name))
      return onSkipped(ended, 'the callers of that function do not include this one');
    const stored = await records.readSince(ended.seq, ended.id, this.#isPatient, ended.state);
    const body = outcomeOf(ended, stored?.head.seq === ended.seq ? stored.content : {});
    const { uid, name } = fn;
    const id = await records.idOf(uid, ['outcome', ended.id, `${ended.seq}`], this.#isPatient);
    const headers = [
      ...ownHeaders(name),
      ['content-type', 'application/json'],
      ['x-baton-caller', `function:${ended.name}`],
      ...traceHeadersOf(stored?.content.request?.headers ?? []),
    ] as const;
    const nowMs = clock.wall();
    const head = submitted({ id, name, dueMs: nowMs, bytes: body.length, depth: ended.depth + 1 }, nowMs);
    const request = { address: name, method: 'POST', target: '/', headers, body };
    const { kind } = await records.write({ ...head, origin: accountOf(ended) }, { request }, this.#isPatient);
    if (kind === 'full') throw new BatonError('no-capacity', 'the call store is full');
  }
}
