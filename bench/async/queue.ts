/** A client of the asynchronous calls of the failover benchmark's cluster, which has three NATS servers here. */
import { systemClock } from '../../src/adapters/system/clock.ts';
import { BatonError, isBatonError } from '../../src/lib/errors.ts';
import { Obstacle, until } from '../../src/lib/waiting.ts';
import { failoverPlan } from '../failover/cluster.ts';
import type { Answer } from '../../cluster/testbed/caller.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { concurrently } from '../../cluster/testbed/concurrently.ts';
import type { Bench } from '../lib/program.ts';

export const NATS_SERVERS = 3;
export const BODY: string = 'x'.repeat(1_024);
export const SUBMITS_IN_FLIGHT = 64;
/** The default of `async.concurrency`. */
export const RUNS_IN_FLIGHT = 100;
const TIMEOUT_MS = 60_000;
/** A poll costs as much as several calls, so it is frequent only while few calls are open. */
const pollMs = (open = 0): number => Math.min(200, 15 + open / 4);
const PROGRESS_EVERY = 20_000;

export class Queue {
  readonly cluster: BenchCluster;
  readonly #say: Bench['say'];

  private constructor(cluster: BenchCluster, say: Bench['say']) {
    this.cluster = cluster;
    this.#say = say;
  }

  /** Resolves when the queue serves. */
  static async open(bench: Bench, name: string): Promise<Queue> {
    const plan = { nats: NATS_SERVERS, ...failoverPlan(['advisory', 'probe']) };
    const queue = new Queue(await BenchCluster.open(bench, name, plan), bench.say);
    await queue.untilOpen(() => true);
    return queue;
  }

  /** @returns the call's id @throws BatonError without a 202 */
  async submit(path: string, turn: number): Promise<string> {
    const { status, body, error } = await new Promise<Answer>((resolve) =>
      this.cluster.caller.post(turn, `/async-function/${path}`, BODY, resolve),
    );
    if (status !== 202) throw new BatonError('unavailable', `a submit failed: ${error || body}`);
    return (JSON.parse(body) as { id: string }).id;
  }

  submitMany(path: string, calls: number): Promise<void> {
    return concurrently(Array.from({ length: calls }).keys(), SUBMITS_IN_FLIGHT, (n) => {
      if (n > 0 && n % PROGRESS_EVERY === 0) this.#say(`${n} of ${calls} calls submitted`);
      return this.submit(path, n);
    });
  }

  /** From a call's arrival at the data plane until the response of its function. @throws BatonError unless it succeeds */
  async tookMs(id: string): Promise<number> {
    const { body } = await new Promise<Answer>((resolve) =>
      this.cluster.caller.get(0, `/.baton/calls/${id}?wait=30s`, resolve),
    );
    const { state, createdAt = '', endedAt = '' } = JSON.parse(body || '{}') as Record<string, string>;
    if (state !== 'succeeded') throw new BatonError('unavailable', `call ${id} did not succeed: ${body}`);
    return Date.parse(endedAt) - Date.parse(createdAt);
  }

  async setPaused(name: string, paused: boolean): Promise<void> {
    await this.cluster.api.call('pauseCalls', { name, paused });
  }

  /** Resolves with the number of open calls once it satisfies `isReached`. @throws BatonError `timeout` if it stops changing */
  untilOpen(isReached: (open: number) => boolean): Promise<number> {
    let open: number | undefined;
    const attempt = async (): Promise<number | Obstacle> => {
      open = await this.#open();
      return open !== undefined && isReached(open) ? open : new Obstacle(`it stays at ${open}`);
    };
    const polling = { everyMs: () => pollMs(open), stallMs: TIMEOUT_MS, signal: this.cluster.signal };
    return until(systemClock, attempt, { what: 'the number of open calls', ...polling });
  }

  async #open(): Promise<number | undefined> {
    try {
      const { queue } = await this.cluster.api.call('getStatus', {});
      return queue?.state === 'ok' ? queue.backlog : undefined;
    } catch (error) {
      if (isBatonError(error)) return undefined;
      throw error;
    }
  }

  /** @throws BatonError if a call has become a dead letter */
  async demandNoFailure(): Promise<void> {
    const { rows } = await this.cluster.api.call('listCalls', {
      function: '',
      failed: true,
      limit: 1,
      before: 0,
    });
    if (rows[0] !== undefined) throw new BatonError('unavailable', `a call failed: ${rows[0].error}`);
  }
}
