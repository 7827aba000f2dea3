/**
 * The cluster of a chaos run: a testbed with spare replicas, links that can be cut, other builds, and the
 * repair of all faults.
 */
import { appendFileSync } from 'node:fs';
import type { TlsOptions } from 'nats';
import { Agent } from 'undici';
import { clientIdentity } from '../src/hosting/local/certificates.ts';
import type { Member } from '../src/hosting/local/members.ts';
import type { Command } from '../src/hosting/processes.ts';
import { batonProgram } from '../src/hosting/package-root.ts';
import { createFiles, Testbed, type ClusterFiles, type DataPlaneUrls } from '../cluster/testbed/testbed.ts';
import type { Replica } from '../src/api/client/client.ts';
import type { LocalCluster } from '../src/config/cluster.ts';
import { BatonError, isBatonError } from '../src/lib/errors.ts';
import { StoreServer } from './effects/store.ts';
import { COLLECTED, collectorFlags } from './live-memory.ts';
import { Network } from './network/network.ts';
import type { NatsTls } from './network/probes.ts';
import { isStopped } from './proc.ts';
import { addSpares, Roster, type StageReplica } from './roster.ts';
import type { StagePlan } from './stage-plan.ts';
import type { Ending } from './verifiers/excuses.ts';

const STATUS_TIMEOUT_MS = 500;
const SIGNAL_TIMEOUT_MS = 5_000;
/** Idle connections are closed soon, so that resources can be compared without a wait of half a minute. */
const SANDBOX_IDLE_MS = 3_000;
/** A line that marks a new start in a process' own log. */
export const LAUNCHED = 'launched';

export class Stage extends Testbed {
  readonly roster: Roster;
  /**
   * For requests to the processes. With TLS it has a data plane's certificate, which the peer listeners
   * require.
   */
  readonly dispatcher: Agent;
  /** For own connections to NATS. */
  readonly natsTls: NatsTls;
  /** By `performance.now()`. */
  readonly endings: Ending[] = [];
  readonly store: StoreServer | undefined;
  readonly #network: Network | undefined;
  readonly #hasCollectors: boolean;
  /** Command lines of other builds, by who runs them. */
  readonly #programs = new Map<string, string>();

  private constructor(
    files: ClusterFiles,
    plan: StagePlan,
    network: Network | undefined,
    store: StoreServer | undefined,
    signal: AbortSignal,
  ) {
    const { leaseMs, callerIdleMs, streamGraceMs, spareReplicas, queue } = plan;
    // Workers and data planes log their actions at this level.
    const log = { level: 'debug' };
    const keys = {
      replica: {
        leader: { leaseMs, maxBacklog: queue?.maxBacklog },
        ...(queue && { queue: { maxMiB: queue.maxMiB } }),
      },
      'data-plane': { log, callerIdleMs, streamGraceMs, sandboxIdleMs: SANDBOX_IDLE_MS },
      worker: { log },
    };
    super(files, { keys, signal });
    this.#network = network;
    this.#hasCollectors = plan.hasCollectors === true;
    this.store = store;
    this.roster = new Roster(files.directory, files.config, spareReplicas, STATUS_TIMEOUT_MS);
    const identity = clientIdentity(files.directory, files.config, files.config.dataPlanes[0]?.id);
    this.dispatcher = new Agent(identity && { allowH2: false, connect: { secureContext: identity.context } });
    this.natsTls =
      identity === undefined
        ? {}
        : { tls: identity.clientOptions(files.config.host) as TlsOptions, resolve: false };
  }

  /** Starts no process of the cluster yet. */
  static async create(
    directory: string,
    plan: StagePlan,
    signal: AbortSignal,
    progress: (line: string) => void,
  ): Promise<Stage> {
    const store = plan.hasStore && (await new StoreServer().listen('127.0.0.1'));
    const topology = { ...plan, ...(store && { hostPorts: [store.address.port] }) };
    const { config: first, nats } = await createFiles(directory, topology, progress);
    const config = await addSpares(directory, first, plan.spareReplicas);
    const { proxied } = plan;
    const network =
      proxied.length === 0
        ? undefined
        : await Network.open(directory, config, proxied, nats, signal, progress);
    return new Stage({ directory, config, nats }, plan, network, store, signal);
  }

  override startAll(progress: (line: string) => void): Promise<void> {
    return super.startAll(progress, () => this.#network?.connect(this.natsTls, this.signal));
  }

  protected override get present(): LocalCluster {
    return this.roster.narrow(this.config);
  }

  get replicas(): readonly StageReplica[] {
    return this.roster.replicas;
  }

  /** The network, if its links can be cut. */
  get network(): Network {
    if (this.#network === undefined) throw new BatonError('internal', 'this stage has no proxies');
    return this.#network;
  }

  /** The server that a replica connects to first. */
  natsBeside(replica: string): string {
    const servers = this.ids('nats');
    const index = this.replicas.findIndex(({ id }) => id === replica);
    return servers[Math.max(0, index) % servers.length] ?? '';
  }

  replica(id: string): StageReplica {
    const found = this.replicas.find((replica) => replica.id === id);
    if (found === undefined) throw new BatonError('internal', `no replica ${id}`);
    return found;
  }

  /** @param n counts from 0 */
  dataPlaneInTurn(n: number): DataPlaneUrls {
    const found = this.dataPlanes[n % this.dataPlanes.length];
    if (found === undefined) throw new BatonError('internal', 'this stage has no data plane');
    return found;
  }

  /** Over one lasting gRPC connection, so that polling does not change a replica's count of descriptors. */
  override async status(id: string): Promise<Replica | undefined> {
    try {
      return await this.replica(id).client.call('getReplica', {}, STATUS_TIMEOUT_MS);
    } catch (error) {
      if (isBatonError(error)) return undefined;
      throw error;
    }
  }

  /**
   * Marks a process that is expected to end by itself, until it is launched again: a fault at the same time
   * must not report that as an accident.
   */
  expectEnd(id: string): void {
    this.away.add(id);
  }

  override async stop(id: string): Promise<number> {
    const fromMs = performance.now();
    const pid = await super.stop(id);
    this.endings.push({ id, fromMs, toMs: performance.now() });
    return pid;
  }

  /** Sends SIGSTOP. Resolves when the process is stopped. */
  async suspend(id: string): Promise<number> {
    const pid = this.runningPid(id);
    process.kill(pid, 'SIGSTOP');
    await this.until(`${id} is stopped`, SIGNAL_TIMEOUT_MS, () => isStopped(pid));
    return pid;
  }

  /** SIGCONT. */
  async wake(id: string): Promise<number> {
    const pid = this.runningPid(id);
    process.kill(pid, 'SIGCONT');
    await this.until(`${id} is resumed`, SIGNAL_TIMEOUT_MS, () => !isStopped(pid));
    return pid;
  }

  /** From its next start on, this process runs another build. @param program the built command line */
  install(id: string, program: string): void {
    this.#programs.set(id, program);
  }

  protected override prepare(member: Member): Command {
    const { id, kind } = member;
    const seen = this.#network?.seenBy(id) ?? this.config;
    const command = super.prepare(member, kind === 'nats' ? seen : this.roster.narrow(seen));
    const proxied = this.#network?.configure(member) ?? {};
    if (kind !== 'nats') this.replaceKeys(id, proxied);
    // The last line may have been cut off by a kill.
    const line = { level: 'info', time: new Date().toISOString(), component: 'chaos', msg: LAUNCHED };
    appendFileSync(this.logPath(id), `\n${JSON.stringify(line)}\n`);
    const program = this.#programs.get(id) ?? batonProgram();
    const flags = this.#hasCollectors && COLLECTED.includes(kind) ? collectorFlags(this.directory, id) : [];
    const args = command.args.map((argument) => (argument === batonProgram() ? program : argument));
    return { ...command, args: [...flags, ...args] };
  }

  /**
   * Starts or continues all processes, and repairs all links.
   * @throws BatonError when a process had exited unexpectedly
   */
  async heal(): Promise<void> {
    const ended: string[] = [];
    await this.#network?.toxiproxy.heal();
    for (const { id } of this.members) {
      const pid = this.pid(id);
      if (pid === undefined) {
        if (!this.away.has(id)) ended.push(`${id} exited unexpectedly: ${this.logEnd(id)}`);
        await this.start(id);
      } else if (isStopped(pid)) await this.wake(id);
      // Also a process that should have ended and did not.
      this.away.delete(id);
    }
    if (ended.length > 0) throw new BatonError('unavailable', ended.join('; '));
  }

  /** Resources have been checked already, so killing is enough; it is also fast after an interruption. */
  override async close(): Promise<void> {
    this.roster.close();
    this.store?.close();
    await this.dispatcher.destroy();
    await this.#network?.close();
    await super.close(false);
  }
}
