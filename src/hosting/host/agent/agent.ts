/**
 * The agent of a host. One loop polls the cluster, and another puts the last reply into effect.
 *
 *   HA1  a reply is on disk before it is applied, so the host starts again without any replica;
 *   HA2  a version is reported as applied only after NATS has loaded it;
 *   HA3  a replica host signs its own certificates when the cluster has not renewed them in time;
 *   HA4  a mistake in settings.yaml never stops renewals: the last valid settings stay;
 *   HA5  certificates that are not valid by this host's clock are not accepted, and are renewed if it has
 *        them.
 */
import { randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { unlink } from 'node:fs/promises';
import { systemClock } from '../../../os/clock.ts';
import type { SyncHostReply, SyncHostRequest } from '../../../api/client/client.ts';
import { BatonError, explain, isBatonError, isTransient } from '../../../lib/errors.ts';
import { limits } from '../../../lib/limits.ts';
import { sleep } from '../../../lib/waiting.ts';
import { collectAllGarbage } from '../../../os/garbage.ts';
import { reportHangsToSystemd } from '../../../os/systemd-watchdog.ts';
import { certifyHost } from '../../../tls/host-certificates.ts';
import { tendLoneServer, type LoneServerOptions } from '../../nats/lone-server.ts';
import { repairStorage } from '../../nats/storage-repair.ts';
import { packageRoot } from '../../package-root.ts';
import { HANGS, killHungProcesses, type Watched } from '../../watchdog/watchdog.ts';
import { leadWhileAdopting } from '../setup/adopt.ts';
import { Applier } from './applier.ts';
import { expiryOf, validityProblem } from '../certificates.ts';
import { ClusterLink, refusalOf } from '../cluster-link.ts';
import { natsConfOf, type Documents } from './documents.ts';
import { ipv6Hint } from '../setup/exposure.ts';
import { completeFounding } from '../setup/founding.ts';
import { publicKeysOf } from '../keys.ts';
import { hostCommand, hungFile, keeperSocket, type HostPaths } from '../paths.ts';
import { PortKeeper } from './port-keeper.ts';
import {
  acceptedSettingsFile,
  receivedFile,
  servedFile,
  statusFile,
  type AgentStatus,
  type HostRecord,
  type Received,
} from '../record.ts';
import { natsServerIn } from '../releases/release.ts';
import type { Services } from '../services/services.ts';
import { settingsToApply } from '../settings.ts';
import { watchedOnHost } from './watched.ts';

/**
 * Together they are below the 5 s after which a new leader counts a host as dead, so a silent replica does
 * not cause that.
 */
const WAIT_MS = 3_000;
const REPLY_MS = 1_500;
/**
 * From the second timeout in a row, the deadline doubles up to this. Abandoned handshakes would keep a slow
 * machine busy.
 */
const LONGEST_CALL_MS = 30_000;
const RETRY_MS = 100;
/** After this long a failure is reported, and repeated more slowly. Elections and starts are shorter. */
const LASTING_MS = 5_000;
const SLOW_RETRY_MS = 1_000;
const CLOCK_HINT = 'correct the clock of this host, or that of the leader’s host';

export interface AgentOptions {
  readonly paths: HostPaths;
  readonly record: HostRecord;
  readonly services: Services;
  readonly version: string;
  readonly logger: LoneServerOptions['logger'];
  readonly signal: AbortSignal;
}

export class Agent {
  readonly #options: AgentOptions;
  readonly #applier: Applier;
  readonly #link: ClusterLink;
  readonly #settings: Documents;
  /** `received`: there is something to apply. `applied`: there is something to report. */
  readonly #events = new EventEmitter();
  #received: Received;
  #applied: Received | undefined;
  #status: AgentStatus;
  /** The ids of hung processes whose restart no leader has acknowledged. */
  readonly #hung = new Set<string>();
  #isDuplicated = false;
  #hasNewPorts = false;
  #keeper: PortKeeper | undefined;
  #tending: Promise<void> | undefined;
  /** Closes the connection to this host's NATS server, whose stop would wait for it. */
  readonly #retiring = new AbortController();

  constructor(options: AgentOptions) {
    const { paths, record, services } = options;
    this.#options = options;
    this.#applier = new Applier(paths, record, services);
    this.#received = receivedFile.read(paths) ?? {};
    this.#link = new ClusterLink(record, () => this.#received);
    this.#settings = this.#validSettings();
    const state = statusFile.read(paths)?.state === 'removed' ? 'removed' : '';
    this.#status = {
      run: randomUUID(),
      release: packageRoot(),
      isApplied: false,
      state,
      waitsFor: '',
      problem: '',
    };
  }

  /** Until the signal aborts, or the host is removed. */
  async run(): Promise<void> {
    const { paths, record, logger, signal, version } = this.#options;
    collectAllGarbage();
    this.#keepPorts();
    this.#watchForHangs();
    this.#report({});
    logger.info({ version }, 'agent is up');
    const work = async (): Promise<void> => {
      await this.#signIfLate();
      void leadWhileAdopting(paths, record, signal);
      await Promise.all([this.#applyLoop(), this.#syncLoop()]);
      logger.warn(
        {},
        `this host was removed from its cluster; run ${hostCommand(paths, 'leave')} to delete its files`,
      );
      this.#retiring.abort();
      await this.#applier.stopAll();
    };
    try {
      await Promise.race([work(), once(signal, 'abort')]);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.#link.close();
      this.#keeper?.close();
    }
    if (signal.aborted) await this.#tending;
  }

  get #isRemoved(): boolean {
    return this.#status.state === 'removed';
  }

  #keepPorts(): void {
    const { paths, record, logger } = this.#options;
    try {
      this.#keeper = new PortKeeper({
        path: keeperSocket(paths),
        gid: record.account?.gid,
        clock: systemClock,
        onGivenUp: (addresses) => {
          logger.warn({ addresses }, 'no data plane has started; closing the ports');
          this.#noteServed([]);
        },
        onServed: (addresses) => this.#noteServed(addresses.toSorted()),
      });
    } catch (error) {
      logger.warn(fieldsOf(error), 'cannot keep the ports open while a data plane restarts');
    }
  }

  /** The worker's file lists the public ports among them. */
  #noteServed(addresses: readonly string[]): void {
    const { paths, logger } = this.#options;
    try {
      if (servedFile.read(paths)?.join() === addresses.join()) return;
      servedFile.write(paths, addresses);
    } catch (error) {
      return logger.warn(fieldsOf(error), 'cannot record the ports of the data planes');
    }
    this.#hasNewPorts = true;
    this.#events.emit('received');
  }

  /** It does not wait for the configuration to be applied, which a hung process may prevent. */
  #watchForHangs(): void {
    const { paths, logger, signal } = this.#options;
    unlink(hungFile(paths)).then(
      () => this.#noteHang('agent'),
      () => undefined,
    );
    reportHangsToSystemd((error) => logger.warn(fieldsOf(error), 'cannot notify the watchdog of systemd'));
    const list = (): Watched[] => {
      const { config } = this.#received;
      return config === undefined ? [] : watchedOnHost(this.#options, config);
    };
    const onHang = (id: string): void => {
      logger.warn({}, `${id} ${HANGS}`);
      this.#noteHang(id);
    };
    void killHungProcesses(list, onHang, signal);
  }

  #noteHang(id: string): void {
    this.#hung.add(id);
    // A call that reports an earlier one does not wait.
    if (this.#hung.size === 1) this.#events.emit('news');
  }

  /**
   * Reads settings.yaml. If it has a mistake, the last valid settings stay, so that renewals continue (HA4).
   */
  #validSettings(): Documents {
    const { paths, record, logger } = this.#options;
    try {
      return settingsToApply(paths, record);
    } catch (error) {
      logger.warn(fieldsOf(error), 'keeping the previous settings');
      return acceptedSettingsFile.read(paths) ?? {};
    }
  }

  async #applyLoop(): Promise<void> {
    const { paths, record, logger, signal } = this.#options;
    const failures = this.#failures('cannot apply the configuration');
    while (!this.#isRemoved) {
      const received = this.#received;
      const { config, certificates } = received;
      const isCurrent = received === this.#applied && !this.#hasNewPorts;
      if (isCurrent || config === undefined || certificates === undefined) {
        await once(this.#events, 'received', { signal });
        continue;
      }
      if (this.#tending !== undefined && !config.run.includes('nats')) this.#retiring.abort();
      this.#hasNewPorts = false;
      try {
        await this.#applier.apply({ config, certificates, settings: this.#settings }, signal);
      } catch (error) {
        this.#hasNewPorts = true;
        await failures.after(error);
        continue;
      }
      failures.end();
      if (received === this.#applied) continue;
      const hint = this.#applied === undefined ? ipv6Hint(paths, record) : undefined;
      if (hint !== undefined) logger.info({}, hint);
      this.#applied = received;
      if (!config.run.includes('data-plane')) this.#keeper?.release();
      this.#tendNats();
      const certificatesUntil = new Date(certificates.expiresMs).toISOString();
      logger.info({ version: config.version, run: config.run, certificatesUntil }, 'configuration applied');
      this.#report({ isApplied: received === this.#received });
      this.#events.emit('news');
    }
  }

  #tendNats(): void {
    const { paths, record, logger } = this.#options;
    const conf = (): ReturnType<typeof natsConfOf> => {
      const config = this.#applied?.config;
      if (config?.replica === undefined) throw new Error('this host has no NATS server');
      return natsConfOf(paths, record, config, config.replica);
    };
    if (this.#tending !== undefined || this.#applied?.config?.run.includes('nats') !== true) return;
    const signal = AbortSignal.any([this.#options.signal, this.#retiring.signal]);
    this.#tending = tendLoneServer({ conf, natsServer: natsServerIn(paths.current), logger, signal });
    const restart = (line: string): Promise<void> => {
      logger.warn({}, line);
      return this.#options.services.restart('nats');
    };
    void repairStorage({ conf, isWanted: () => this.#status.state === 'active', restart, signal });
  }

  async #syncLoop(): Promise<void> {
    const { paths, record, signal } = this.#options;
    const failures = this.#failures('cannot reach the cluster', (error) => this.#awaitsOwnReplica(error));
    const refusals = this.#failures('cannot accept the cluster’s certificates');
    // After a failure the call needs a new connection. On a slow machine, that and the wait would exceed its
    // deadline every time.
    let hasFailed = false;
    let timeouts = 0;
    while (!this.#isRemoved) {
      signal.throwIfAborted();
      try {
        await this.#signIfLate();
        await completeFounding(paths, record);
        const reply = await this.#poll(hasFailed || this.#status.state === '' ? 0 : WAIT_MS, timeouts);
        if (reply === undefined) continue;
        [hasFailed, timeouts] = [false, 0];
        failures.end();
        const problem = reply.certificates && validityProblem(reply.certificates);
        this.#accept(problem === undefined ? reply : { ...reply, certificates: undefined });
        if (problem === undefined) refusals.end();
        else
          await refusals.after(new BatonError('unavailable', problem, { hint: CLOCK_HINT }), SLOW_RETRY_MS);
        // This replica has no leader, but another may have.
        if (reply.host?.live === false) {
          this.#link.moveOn();
          await sleep(systemClock, RETRY_MS, signal);
        }
      } catch (error) {
        hasFailed = true;
        if (isBatonError(error, 'timeout')) timeouts++;
        this.#link.moveOn();
        if (refusalOf(error) === 'removed') this.#report({ state: 'removed', waitsFor: '' });
        else await failures.after(error);
      }
    }
    this.#events.emit('received');
  }

  /** The agent starts this host's replica, which accepts no call until it is up. */
  #awaitsOwnReplica(error: unknown): boolean {
    const isStarting = this.#status.state === '' && process.uptime() * 1_000 < limits.hostHealthMs;
    return isStarting && this.#received.config?.run.includes('control-plane') === true && isTransient(error);
  }

  /**
   * Undefined: a configuration was applied or a process hung meanwhile, which the next call reports at once.
   */
  async #poll(waitMs: number, timeouts: number): Promise<SyncHostReply | undefined> {
    const { config, certificates } = this.#received;
    const [hungProcess] = this.#hung;
    const request: SyncHostRequest = {
      hostSecret: this.#options.record.secret,
      knownVersion: config?.version ?? '',
      appliedVersion: this.#applied?.config?.version ?? '',
      programVersion: this.#options.version,
      certificateExpiresMs: expiryOf(certificates),
      certificateIssuer: certificates?.issuer ?? '',
      run: this.#status.run,
      hungProcess,
      waitMs: hungProcess === undefined ? waitMs : 0,
    };
    const timeoutMs = Math.min(LONGEST_CALL_MS, (WAIT_MS + REPLY_MS) * 2 ** Math.max(0, timeouts - 1));
    const ended = new AbortController();
    const news = once(this.#events, 'news', { signal: ended.signal }).then(() => undefined);
    try {
      const reply = await Promise.race([news, this.#link.client.call('syncHost', request, timeoutMs)]);
      if (hungProcess !== undefined && reply?.host?.live === true) this.#hung.delete(hungProcess);
      return reply;
    } finally {
      ended.abort();
    }
  }

  #accept({ config, certificates, host }: SyncHostReply): void {
    if (config !== undefined || certificates !== undefined)
      this.#receive({
        config: config ?? this.#received.config,
        certificates: certificates ?? this.#received.certificates,
      });
    const isDuplicated = host?.duplicated === true;
    if (isDuplicated && !this.#isDuplicated)
      this.#options.logger.warn(
        {},
        'another machine runs as this host; run baton host leave --force on the copy',
      );
    this.#isDuplicated = isDuplicated;
    if (host !== undefined) this.#report({ state: host.state, waitsFor: host.waitsFor });
  }

  /** Stores a reply before it is applied, so that the host can start again without any replica (HA1). */
  #receive(received: Received): void {
    this.#received = receivedFile.write(this.#options.paths, received);
    this.#report({ isApplied: false });
    this.#events.emit('received');
  }

  /** HA3. The cluster renews them after a third of their lifetime. */
  async #signIfLate(): Promise<void> {
    const { paths, record, logger } = this.#options;
    const { config, certificates } = this.#received;
    const issuer = config?.replica?.issuer;
    if (config === undefined || issuer === undefined) return;
    if (Date.now() < expiryOf(certificates) - issuer.lifetimeMs / 2) return;
    const signed = await certifyHost(issuer, { ...config, publicKeys: publicKeysOf(paths, record) });
    logger.info({}, 'the certificates are overdue, or not valid yet; signed new ones on this host');
    this.#receive({ config, certificates: signed });
  }

  #report(change: Partial<AgentStatus>): void {
    this.#status = { ...this.#status, ...change };
    try {
      statusFile.write(this.#options.paths, this.#status);
    } catch {
      // The disk is full, for example. The failure to write the next configuration is logged.
    }
  }

  /** Logs a failure that lasts, once for each cause. */
  #failures(
    line: string,
    isExpected?: (error: unknown) => boolean,
  ): { after(error: unknown, pauseMs?: number): Promise<void>; end(): void } {
    const { logger, signal } = this.#options;
    let sinceMs: number | undefined;
    let logged = '';
    return {
      after: async (error, pauseMs = RETRY_MS) => {
        signal.throwIfAborted();
        sinceMs ??= performance.now();
        const isLasting = performance.now() - sinceMs > LASTING_MS;
        const problem = `${line}: ${explain(error)}`;
        if (isLasting && problem !== logged && isExpected?.(error) !== true) {
          logger.warn(fieldsOf(error), `${line}; retrying`);
          this.#report({ problem: (logged = problem) });
        }
        await sleep(systemClock, isLasting ? SLOW_RETRY_MS : pauseMs, signal);
        signal.throwIfAborted();
      },
      end: () => {
        if (logged !== '') logger.info({}, `resolved: ${line}`);
        if (logged !== '' && this.#status.problem === logged) this.#report({ problem: '' });
        [sinceMs, logged] = [undefined, ''];
      },
    };
  }
}

function fieldsOf(error: unknown): Record<string, unknown> {
  return { error: explain(error), ...(isBatonError(error) && { log: error.fields['log'] }) };
}
