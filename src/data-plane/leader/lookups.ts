/**
 * Asks the leader about an address (the name of a function or a revision) that this data plane does not know,
 * before a request for it gets a 404. There is one question per address at a time, and their rate is limited.
 *
 * There is no negative cache. A 404 requires a leader's reply to a question that was sent after the caller's
 * request arrived, because the function may have been registered in between.
 */
import { decodeLookupReply, encodeLookup } from '../../wire/data-plane-codec.ts';
import type { SpecReplica, SpecUpdate } from '../../core/dispatch/spec-replica.ts';
import type { LookupReply } from '../../core/model/messages/data-plane-report.ts';
import type { FunctionName } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { Clock, Timer } from '../../ports/system.ts';
import type { LeaderLink } from './leader-link.ts';
import type { DataPlaneMetrics } from '../monitoring/metrics.ts';

/**
 * The result of a lookup. With `found`, the address is now in the table. With `unknown`, the leader has
 * replied that there is no such function or revision.
 */
export type LookupAnswer = 'found' | 'unknown' | 'no-leader' | 'too-many';

export interface LookupWaiter {
  readonly deadlineMs: number;
  readonly answer: (answer: LookupAnswer) => void;
  /** Whether the request's caller has left. The creator of the waiter sets this. */
  gone: boolean;
}

interface Question {
  readonly address: FunctionName;
  /** Whether a question to the leader is open. Its reply counts for the waiters in `asked`. */
  sent: boolean;
  asked: LookupWaiter[];
  /** The waiters that arrived after the question was sent, and so need another one. */
  later: LookupWaiter[];
}

const RETRY_MS = 50;

export interface LookupsOptions {
  readonly clock: Clock;
  readonly link: LeaderLink;
  readonly specs: Pick<SpecReplica, 'isKnown' | 'onLookup'>;
  readonly metrics: DataPlaneMetrics;
  readonly onUpdate: (update: SpecUpdate) => void;
}

export class Lookups {
  readonly #options: LookupsOptions;
  readonly #questions = new Map<FunctionName, Question>();
  #tokens: number = limits.lookupsPerSecond;
  #refilledMs: number;
  #timer: Timer | undefined = undefined;
  #stopped = false;

  constructor(options: LookupsOptions) {
    this.#options = options;
    this.#refilledMs = options.clock.now();
  }

  /** Looks the address up. The waiter gets one result, or none if it is gone. */
  ask(address: FunctionName, waiter: LookupWaiter): void {
    if (this.#stopped) return waiter.answer('no-leader');
    let question = this.#questions.get(address);
    if (question === undefined) {
      if (this.#questions.size >= limits.lookupsInFlight) return waiter.answer('too-many');
      question = { address, sent: false, asked: [], later: [] };
      this.#questions.set(address, question);
    }
    (question.sent ? question.later : question.asked).push(waiter);
    this.#send(question);
    this.#arm();
  }

  /** Sends the waiting questions at once, because there is a new leader. */
  onLeader(): void {
    for (const question of this.#questions.values()) this.#send(question);
  }

  /** Settles the questions about addresses that are known now. Call this when the table has changed. */
  onSpecs(): void {
    const { specs } = this.#options;
    for (const question of [...this.#questions.values()])
      if (specs.isKnown(question.address)) this.#settle(question, 'found');
  }

  /** Gives all present and later waiters the result `no-leader`. */
  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    for (const question of [...this.#questions.values()]) this.#settle(question, 'no-leader');
  }

  #send(question: Question): void {
    const { link, clock, metrics } = this.#options;
    if (question.sent || !link.hasLeader || !this.#takeToken(clock.now())) return;
    question.sent = true;
    const payload = encodeLookup({ name: question.address });
    link.ask('lookup', payload, decodeLookupReply).then(
      (reply) => this.#onReply(question, reply),
      () => {
        metrics.lookups.inc('failed');
        // The question is sent again at the next tick, so its reply counts for the later waiters too.
        question.sent = false;
        question.asked.push(...question.later.splice(0));
      },
    );
  }

  #onReply(question: Question, reply: LookupReply): void {
    const { specs, metrics, onUpdate } = this.#options;
    const { address } = question;
    question.sent = false;
    const update = specs.onLookup(reply);
    onUpdate(update);
    const isFound = specs.isKnown(address);
    if (!update.fenced) metrics.lookups.inc(isFound ? 'found' : 'unknown');
    // The update may have settled the question already.
    if (this.#questions.get(address) !== question || update.fenced) return;
    if (isFound) return this.#settle(question, 'found');
    const { asked } = question;
    question.asked = question.later;
    question.later = [];
    if (question.asked.length === 0) this.#questions.delete(address);
    else this.#send(question);
    for (const waiter of asked) if (!waiter.gone) waiter.answer('unknown');
  }

  #settle(question: Question, answer: LookupAnswer): void {
    this.#questions.delete(question.address);
    for (const waiter of [...question.asked, ...question.later]) if (!waiter.gone) waiter.answer(answer);
  }

  #takeToken(nowMs: number): boolean {
    const refill = ((nowMs - this.#refilledMs) * limits.lookupsPerSecond) / 1_000;
    this.#tokens = Math.min(limits.lookupsPerSecond, this.#tokens + refill);
    this.#refilledMs = nowMs;
    if (this.#tokens < 1) return false;
    this.#tokens--;
    return true;
  }

  /**
   * Sets the one timer for all questions. It sends them again, and removes waiters that are gone or past
   * their deadline.
   */
  #arm(): void {
    this.#timer ??= this.#options.clock.after(RETRY_MS, () => {
      this.#timer = undefined;
      const now = this.#options.clock.now();
      for (const question of this.#questions.values()) {
        question.asked = this.#stillWaiting(question.asked, now);
        question.later = this.#stillWaiting(question.later, now);
        if (question.asked.length + question.later.length === 0) this.#questions.delete(question.address);
        else this.#send(question);
      }
      if (this.#questions.size > 0) this.#arm();
    });
  }

  #stillWaiting(waiters: LookupWaiter[], nowMs: number): LookupWaiter[] {
    return waiters.filter((waiter) => {
      if (waiter.gone) return false;
      if (waiter.deadlineMs > nowMs) return true;
      waiter.answer('no-leader');
      return false;
    });
  }
}
