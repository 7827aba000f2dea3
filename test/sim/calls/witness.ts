/**
 * The properties of asynchronous calls, checked against every write to the store and every request that a
 * sandbox receives.
 *
 *   ENDS-ONCE   a call that got a 202 ends in exactly one final state;
 *   EXPLAINED   an attempt is taken over only after a fault of the data plane that ran it;
 *   RUNS-ONCE   each claim is sent to a sandbox at most once, and nothing is sent without one;
 *   NOT-EARLY   no attempt starts before it is due;
 *   FOLLOW-UP   each outcome is sent to `onSuccess` or `onFailure` exactly once.
 */
import { wrongEnds } from '../../../chaos/verifiers/calls.ts';
import { isOpen, type CallHead } from '../../../src/core/model/call.ts';
import type { RecordWrite } from '../../../src/ports/call-store.ts';
import { decodeCallContent, decodeCallHead } from '../../../src/wire/call-codec.ts';
import type { CallCluster } from './cluster.ts';

/** A data plane needs this long after a fault to answer the leader again. */
const AFTERMATH_MS = 3_000;

export class CallWitness {
  /** The latest record of each call. */
  readonly heads: Map<string, CallHead> = new Map();
  takeovers = 0;
  readonly #cluster: CallCluster;
  /** When the claim was sent: it may reach the store seconds after its data plane was killed. */
  readonly #claimedMs = new Map<string, number>();
  /** By call and attempt. A claim that found no capacity is made again under the same number. */
  readonly #claims = new Set<string>();
  readonly #followUps = new Map<string, number>();
  readonly #faultyUntilMs = new Map<string, number>();

  constructor(cluster: CallCluster) {
    this.#cluster = cluster;
    cluster.store.onWrite = (write, seq, sentMs) => {
      if (write.key.startsWith('call.')) this.#see(decodeCallHead({ seq, ...write }), write, sentMs);
    };
  }

  fault(dataPlane: string, forMs: number): void {
    const untilMs = this.#cluster.world.nowMs + forMs + AFTERMATH_MS;
    this.#faultyUntilMs.set(dataPlane, Math.max(untilMs, this.#faultyUntilMs.get(dataPlane) ?? 0));
  }

  get open(): readonly CallHead[] {
    return [...this.heads.values()].filter(isOpen);
  }

  /** Once no call is open. */
  checkEnd(accepted: Iterable<string>, shown: ReadonlyMap<string, string>): void {
    const runs = this.#cluster.arrivals;
    for (const text of wrongEnds({ accepted, shown, runs, statuses: this.heads })) this.#violation(text);
    for (const { id, attempt } of runs)
      if (!this.#claims.has(`${id} ${attempt}`))
        this.#violation(`RUNS-ONCE: attempt ${attempt} of ${id} ran without a claim`);
    for (const { id, next } of this.heads.values()) {
      const followUps = this.#followUps.get(id) ?? 0;
      if (followUps !== (next === '' ? 0 : 1)) this.#violation(`FOLLOW-UP: ${id} has ${followUps}`);
    }
  }

  #see(head: CallHead, { body }: RecordWrite, sentMs: number): void {
    const { world } = this.#cluster;
    const { id } = head;
    const before = this.heads.get(id);
    this.heads.set(id, head);
    if (before === undefined && head.depth > 0) {
      const outcome = JSON.parse(Buffer.from(decodeCallContent(body).request?.body ?? []).toString()) as {
        id: string;
      };
      this.#followUps.set(outcome.id, (this.#followUps.get(outcome.id) ?? 0) + 1);
    }
    if (before !== undefined && !isOpen(before))
      this.#violation(`ENDS-ONCE: ${id} is ${head.state} after it ${before.state}`);
    if (head.state !== 'running') return;
    const wallMs = world.planes[0]?.process?.clock.wall() ?? 0;
    if (wallMs < (before?.dueMs ?? 0)) this.#violation(`NOT-EARLY: ${id} starts before it is due`);
    if (before?.state === 'running') {
      this.takeovers++;
      if ((this.#faultyUntilMs.get(before.holder) ?? 0) < (this.#claimedMs.get(id) ?? 0))
        this.#violation(`EXPLAINED: ${id} runs again, and ${before.holder} had no fault`);
    }
    this.#claimedMs.set(id, sentMs);
    this.#claims.add(`${id} ${head.attempts}`);
  }

  #violation(text: string): void {
    this.#cluster.world.violation(text);
  }
}
