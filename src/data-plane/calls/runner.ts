/**
 * Carries out the leader's orders about asynchronous calls, which calls.ts passes on. It starts a run
 * (run.ts) for each assigned call, and ends runs that the leader takes back.
 *
 * It also sends this data plane's reports about calls. The leader regularly asks for all calls that run here,
 * in a roll call, and assigns again those that are missing. Other reports name the assignments that this data
 * plane has dropped, and the calls whose end its callers wait for.
 */
import type { AttemptOutput, CallId, CallOrders, CallRef, DroppedCall } from '../../core/model/call.ts';
import { explain } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { within } from '../../lib/waiting.ts';
import { encodeCallsReport } from '../../wire/call-codec.ts';
import { throttledWarning, type Warning } from '../invocation/warnings.ts';
import type { CallsContext } from './context.ts';
import { CallRun, type RunEnd } from './run.ts';

/** The last part of a stop's grace period, which is for writing the records of interrupted calls. */
const LAST_WRITES_MS = 1_000;
const FINISH_POLL_MS = 1_000;

export class Runner {
  readonly #context: CallsContext;
  readonly #onWritten: (id: CallId) => void;
  readonly #warn: Warning;
  readonly #runs = new Map<CallId, CallRun>();
  /** Whether there may be no leader. A data plane that stops may do so with the whole cluster. */
  readonly #isUnattended = (): boolean => this.#isStopping || !this.#context.link.heardLately;
  #dropped: DroppedCall[] = [];
  #awaited: CallRef[] = [];
  #isReportDue = false;
  /** Whether a leader has sent any orders yet. */
  #isAsked = false;
  #isStopping = false;
  #onIdle: (() => void) | undefined;

  constructor(context: CallsContext, onWritten: (id: CallId) => void) {
    this.#context = context;
    this.#onWritten = onWritten;
    this.#warn = throttledWarning(context.clock, context.logger, 'cannot run an asynchronous call');
  }

  carryOut({ assigned, aborted, withdrawn, round, backlogs }: CallOrders): void {
    this.#isAsked = true;
    for (const id of aborted) {
      const run = this.#runs.get(id);
      // `backlogs.seq` shows up to which record the leader has read the store. If the run has a later record,
      // the order to abort is based on outdated records, and is ignored.
      if (run !== undefined && run.seq <= backlogs.seq) run.abort();
    }
    for (const call of assigned) this.#begin(call);
    for (const id of withdrawn) this.#runs.get(id)?.withdraw();
    if (round !== 0) this.#report(round);
  }

  /** Asks the leader for a notice when the call has ended. */
  reportAwaited({ id, seq }: CallRef): void {
    this.#awaited.push({ id, seq });
    this.#reportSoon();
  }

  onOutput({ id, lines }: AttemptOutput): void {
    this.#runs.get(id)?.onOutput?.(lines);
  }

  /**
   * Takes the first step of a stop: starts no more calls, and waits for each running one until its timeout,
   * but for at most `limitMs` in all.
   * @param onWait is called with the number of running calls, once a second
   */
  async finish(limitMs: number, onWait: (running: number) => void): Promise<void> {
    const { clock, forwardedCalls } = this.#context;
    const endMs = clock.now() + limitMs;
    this.#isStopping = true;
    if (this.#isAsked) this.#report(0);
    for (const run of this.#runs.values()) run.withdraw();
    for (;;) {
      const own = [...this.#runs.values()].filter(({ leftMs }) => leftMs > 0).length;
      // Other data planes forward calls to this one for the revisions that it owns (only the owner sends
      // requests to their sandboxes). Such calls are rejected only once this data plane's own calls have
      // ended. Otherwise one long call would block the calls of all those revisions.
      forwardedCalls.isClosed = own === 0;
      const running = own + forwardedCalls.runningAt(clock.now());
      if (running === 0 || clock.now() >= endMs) return;
      onWait(running);
      const idle = new Promise<void>((resolve) => (this.#onIdle = resolve));
      await within(clock, Math.min(FINISH_POLL_MS, endMs - clock.now()), idle);
    }
  }

  /**
   * Takes the step after {@link finish}. The remaining calls may end within `graceMs`, or return to the
   * queue.
   */
  async stop(graceMs: number): Promise<void> {
    const { clock } = this.#context;
    if (this.#runs.size === 0) return;
    const interruption = clock.after(graceMs - Math.min(LAST_WRITES_MS, graceMs / 2), () => {
      for (const run of this.#runs.values()) run.interrupt();
    });
    await within(clock, graceMs, new Promise<void>((resolve) => (this.#onIdle = resolve)));
    interruption.cancel();
  }

  #begin(call: CallRef): void {
    const earlier = this.#runs.get(call.id);
    if (earlier !== undefined && earlier.seq >= call.seq) return;
    // A leader assigns at most `callsPerDataPlane` calls. Twice as many are accepted, because the calls of a
    // previous leader may still run.
    if (this.#isStopping || this.#runs.size >= 2 * limits.callsPerDataPlane) return this.#drop(call, false);
    earlier?.abort();
    const run = new CallRun(this.#context, call);
    this.#runs.set(call.id, run);
    run.run(this.#isUnattended).then(
      (end) => this.#ended(run, end),
      (error: unknown) => {
        this.#warn({ callId: call.id, error: explain(error) });
        this.#ended(run, 'dropped');
      },
    );
  }

  #ended(run: CallRun, end: RunEnd): void {
    const { id } = run.assigned;
    if (this.#runs.get(id) === run) this.#runs.delete(id);
    if (end === 'written') this.#onWritten(id);
    else this.#drop(run.assigned, end === 'gone');
    if (this.#runs.size === 0) this.#onIdle?.();
  }

  #drop({ id, seq }: CallRef, isGone: boolean): void {
    this.#reportSoon();
    // The list is bounded. The leader finds the other calls missing at its roll calls.
    if (this.#dropped.length < limits.callsPerDataPlane / 2) this.#dropped.push({ id, seq, isGone });
  }

  #reportSoon(): void {
    if (this.#isReportDue) return;
    this.#isReportDue = true;
    this.#context.clock.soon(() => {
      this.#isReportDue = false;
      this.#report(0);
    });
  }

  /** Sends a report. A `round` other than 0 responds to that roll call, and lists all runs. */
  #report(round: number): void {
    const runningIds = round === 0 ? [] : [...this.#runs.keys()];
    const report = {
      round,
      held: runningIds,
      dropped: this.#dropped,
      awaited: this.#awaited,
      isStopping: this.#isStopping,
    };
    this.#dropped = [];
    this.#awaited = [];
    this.#context.link.tell('calls', encodeCallsReport(report));
  }
}
