/**
 * Makes a request that matches no host route wait until this data plane's copy of the functions is as new as
 * the leader's. A host route maps a host and path to a function, and the deployment that adds one may just
 * have finished. reception.ts then routes the request again.
 *
 * The age of a copy is measured by `specIndex`, the position in Raft's log of the last change that it
 * includes. Waiting requests share one query for the leader's index, which is sent after they arrived.
 */
import type { SpecReplica } from '../../core/dispatch/spec-replica.ts';
import { compareFence } from '../../core/model/fence.ts';
import { functionName } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { holdsWithin, sleep } from '../../lib/waiting.ts';
import type { Clock } from '../../ports/system.ts';
import { decodeLookupReply, encodeLookup } from '../../wire/data-plane-codec.ts';
import type { LeaderLink } from '../leader/leader-link.ts';

/** The pause between two queries, and between two looks at the table. */
const PAUSE_MS = 20;
/** The name in the query is arbitrary, because the reply to any lookup has the leader's index. */
const ANY_NAME = functionName('baton');

export interface CatchUpOptions {
  readonly clock: Clock;
  readonly link: LeaderLink;
  readonly specs: Pick<SpecReplica, 'specIndex' | 'synced'>;
  /** The longest wait for the table to reach the leader's index. */
  readonly timeoutMs: number;
}

export class CatchUp {
  readonly #options: CatchUpOptions;
  #waiting: ((isCurrent: boolean) => void)[] = [];
  #isRunning = false;

  constructor(options: CatchUpOptions) {
    this.#options = options;
  }

  /** Calls back once, with false if no leader has confirmed the table. */
  wait(then: (isCurrent: boolean) => void): void {
    if (!this.#options.link.heardLately || this.#waiting.length >= limits.lookupsInFlight) return then(false);
    this.#waiting.push(then);
    if (!this.#isRunning) void this.#run();
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#waiting.length > 0) {
      const asked = this.#waiting;
      this.#waiting = [];
      const isCurrent = await this.#reachLeader().catch(() => false);
      for (const then of asked) then(isCurrent);
      await sleep(this.#options.clock, PAUSE_MS);
    }
    this.#isRunning = false;
  }

  async #reachLeader(): Promise<boolean> {
    const { clock, link, specs, timeoutMs } = this.#options;
    const { fence, specIndex } = await link.ask(
      'lookup',
      encodeLookup({ name: ANY_NAME }),
      decodeLookupReply,
    );
    const isDeposed = (): boolean => compareFence(fence, link.fence) < 0;
    const isDecided = (): boolean => isDeposed() || (specs.synced && specs.specIndex >= specIndex);
    return (await holdsWithin(clock, isDecided, { everyMs: PAUSE_MS, timeoutMs })) && !isDeposed();
  }
}
