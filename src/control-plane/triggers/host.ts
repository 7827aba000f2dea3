/**
 * The environment that all running triggers of one term share. A trigger calls its function by enqueuing an
 * asynchronous call, so this class mainly connects them to the leader's service for those (leader-calls.ts).
 */
import { exceedsQuota } from '../../core/calls/shares.ts';
import { submitted, tooLarge } from '../../core/calls/transitions.ts';
import { recordBytesOf } from '../../core/calls/uncounted.ts';
import { asyncPolicy, type CallId, type QueueQuota } from '../../core/model/call.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import { BatonError } from '../../lib/errors.ts';
import type { FunctionUid } from '../../lib/ids.ts';
import type { Clock, Logger } from '../../ports/system.ts';
import type { LeaderCalls, OwnCall } from '../calls/leader-calls.ts';
import type { Leadership } from '../leader/leadership.ts';

export class TriggerHost {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly calls: LeaderCalls;
  readonly term: Leadership;

  constructor(term: Leadership, calls: LeaderCalls) {
    this.clock = term.ports.clock;
    this.logger = term.ports.logger;
    this.calls = calls;
    this.term = term;
  }

  /** Whether the leader may act. It may not once another replica could have been elected. */
  mayAct(): boolean {
    return this.term.raft.mayAct();
  }

  /** Whether the function runs one asynchronous call at a time. */
  isSerial(uid: FunctionUid): boolean {
    return this.term.raft.state.byUid(uid)?.settings?.async?.concurrency === 1;
  }

  /**
   * Enqueues a call, and resolves once it is durable. The same key gives the same call.
   * @throws BatonError as {@link LeaderCalls.submit}
   */
  async submit(uid: FunctionUid, call: OwnCall): Promise<CallId> {
    return (await this.calls.submit(this.#function(uid), call)).id;
  }

  /**
   * Returns a quota that is too small ever to take this call, although it could take one with a smaller body.
   */
  quotaBelow(uid: FunctionUid, call: OwnCall): QueueQuota | undefined {
    const bytes = recordBytesOf(call);
    const { quotas } = this.calls.index?.scheduler.occupancyOf(uid) ?? {};
    return quotas?.find((one) => exceedsQuota(one, bytes) && !exceedsQuota(one, bytes - call.body.length));
  }

  /**
   * Records a message that is too large as a dead letter, a call that has failed for good. The record has no
   * request. The same key gives the same record.
   */
  async refuse(
    uid: FunctionUid,
    key: readonly string[],
    why: string,
  ): Promise<{ id: CallId; isNew: boolean }> {
    const { name, settings } = this.#function(uid);
    const { records } = this.calls;
    const id = await this.calls.idOf(uid, key);
    const nowMs = this.clock.wall();
    const head = tooLarge(
      submitted({ id, name, dueMs: nowMs, bytes: 0 }, nowMs),
      why,
      asyncPolicy(settings?.async),
      nowMs,
    );
    const { kind } = await records.write(head, {}, records.patience());
    if (kind === 'full') throw new BatonError('no-capacity', 'the call store is full');
    return { id, isNew: kind === 'written' };
  }

  #function(uid: FunctionUid): FunctionRecord {
    const record = this.term.raft.state.byUid(uid);
    if (record === undefined) throw new BatonError('not-found', 'the function was deleted');
    return record;
  }
}
