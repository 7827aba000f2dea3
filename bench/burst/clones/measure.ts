/** Bursts of callers at one function, its warm throughput, and a steady rate of starts. */
import { systemClock } from '../../../src/os/clock.ts';
import { sleep } from '../../../src/lib/waiting.ts';
import type { Packaged } from '../../../src/packaging/packaged.ts';
import type { BenchCluster } from '../../lib/cluster.ts';
import { distribution, median, type Distribution } from '../../lib/figures.ts';
import { measureCpu, type CpuSplit } from '../cpu-split.ts';
import { hold, throughput, type Held } from './callers.ts';
import { sandboxMiB } from './memory.ts';

const TIMEOUT_MS = 120_000;
const REST_MS = 500;
const WARM = { warmUpMs: 2_000, roundMs: 1_000, rounds: 3 };
/**
 * A sandbox stops about two seconds after its request, so the last eight seconds have as many stops as
 * starts.
 */
const STEADY = { functions: 20, turnMs: 500 };

/** One request a sandbox, and no spare ones. */
const KEYS = {
  concurrency: 1,
  targetUtilizationPct: 100,
  queueTimeoutMs: 600_000,
  timeoutMs: 600_000,
  resources: { cpuMillis: 5, memoryMiB: 8 },
};
const SHORT_LIVED = { stableWindowMs: 1_000, scaleToZeroGraceMs: 0, maxScaleDownRate: 1_000 };

export interface Starts {
  /** Of each request that succeeded. */
  readonly firstByteMs: readonly number[];
  readonly failedRequests: number;
  /** Distinct sandboxes that responded. */
  readonly starts: number;
  readonly cpuPerStartMs: CpuSplit;
}

export interface CloneBurst extends Starts {
  readonly addedMiB: number;
}

export interface SteadyRate extends Omit<Starts, 'firstByteMs'> {
  readonly offered: number;
  readonly startsPerSecond: number;
  readonly firstByteMs: Distribution;
}

function startsOf(all: readonly Held[], cpuMs: CpuSplit): Starts {
  const served = all.filter(({ sandbox }) => sandbox !== undefined);
  const starts = new Set(served.map(({ sandbox }) => sandbox)).size;
  return {
    firstByteMs: served.map(({ ms }) => ms),
    failedRequests: all.length - served.length,
    starts,
    cpuPerStartMs: Object.fromEntries(Object.entries(cpuMs).map(([part, ms]) => [part, ms / starts])),
  };
}

export class CloneBench {
  readonly #cluster: BenchCluster;
  readonly #keys: Packaged['keys'];
  readonly #port: number;

  constructor(cluster: BenchCluster, { keys }: Packaged) {
    this.#cluster = cluster;
    this.#keys = keys;
    this.#port = cluster.config.dataPlanes[0]?.caller ?? 0;
  }

  /** The function has neither a sandbox nor a template before. */
  async burst(clone: boolean, callers: number): Promise<CloneBurst> {
    const cluster = this.#cluster;
    const name = clone ? 'cloned' : 'booted';
    await cluster.register([{ ...this.#keys, ...KEYS, name, clone, max: callers }]);
    await sleep(systemClock, REST_MS);
    const [beforeMiB, cpuSince] = [sandboxMiB(cluster), measureCpu(cluster)];
    const all = await Promise.all(Array.from({ length: callers }, () => hold(this.#port, name)));
    const starts = startsOf(all, cpuSince());
    const addedMiB = (sandboxMiB(cluster) - beforeMiB) / starts.starts;
    for (const { release } of all) release();
    await this.#remove([name]);
    return { addedMiB, ...starts };
  }

  /**
   * Requests a second of one booted sandbox and one clone, measured in turns. This also brings the code to
   * the worker.
   */
  async warm(): Promise<{ readonly booted: number; readonly cloned: number }> {
    const names = ['booted', 'cloned'];
    const documents = names.map((name) => ({
      ...this.#keys,
      name,
      clone: name === 'cloned',
      min: 1,
      max: 1,
    }));
    await this.#cluster.register(documents, { trial: true });
    const { rows } = await this.#cluster.api.call('listSandboxes', {});
    const subjects = names.map((name) => ({
      address: rows.find((row) => row.function === name && row.state === 'ready')?.address ?? '',
      rates: [] as number[],
    }));
    for (const { address } of subjects) await throughput(address, WARM.warmUpMs);
    for (let round = 0; round < WARM.rounds; round++)
      for (const { address, rates } of subjects) rates.push(await throughput(address, WARM.roundMs));
    await this.#remove(names);
    const [booted = 0, cloned = 0] = subjects.map(({ rates }) => median(rates));
    return { booted, cloned };
  }

  /** Offers each rate in turn, until `isHeld` is false for one. The functions have their templates before. */
  async steady(
    rates: readonly number[],
    isHeld: (rate: SteadyRate) => boolean,
  ): Promise<readonly SteadyRate[]> {
    const names = Array.from({ length: STEADY.functions }, (_, i) => `steady-${i + 1}`);
    const documents = names.map((name) => ({ ...this.#keys, ...KEYS, ...SHORT_LIVED, name, clone: true }));
    await this.#cluster.register(documents, { trial: true });
    const results: SteadyRate[] = [];
    for (const rate of rates) {
      await this.#untilOnly('template');
      const result = await this.#offer(rate, names);
      results.push(result);
      if (!isHeld(result)) break;
    }
    await this.#remove(names);
    return results;
  }

  /**
   * The functions take turns. The requests of a turn are evenly spaced, and stay open until each of them has
   * a sandbox.
   */
  async #offer(offered: number, names: readonly string[]): Promise<SteadyRate> {
    const perTurn = Math.round((offered * STEADY.turnMs) / 1_000);
    const [cpuSince, beganMs] = [measureCpu(this.#cluster), performance.now()];
    const turns = names.map(async (name, turn) => {
      const call = async (_: unknown, i: number): Promise<Held> => {
        await sleep(systemClock, (turn + i / perTurn) * STEADY.turnMs - (performance.now() - beganMs));
        return hold(this.#port, name);
      };
      const held = await Promise.all(Array.from({ length: perTurn }, call));
      for (const { release } of held) release();
      return held;
    });
    const starts = startsOf((await Promise.all(turns)).flat(), cpuSince());
    const startsPerSecond = (starts.starts * 1_000) / (names.length * STEADY.turnMs);
    return { ...starts, offered, startsPerSecond, firstByteMs: distribution(starts.firstByteMs) };
  }

  async #remove(names: readonly string[]): Promise<void> {
    await this.#cluster.remove(names);
    await this.#untilOnly(undefined);
  }

  async #untilOnly(state: string | undefined): Promise<void> {
    await this.#cluster.until('the end of the sandboxes', TIMEOUT_MS, async () =>
      (await this.#cluster.api.call('listSandboxes', {})).rows.every((row) => row.state === state),
    );
    await sleep(systemClock, REST_MS);
  }
}
