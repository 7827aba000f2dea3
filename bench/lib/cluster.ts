/**
 * The testbed of a benchmark: closed at its end, with a client for the load and with registrations in bulk.
 * Its workers keep a reserve of stem cells, as those of a host do by default.
 */
import { join } from 'node:path';
import type { MemberKind } from '../../src/hosting/local/members.ts';
import { total } from '../../src/hosting/local/metrics.ts';
import type { Command } from '../../src/hosting/processes.ts';
import type { TopologyOptions } from '../../src/hosting/local/topology.ts';
import { Caller } from '../../cluster/testbed/caller.ts';
import {
  createFiles,
  Testbed,
  type ClusterFiles,
  type TestbedOptions,
} from '../../cluster/testbed/testbed.ts';
import { MemoryCgroup } from '../../cluster/testbed/memory-limit.ts';
import { systemClock } from '../../src/os/clock.ts';
import type { Replica } from '../../src/api/client/client.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { holdsWithin, sleep } from '../../src/lib/waiting.ts';
import type { Packaged } from '../../src/packaging/packaged.ts';
import { ARTIFACT, ARTIFACT_DIGEST } from '../replica/registrations.ts';
import { concurrently } from '../../cluster/testbed/concurrently.ts';
import type { Bench } from './program.ts';

/** Concurrent registrations. */
export const IN_FLIGHT = 64;
/** Longer than a data plane keeps a request waiting. */
export const REQUEST_TIMEOUT_MS = 60_000;
const TIMEOUT_MS = 120_000;
const LIST_EVERY_MS = 200;
const STABLE_MS = 1_000;
const EMPTYING = { everyMs: 50, timeoutMs: 20_000 };

/** The keys of a function that only simulated workers run. */
export const STUB: { readonly artifact: string; readonly entry: string } = {
  artifact: ARTIFACT_DIGEST,
  entry: 'index.mjs',
};

export interface ClusterPlan extends Partial<TopologyOptions>, Pick<TestbedOptions, 'keys'> {
  readonly requestTimeoutMs?: number;
  /** The `baton.js` of another build, which runs the processes instead of this one's. */
  readonly program?: string;
  /** The URL of a module that each role imports first. */
  readonly preload?: string;
  /** How many data planes get requests. Default: all. */
  readonly calledDataPlanes?: number;
  /** The memory of a host that all its processes and jails share. It needs root. Default: the machine's. */
  readonly hostMiB?: number | undefined;
}

/** One process that simulates this many workers, whose sandboxes start at once. */
export function simulatedFleet(workers: number): ClusterPlan {
  return { workers: 1, fleet: workers, driver: 'simulated', startMs: 0 };
}

/** Three replicas, a data plane, and a worker with jails. */
export const JAILS: ClusterPlan = { dataPlanes: 1, workers: 1, isolation: 'jail' };

export class BenchCluster extends Testbed {
  readonly caller: Caller;
  readonly #program: string | undefined;
  readonly #preload: string | undefined;
  readonly #host: MemoryCgroup | undefined;
  #functions = 0;
  #closing: Promise<void> | undefined;

  private constructor(
    files: ClusterFiles,
    { keys, program, preload, calledDataPlanes, hostMiB, requestTimeoutMs = REQUEST_TIMEOUT_MS }: ClusterPlan,
  ) {
    // A local cluster's files set the key, which switches the reserve off.
    const worker = { stemCells: undefined, ...keys?.worker };
    super(files, { keys: { ...keys, worker }, apiTimeoutMs: TIMEOUT_MS });
    if (hostMiB !== undefined) this.#host = new MemoryCgroup(`baton-bench-${files.config.cluster}`, hostMiB);
    this.#program = program;
    this.#preload = preload;
    const urls = this.dataPlanes.slice(0, calledDataPlanes).map(({ url }) => url);
    this.caller = new Caller(urls, requestTimeoutMs);
  }

  /** Resolves when it serves, and has the artifact of `STUB`. @param name of its directory */
  static async open(bench: Bench, name: string, plan: ClusterPlan): Promise<BenchCluster> {
    const files = await createFiles(join(bench.directory, name), plan, bench.say);
    // After Ctrl-C, nothing would stop the processes.
    if (bench.isEnding()) throw new BatonError('canceled', 'interrupted');
    const cluster = new BenchCluster(files, plan);
    bench.atEnd(() => cluster.close());
    await cluster.startAll(bench.say);
    await cluster.api.upload(ARTIFACT, ARTIFACT_DIGEST);
    return cluster;
  }

  protected override prepare(...given: Parameters<Testbed['prepare']>): Command {
    const command = this.#ofRelease(super.prepare(...given));
    const [file = '', ...args] = [...(this.#host?.prefix ?? []), command.file, ...command.args];
    return { ...command, file, args };
  }

  #ofRelease(command: Command): Command {
    const roleAt = command.args.findIndex((word) => word.endsWith('/baton.js')) + 1;
    if (roleAt === 0) return command;
    const preload = this.#preload === undefined ? [] : [`--import=${this.#preload}`];
    const start =
      this.#program === undefined ? command.args.slice(0, roleAt) : ['--no-warnings', this.#program];
    return { ...command, args: [...preload, ...start, ...command.args.slice(roleAt)] };
  }

  async upload({ content, keys }: Packaged): Promise<void> {
    if (content !== undefined) await this.api.upload(content, keys.artifact);
  }

  /** @param documents of new functions */
  register(documents: readonly object[], { trial = false, inFlight = IN_FLIGHT }: Pace = {}): Promise<void> {
    this.#functions += documents.length;
    return concurrently(documents, inFlight, (document) =>
      this.api.putFunction(document, { trial, ifGeneration: undefined }),
    );
  }

  remove(names: readonly string[]): Promise<void> {
    this.#functions -= names.length;
    return concurrently(names, IN_FLIGHT, (name) => this.api.deleteFunction(name));
  }

  /** Resolves when every data plane has exactly the registered functions. */
  async untilKnown(): Promise<void> {
    await this.until('all functions known', TIMEOUT_MS, async () => {
      const counts = await this.#each('data-plane', 'baton_data_plane_functions');
      return counts.every((count) => count === this.#functions);
    });
  }

  /** Resolves when all functions are known, and no sandbox is left. */
  async untilAtZero(): Promise<void> {
    await this.untilKnown();
    await this.until('all functions at zero', TIMEOUT_MS, async () => {
      const metrics = await this.metrics((await this.untilLeader()).id);
      return metrics !== undefined && total(metrics, 'baton_sandboxes') === 0;
    });
  }

  /** It asks seldom, because a long list takes CPU from the starts. */
  async untilSandboxes(
    what: string,
    timeoutMs: number,
    holds: (rows: readonly Readonly<Record<'function' | 'state', string>>[]) => boolean,
  ): Promise<void> {
    await this.until(what, timeoutMs, async () => {
      await sleep(systemClock, LIST_EVERY_MS);
      return holds((await this.api.call('listSandboxes', {})).rows);
    });
  }

  /** A metric's sum over all processes of one kind. */
  async sum(kind: MemberKind, metric: string): Promise<number> {
    return (await this.#each(kind, metric)).reduce((sum, value) => sum + value, 0);
  }

  #each(kind: MemberKind, metric: string): Promise<number[]> {
    return Promise.all(this.ids(kind).map(async (id) => total(await this.metrics(id), metric)));
  }

  untilLeader(): Promise<Replica> {
    return this.until('a leader', TIMEOUT_MS, () => this.leader());
  }

  /**
   * Resolves with the leader once all replicas that respond have followed it for a second, so that all of
   * them can vote.
   */
  async untilStable(): Promise<Replica> {
    let [last, sinceMs] = ['', performance.now()];
    await this.until('a stable leader', TIMEOUT_MS, async () => {
      const statuses = (await this.statuses()).filter((status) => status !== undefined);
      const terms = new Set(statuses.map(({ leader, term }) => leader && `${leader} in term ${term}`));
      const [current = ''] = terms;
      if (terms.size !== 1 || current === '' || current !== last) sinceMs = performance.now();
      last = current;
      return performance.now() - sinceMs >= STABLE_MS;
    });
    return this.untilLeader();
  }

  /** By id. */
  pids(): Record<string, number> {
    return Object.fromEntries(this.members.map(({ id }) => [id, this.runningPid(id)]));
  }

  async stopEach(kind: MemberKind): Promise<void> {
    await Promise.all(this.ids(kind).map((id) => this.stop(id)));
  }

  override close(): Promise<void> {
    this.caller.close();
    return (this.#closing ??= super.close().finally(() => this.#removeHost()));
  }

  async #removeHost(): Promise<void> {
    const host = this.#host;
    if (host === undefined) return;
    await holdsWithin(systemClock, () => host.isEmpty(), EMPTYING);
    host.remove();
  }
}

interface Pace {
  readonly trial?: boolean;
  readonly inFlight?: number;
}
