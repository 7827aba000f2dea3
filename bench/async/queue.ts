/** The asynchronous calls of the failover benchmark's cluster. */
import { systemClock } from '../../src/os/clock.ts';
import { BatonError, isBatonError } from '../../src/lib/errors.ts';
import { Obstacle, until } from '../../src/lib/waiting.ts';
import { failoverPlan } from '../failover/cluster.ts';
import { BenchCluster, type ClusterPlan } from '../lib/cluster.ts';
import type { Bench } from '../lib/program.ts';
import { Contender } from './contender.ts';

const TIMEOUT_MS = 60_000;
const KINDS = ['nats', 'replica', 'data-plane', 'worker'] as const;
/** A poll costs as much as several calls, so it is frequent only while few calls are open. */
const pollMs = (open = 0): number => Math.min(200, 15 + open / 4);

export class Queue extends Contender {
  readonly cluster: BenchCluster;

  private constructor(cluster: BenchCluster, say: Bench['say']) {
    super(cluster.caller, say);
    this.cluster = cluster;
  }

  /** Resolves when the queue serves. It has three NATS servers, unless `plan` gives another number. */
  static async open(bench: Bench, name: string, plan: ClusterPlan = {}): Promise<Queue> {
    const whole = { nats: 3, ...failoverPlan(['advisory', 'probe']), ...plan };
    const queue = new Queue(await BenchCluster.open(bench, name, whole), bench.say);
    await queue.untilOpen(() => true);
    return queue;
  }

  pids(): Record<string, number[]> {
    const { cluster } = this;
    return Object.fromEntries(
      KINDS.map((kind) => [kind, cluster.ids(kind).map((id) => cluster.runningPid(id))]),
    );
  }

  close(): Promise<void> {
    return this.cluster.close();
  }

  /**
   * From a call's arrival at the data plane until the response of its function.
   * @throws BatonError unless it succeeds
   */
  async tookMs(id: string): Promise<number> {
    const body = await this.get(`/.baton/calls/${id}?wait=30s`);
    const { state, createdAt = '', endedAt = '' } = JSON.parse(body) as Record<string, string>;
    if (state !== 'succeeded') throw new BatonError('unavailable', `call ${id} did not succeed: ${body}`);
    return Date.parse(endedAt) - Date.parse(createdAt);
  }

  async setPaused(name: string, paused: boolean): Promise<void> {
    await this.cluster.api.call('pauseCalls', { name, paused });
  }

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
