/**
 * A data plane's part in asynchronous calls: requests that are stored in a queue and run later (ADR 37). This
 * class creates the other parts of the folder, and is their one entry for reception.ts and parts.ts.
 *
 * A data plane accepts calls (submissions.ts), serves their status and result (statuses.ts), and runs those
 * that the leader assigns to it (runner.ts). A cluster without a store for calls rejects them.
 */
import { CallRecords, noStore } from '../../calls/records.ts';
import { uidOfCall, type CallOrders } from '../../core/model/call.ts';
import type { Fault } from '../../core/model/messages/condition.ts';
import { compareFence } from '../../core/model/fence.ts';
import type { RoutedFunction } from '../../core/model/function.ts';
import { explain } from '../../lib/errors.ts';
import type { BusSubscription } from '../../ports/bus.ts';
import type { InboundRequest } from '../../ports/http-front.ts';
import { decodeCallOrders } from '../../wire/call-codec.ts';
import { subjects } from '../../wire/subjects.ts';
import type { DataPlanePorts } from '../config.ts';
import type { MalformedMessages } from '../monitoring/malformed.ts';
import { Reply, type CallsContext } from './context.ts';
import { Runner } from './runner.ts';
import { Statuses, type StatusRequest } from './statuses.ts';
import { Submissions, type Submission } from './submissions.ts';
import { Waits } from './waits.ts';

/** Applies the function's access rules. It responds itself to a request that it rejects. */
export type Admit = (fn: RoutedFunction, onAdmitted: (request: InboundRequest) => void) => void;

type Options = Omit<CallsContext, 'records' | 'random' | 'logger'> & {
  readonly malformed: MalformedMessages;
};

interface Parts {
  readonly records: CallRecords;
  readonly submissions: Submissions;
  readonly statuses: Statuses;
  readonly waits: Waits;
  readonly runner: Runner;
}

export class Calls {
  readonly #options: Options;
  readonly #ports: DataPlanePorts;
  /** The parts, which are undefined if there is no store. */
  readonly #parts: Parts | undefined;
  #subscription: BusSubscription | undefined;

  constructor(options: Options, ports: DataPlanePorts) {
    const { callStore, clock, logger } = ports;
    this.#options = options;
    this.#ports = ports;
    if (callStore === undefined) return;
    const random = ports.random.fork('calls');
    const records = new CallRecords(callStore, clock, random);
    const context = { records, random, logger, ...options };
    const waits: Waits = new Waits(context, (call) => runner.reportAwaited(call));
    const runner = new Runner(context, (id) => waits.wake(id));
    const statuses = new Statuses(context, waits);
    this.#parts = { records, statuses, waits, runner, submissions: new Submissions(context) };
  }

  start(): void {
    const parts = this.#parts;
    if (parts === undefined) return;
    const { config, malformed } = this.#options;
    this.#subscription = this.#ports.bus.subscribe(
      subjects(config.cluster).callsInbox(config.id),
      ({ subject, payload }) => {
        const orders = malformed.decode('calls', subject, payload, decodeCallOrders);
        if (orders !== undefined) this.#onOrders(parts, orders);
      },
    );
  }

  /** Takes the first step of a stop: running calls get time to finish, and no others start. */
  async finish(onWait: (running: number) => void): Promise<void> {
    await this.#parts?.runner.finish(this.#options.config.callGraceMs, onWait);
  }

  /**
   * Takes the second step of a stop, and resolves when no call runs here any more, or after `graceMs`.
   * Requests are served until {@link close}.
   */
  async drain(graceMs: number): Promise<void> {
    this.#parts?.waits.stop();
    await this.#parts?.runner.stop(graceMs);
  }

  /**
   * Returns the store's failure, if any. The store is then asked again, so that the fault ends without a new
   * call.
   */
  faults(): Fault[] {
    const records = this.#parts?.records;
    if (records?.failure === undefined) return [];
    records.refresh().catch(() => undefined);
    return [{ kind: 'queue', subject: '', place: '', detail: explain(records.failure) }];
  }

  close(): void {
    this.#subscription?.unsubscribe();
    this.#parts?.records.stop();
  }

  /** Stores a request as a call. It must have passed the function's access rules. */
  submit(request: InboundRequest, callId: string, submission: Submission): void {
    const reply = new Reply(request, callId, this.#options.metrics);
    if (this.#parts === undefined) return reply.fail(noStore());
    void this.#parts.submissions.submit(reply, submission);
  }

  /** Serves a request for a call's status, result or cancellation, if `admit` lets it pass. */
  serve(request: InboundRequest, callId: string, asked: StatusRequest, admit: Admit): void {
    const { metrics, tables } = this.#options;
    const reply = new Reply(request, callId, metrics);
    const statuses = this.#parts?.statuses;
    if (statuses === undefined) return reply.fail(noStore());
    const enter = (fn: RoutedFunction | undefined): void => {
      if (fn === undefined) return;
      admit(fn, (admitted) => {
        const guarded = new Reply(admitted, callId, metrics);
        statuses.serve(guarded, fn, asked).catch((error: unknown) => guarded.fail(error));
      });
    };
    const known = tables.specs.get(uidOfCall(asked.id));
    if (known !== undefined) return enter(known);
    statuses.findFunction(reply, asked).then(enter, (error: unknown) => reply.fail(error));
  }

  #onOrders({ submissions, waits, runner }: Parts, orders: CallOrders): void {
    const { link, metrics } = this.#options;
    const order = compareFence(orders.fence, link.fence);
    if (order < 0) metrics.fenced.inc();
    // Orders with a higher fence can be dropped too. They come from a new leader whose beacon has not arrived
    // yet. That leader repeats its roll call (the request to list the calls that run here), and the beacon
    // arrives before the repetition.
    if (order !== 0) return;
    if (orders.output !== undefined) return runner.onOutput(orders.output);
    submissions.counted(orders.backlogs);
    runner.carryOut(orders);
    for (const id of orders.ended) waits.onEnded(id);
  }
}
