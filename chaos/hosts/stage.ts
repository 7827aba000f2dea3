/** The cluster of a scenario with whole hosts, as its operator and its callers reach it. */
import { readFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { createSecureContext } from 'node:tls';
import { SWITCH_ADDRESS, type HostTestbed } from '../../cluster/testbed/hosts/host-testbed.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { HANGS } from '../../src/hosting/watchdog/watchdog.ts';
import { systemClock } from '../../src/os/clock.ts';
import type { ApiClient, ClusterStatus } from '../../src/api/client/client.ts';
import { explain, isBatonError } from '../../src/lib/errors.ts';
import { Obstacle, sleep, until, type Attempt } from '../../src/lib/waiting.ts';
import { KeyCallers } from '../effects/callers.ts';
import { StoreServer } from '../effects/store.ts';
import { Chronicle } from '../histories/chronicle.ts';
import { ProcessLog } from '../histories/process-log.ts';
import { Agreement } from '../verifiers/agreement.ts';
import { H2Client, type H2Request } from '../workloads/h2-client.ts';
import { halfOverHttp2 } from '../workloads/mixed-caller.ts';
import { Sink } from './sink.ts';

const CALLER_PORT = 8_080;
const WAITING = { everyMs: 200, timeoutMs: 120_000, progressEveryMs: 5_000 };
/** Shorter than a data plane's idle timeout. */
const IDLE_MS = 5_000;
/** A response that takes longer has failed. */
export const PATIENCE_MS = 15_000;

export interface Response {
  /** Empty for a complete response with a status of 2xx. */
  readonly failure: string;
  readonly body: string;
}

export interface RequestOptions {
  /** The default is POST with a body, and GET without one. */
  readonly method?: string;
  readonly body?: string | undefined;
  /** Replaces the time limit. */
  readonly signal?: AbortSignal;
  readonly onData?: () => void;
}

export class HostStage {
  readonly testbed: HostTestbed;
  readonly api: ApiClient;
  readonly chronicle: Chronicle = new Chronicle();
  readonly sink: Sink = new Sink();
  readonly store: StoreServer = new StoreServer();
  readonly keyCallers: KeyCallers = new KeyCallers(this.store, () => this.chronicle.now());
  readonly progress: (line: string) => void;
  readonly #agent: Agent;
  readonly #http2: H2Client;
  readonly #usesHttp2 = halfOverHttp2();

  private constructor(testbed: HostTestbed, progress: (line: string) => void) {
    this.testbed = testbed;
    this.api = testbed.client(PATIENCE_MS);
    this.progress = progress;
    // Otherwise each connection builds its own, and a fault causes many new connections.
    const secureContext = createSecureContext({ ca: readFileSync(testbed.authorityFile) });
    this.#agent = new Agent({ keepAlive: true, timeout: IDLE_MS, secureContext });
    this.#http2 = new H2Client({ secureContext });
  }

  static async create(testbed: HostTestbed, progress: (line: string) => void): Promise<HostStage> {
    const settings = { worker: { hostNetworks: [`${SWITCH_ADDRESS}/32`] } };
    await testbed.start({ settings, progress, isAtSwitch: true });
    const stage = new HostStage(testbed, progress);
    await stage.sink.listen(stage.chronicle);
    await stage.store.listen(SWITCH_ADDRESS);
    return stage;
  }

  /** An error of the API counts as "not yet". */
  until<T>(what: string, attempt: () => Attempt<T> | Promise<Attempt<T>>): Promise<T> {
    const patiently = async (): Promise<Attempt<T>> => {
      try {
        return await attempt();
      } catch (error) {
        if (!isBatonError(error) || error.code === 'invalid-argument') throw error;
        return new Obstacle(explain(error));
      }
    };
    const progress = (line: string): void => this.progress(`waiting until ${what}: ${line}`);
    return until(systemClock, patiently, { what, progress, ...WAITING });
  }

  pause(ms: number): Promise<void> {
    return sleep(systemClock, Math.max(0, ms));
  }

  /** Waits until every process takes part. @returns the leader's host */
  untilWhole(): Promise<HostMachine> {
    const { hosts } = this.testbed;
    return this.until('the cluster is whole', async () => {
      const status = await this.api.call('getStatus', { brief: true });
      const missing = hosts.flatMap((host) => missingOf(host, status));
      if (status.reconstruction?.phase !== 'reconciled') missing.push('the reconstruction');
      if (status.queue?.state !== 'ok') missing.push(`the queue (${status.queue?.state})`);
      if (missing.length > 0) return new Obstacle(missing.join(', '));
      return hosts.find(({ replica }) => replica === status.leader);
    });
  }

  /** One attempt, over TLS. It never rejects. */
  request(via: HostMachine, path: string, options: RequestOptions = {}): Promise<Response> {
    const { body: sent, signal = AbortSignal.timeout(PATIENCE_MS), onData } = options;
    const method = options.method ?? (sent === undefined ? 'GET' : 'POST');
    const outgoing = { method, path, body: sent, signal, onData };
    return this.#usesHttp2() ? this.#overHttp2(via, outgoing) : this.#overHttp1(via, outgoing);
  }

  async #overHttp2(via: HostMachine, outgoing: H2Request): Promise<Response> {
    const { status, reason, body, error } = await this.#http2.send(
      `https://${via.address}:${CALLER_PORT}`,
      outgoing,
    );
    if (error !== '') return { failure: outgoing.signal.aborted ? 'no response' : error, body };
    return { failure: status < 300 ? '' : `${status} ${reason || 'by the function'}`, body };
  }

  #overHttp1(via: HostMachine, { method, path, body: sent, signal, onData }: H2Request): Promise<Response> {
    return new Promise((resolve) => {
      const fail = (error: NodeJS.ErrnoException): void =>
        resolve({ failure: signal.aborted ? 'no response' : (error.code ?? error.message), body: '' });
      const target = { host: via.address, port: CALLER_PORT, path, method, signal, agent: this.#agent };
      const outgoing = request(target, (response) => {
        const { statusCode = 0, headers } = response;
        const failure =
          statusCode < 300 ? '' : `${statusCode} ${String(headers['x-baton-error'] ?? 'by the function')}`;
        let body = '';
        response.setEncoding('utf8').on('data', (piece: string) => {
          body += piece;
          onData?.();
        });
        response.on('error', fail).on('end', () => resolve({ failure, body }));
      });
      outgoing.on('error', fail).end(sent);
    });
  }

  /** The restarts by watchdogs, such as `dp1 on a`, from the logs of the agents and their supervisors. */
  readRestarts(): string[] {
    const pattern = new RegExp(`(the agent|[\\w-]+) ${HANGS}`, 'g');
    return this.testbed.hosts.flatMap((host) => {
      const logged = readFileSync(host.logPath('host'), 'utf8') + host.installation.output;
      return Array.from(logged.matchAll(pattern), ([, id]) => `${id} on ${host.name}`);
    });
  }

  /** Enters the leaders of the replicas' logs in the chronicle, from this term on. */
  readLeaders(firstTerm: number): Agreement {
    const agreement = new Agreement();
    for (const host of this.testbed.hosts)
      for (const { message, fields, atWallMs } of new ProcessLog(host.logPath('control-plane')).read()) {
        const term = Number(fields['term']);
        if (!message.startsWith('leading') || !(term >= firstTerm)) continue;
        agreement.leads(host.replica, term);
        this.chronicle.led(host.replica, term, this.chronicle.atWall(atWallMs));
      }
    return agreement;
  }
}

/** The ids of the host's processes that take no part. */
export function missingOf(host: HostMachine, { replicas, dataPlanes, workers }: ClusterStatus): string[] {
  const present = [
    ...replicas.filter(({ voter, role }) => voter && (role === 'leader' || role === 'follower')),
    ...dataPlanes.filter(({ live }) => live),
    ...workers.filter(({ state }) => state === 'alive'),
  ];
  return [host.replica, host.dataPlane, host.worker].filter((own) => !present.some(({ id }) => id === own));
}
