/** Waits until a host's processes serve, and explains why they do not. */
import { systemClock } from '../../os/clock.ts';
import type { DataPlaneFile } from '../../config/data-plane.ts';
import { readDocument } from '../../config/parse.ts';
import { BatonError } from '../../lib/errors.ts';
import { joinHostPort } from '../../lib/host-port.ts';
import { limits } from '../../lib/limits.ts';
import { until } from '../../lib/waiting.ts';
import { filesIn } from '../../tls/files.ts';
import { Identity } from '../../tls/identity.ts';
import { PORTS } from '../deployment/site.ts';
import { getText } from '../get.ts';
import { untilJetStreamLeads } from '../nats/lone-server.ts';
import { natsConfOf, nearHost } from './agent/documents.ts';
import { withProgress, type Surroundings } from './machine.ts';
import { servicesOf } from './services/manager.ts';
import { natsPid } from './agent/nats-reload.ts';
import {
  configFile,
  isDataPlane,
  processesOf,
  tlsDirectory,
  type HostPaths,
  type HostProcess,
} from './paths.ts';
import { demandNotRemoved, receivedFile, statusFile, type AgentStatus, type HostRecord } from './record.ts';
import type { Service } from './services/services.ts';

const POLL_MS = 100;
/** A process that does not run refuses at once, so only a slow one uses this. */
const ASK_MS = 30_000;
/** Shorter waits print nothing. Also the interval at which exits are counted. */
const QUIET_MS = 1_000;
const REMIND_MS = 15_000;
const MAX_EXITS = 3;

interface Unmet {
  /** Its log may explain it. */
  readonly service: Service;
  /** Follows "waiting for". */
  readonly line: string;
}

type Check = () => Promise<Unmet | undefined> | Unmet | undefined;

const nameOf = (service: Service): string => (service === 'host' ? 'the agent' : service);

/** The base URL of its health checks. */
export function adminUrlOf(paths: HostPaths, record: HostRecord, unit: HostProcess): string {
  const isReplica = unit === 'control-plane';
  const keys = readDocument(configFile(paths, unit)) as Partial<Pick<DataPlaneFile, 'admin' | 'sharedPorts'>>;
  const admin = keys.sharedPorts?.ownAdmin ?? keys.admin;
  const host = admin === undefined || admin.host === record.listenHost ? nearHost(record) : admin.host;
  return `${isReplica ? 'https' : 'http'}://${joinHostPort(host, admin?.port ?? PORTS.http)}`;
}

export async function isReady(paths: HostPaths, record: HostRecord, unit: HostProcess): Promise<boolean> {
  if (unit === 'nats') return natsPid(paths) !== undefined && hasQueue(paths, record);
  const url = `${adminUrlOf(paths, record, unit)}/readyz`;
  const identity = unit === 'control-plane' ? new Identity(filesIn(tlsDirectory(paths, unit))) : undefined;
  return (await getText(url, { identity, timeoutMs: ASK_MS })) !== undefined;
}

/** With several servers, the leader watches the queue. */
async function hasQueue(paths: HostPaths, record: HostRecord): Promise<boolean> {
  const config = receivedFile.read(paths)?.config;
  if (config?.replica?.routes.length !== 0) return true;
  return untilJetStreamLeads(
    natsConfOf(paths, record, config, config.replica),
    AbortSignal.timeout(ASK_MS),
  ).then(
    () => true,
    () => false,
  );
}

function readiness(paths: HostPaths, record: HostRecord, unit: HostProcess): Check {
  return async () =>
    (await isReady(paths, record, unit)) ? undefined : { service: unit, line: `${unit} to become ready` };
}

function agentCheck(paths: HostPaths, isMet: (status: AgentStatus) => boolean): Check {
  return () => {
    const status = statusFile.read(paths);
    if (status !== undefined && status.isApplied && isMet(status)) return undefined;
    const problem = status?.problem ? `the agent (${status.problem})` : undefined;
    return { service: 'host', line: problem ?? (status?.waitsFor || 'the processes to start') };
  };
}

/**
 * Until the cluster counts this host as active, and all its processes are ready.
 * @param staleRun an agent whose status does not count
 */
export function untilServing(at: Surroundings, record: HostRecord, staleRun?: string): Promise<void> {
  const isActive = ({ run, state }: AgentStatus): boolean =>
    run !== staleRun && (state === 'active' || state === 'restarting');
  const ready = processesOf(record).map((unit) => readiness(at.paths, record, unit));
  const patienceMs = (): number => (at.machine.isBusy() ? limits.hostBusyWaitMs : limits.hostWaitMs);
  return untilAllPass(at, record, [agentCheck(at.paths, isActive), ...ready], patienceMs);
}

/** For processes that have just been restarted. */
export function untilReady(
  at: Surroundings,
  record: HostRecord,
  names: readonly HostProcess[],
): Promise<void> {
  const checks = names.map((name) => readiness(at.paths, record, name));
  return untilAllPass(at, record, checks, () => limits.hostHealthMs, names);
}

/** Restarts one process. The agent is healthy once it has applied its configuration. */
export async function restartUntilHealthy(
  at: Surroundings,
  record: HostRecord,
  service: Service,
): Promise<void> {
  const { paths } = at;
  const staleRun = statusFile.read(paths)?.run;
  const after = isDataPlane(service) ? ' after its running asynchronous calls' : '';
  await withProgress(at.progress, `restarting ${nameOf(service)}${after}`, () =>
    servicesOf(at, record).restart(service),
  );
  const check =
    service === 'host' ? agentCheck(paths, ({ run }) => run !== staleRun) : readiness(paths, record, service);
  await untilAllPass(at, record, [check], () => limits.hostHealthMs, [service]);
}

/**
 * @param patienceMs for one obstacle. If it changes, each period uses up its share of the limit that applied
 *   then.
 * @throws BatonError `unavailable` with the last lines of the process that fails
 */
async function untilAllPass(
  at: Surroundings,
  record: HostRecord,
  checks: readonly Check[],
  patienceMs: () => number,
  watched: readonly Service[] = ['host', ...processesOf(record)],
): Promise<void> {
  const services = servicesOf(at, record);
  const failure = async (service: Service, message: string): Promise<BatonError> =>
    new BatonError('unavailable', `${message}; the last lines of ${nameOf(service)} follow`, {
      fields: { log: (await services.lastLines(service)) || '(none)' },
    });
  const countExits = (): Promise<number[]> => Promise.all(watched.map((service) => services.exits(service)));
  const before = await countExits();
  let countedMs = performance.now();
  let current = { line: '', showMs: 0, sinceMs: 0, checkedMs: 0, usedShare: 0 };
  let next = 0;
  const attempt = async (): Promise<boolean> => {
    demandNotRemoved(at.paths, record);
    const unmet = await checks[next]?.();
    if (unmet === undefined) return ++next >= checks.length || attempt();
    const { service, line } = unmet;
    const nowMs = performance.now();
    if (line !== current.line)
      current = { line, showMs: nowMs + QUIET_MS, sinceMs: nowMs, checkedMs: nowMs, usedShare: 0 };
    current.usedShare += (nowMs - current.checkedMs) / patienceMs();
    current.checkedMs = nowMs;
    if (current.usedShare >= 1)
      throw await failure(service, `waited ${Math.round((nowMs - current.sinceMs) / 1_000)} s for ${line}`);
    if (nowMs > current.showMs) {
      at.progress(`waiting for ${line} …`);
      current.showMs = nowMs + REMIND_MS;
    }
    if (nowMs - countedMs > QUIET_MS) {
      const exits = await countExits();
      const failing = watched.find((_service, i) => (exits[i] ?? 0) - (before[i] ?? 0) >= MAX_EXITS);
      if (failing !== undefined) throw await failure(failing, `${nameOf(failing)} keeps exiting`);
      // On a slow machine, counting must not take the processor from the processes that are starting.
      countedMs = performance.now() + 4 * (performance.now() - nowMs);
    }
    return false;
  };
  await until(systemClock, attempt, { everyMs: POLL_MS, signal: at.signal });
}
