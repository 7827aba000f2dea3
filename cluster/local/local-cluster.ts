/** `baton up`, `down`, `start` and `stop`: a cluster of real processes in one directory of this machine. */
import { execFile } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { loadLocalCluster, urlOf, type LocalCluster } from '../../src/config/cluster.ts';
import { BatonError, explain } from '../../src/lib/errors.ts';
import { thisMachine } from '../provision/host.ts';
import { provision, type Progress } from '../provision/provision.ts';
import { certificatesOf, clientIdentity, renewCertificates } from './certificates.ts';
import { changedHostAccess, writeHostAccess } from './host-access.ts';
import { isolationNotes } from './isolation.ts';
import { whileLocked } from './lock.ts';
import {
  bootstrapCommand,
  hasOutdatedQueue,
  memberOf,
  membersOf,
  prepareMember,
  type Member,
} from './members.ts';
import { isPortFree } from './ports.ts';
import { logTail, processOf, startDetached, stopProcess, wasStarted } from './processes.ts';
import { addSources, loadQueueFile } from './queue-file.ts';
import { acceptsConnections, missingToServe, reportedWorkers } from './readiness.ts';
import { reconfigure } from './reconfigure.ts';
import { hasCluster, hideFromGit, makeTopology, writeTopology, type TopologyOptions } from './topology.ts';

export const SERVE_TIMEOUT_MS = 30_000;
const POLL_MS = 50;
const STOPPED_POLL_MS = 250;
const GRACE_MS = 12_000;
/** The leader's clock advances in ticks, so it may understate the age of a report by this much. */
export const REPORT_SLACK_MS = 250;
const LOG_LINES = 5;
const NEVER = new AbortController().signal;

/** The work of one command that starts processes. */
interface Launch {
  readonly progress: Progress;
  readonly signal: AbortSignal;
  /** Processes that this command has started so far. */
  readonly started: Member[];
  /** When it stopped the workers to restart them. Earlier reports describe their previous settings. */
  restartedMs?: number;
  /** If it changed the settings: their restoration, and the workers that ran with them. */
  previous?: { readonly restore: () => void; readonly workers: readonly Member[] };
}

export interface ClusterView {
  readonly dir: string;
  /** With TLS: the directory for `--certs`. */
  readonly certs?: string;
  readonly nats: readonly { id: string; pid: number; url: string; dir: string }[];
  readonly replicas: readonly { id: string; pid: number; grpc: string; http: string; dir: string }[];
  readonly dataPlanes: readonly { id: string; pid: number; url: string; dir: string }[];
  readonly workers: readonly { id: string; pid: number; dir: string }[];
}

/** @throws BatonError `not-found` that says how to start one */
export function openCluster(directory: string): LocalCluster {
  if (hasCluster(directory)) return loadLocalCluster(directory);
  throw new BatonError('not-found', `no cluster in ${directory}`, { hint: `start one: baton up` });
}

/** Pids are 0 for processes that do not run. */
export function viewOf(directory: string, cluster: LocalCluster): ClusterView {
  const { host } = cluster;
  const dir = resolve(directory);
  const place = (id: string): { pid: number; dir: string } => {
    const own = join(dir, id);
    return { pid: processOf(own)?.pid ?? 0, dir: own };
  };
  return {
    dir,
    ...(cluster.tls && { certs: certificatesOf(dir, 'client') }),
    nats: cluster.nats.map(({ id, port }) => ({ id, url: `nats://${host}:${port}`, ...place(id) })),
    replicas: cluster.replicas.map(({ id, grpc, http }) => ({
      id,
      grpc: `${host}:${grpc}`,
      http: urlOf(cluster, http),
      ...place(id),
    })),
    dataPlanes: cluster.dataPlanes.map(({ id, caller }) => ({
      id,
      url: urlOf(cluster, caller),
      ...place(id),
    })),
    workers: cluster.workers.map(({ id }) => ({ id, ...place(id) })),
  };
}

/** Whether any process of the cluster runs. */
export function isRunning(directory: string): boolean {
  if (!hasCluster(directory)) return false;
  const members = membersOf(directory, loadLocalCluster(directory));
  return members.some((member) => processOf(member.directory) !== undefined);
}

/**
 * Creates the cluster if there is none, starts processes that do not run, and resolves once requests can be served. If it is interrupted or
 * a process does not start, it stops the processes that it started, and no others. It also restores the previous settings and their workers.
 * @param options of a new cluster. An existing one takes `isolation`, `hostPorts` and `hostNetworks`, if they are set
 * @param keep processes stay running even if the cluster does not become ready
 * @throws BatonError `canceled` with the signal
 */
export async function up(
  directory: string,
  options: TopologyOptions,
  progress: Progress,
  signal: AbortSignal = NEVER,
  keep = false,
): Promise<ClusterView> {
  const launch: Launch = { progress, signal, started: [] };
  let isStarted = false;
  try {
    const { path: natsServer } = await provision('nats-server', progress, thisMachine(signal));
    const cluster = await whileLocked(directory, async () => {
      signal.throwIfAborted();
      // A mistake in the file must not stop any process.
      loadQueueFile(directory);
      const restore = hasCluster(directory) ? await reconfigure(directory, options, progress) : undefined;
      if (restore !== undefined) await stopWorkers(directory, launch, restore);
      const cluster = hasCluster(directory)
        ? loadLocalCluster(directory)
        : await createCluster(directory, options, natsServer, progress);
      if (options.sources !== undefined) addSources(directory, options.sources);
      await stopOutdated(membersOf(directory, cluster), launch);
      await renew(directory, cluster, progress);
      await startMembers(membersOf(directory, cluster), cluster, natsServer, launch);
      return cluster;
    });
    isStarted = true;
    await untilServing(directory, cluster, launch);
    const workers = await reportedWorkers(cluster, clientIdentity(directory, cluster));
    for (const note of isolationNotes(workers)) progress(note);
    if (cluster.isolation === 'none' && Array.isArray(options.hostPorts))
      progress('--host-ports applies only to jails; with --isolation none, functions reach every port');
    return viewOf(directory, cluster);
  } catch (error) {
    const isKept = keep && isStarted && !signal.aborted;
    if (!isKept) await takeBack(launch);
    await revert(directory, launch, isKept).catch((cause: unknown) =>
      progress(`could not restore the previous settings: ${explain(cause)}`),
    );
    // After an interruption any error is reported as one: a Ctrl-C ends children too.
    if (signal.aborted) throw new BatonError('canceled', 'interrupted before the cluster was ready');
    throw error;
  }
}

/** NATS cannot enable JetStream by a reload, and baton's processes read their files once. */
async function stopOutdated(members: readonly Member[], { progress }: Launch): Promise<void> {
  const outdated = members
    .filter(({ directory }) => processOf(directory) !== undefined)
    .filter(hasOutdatedQueue);
  if (outdated.length === 0) return;
  progress(`restarting ${outdated.map(({ id }) => id).join(', ')} with the new settings of the queue …`);
  await stopMembers(outdated);
}

async function stopWorkers(directory: string, launch: Launch, restore: () => void): Promise<void> {
  const running = membersOf(directory, loadLocalCluster(directory)).filter(
    (member) => member.kind === 'worker' && processOf(member.directory) !== undefined,
  );
  launch.previous = { restore, workers: running };
  if (running.length === 0) return;
  launch.progress(`restarting ${running.map(({ id }) => id).join(', ')} with the new settings …`);
  await stopMembers(running);
  launch.restartedMs = performance.now();
}

/** @param isKept the workers that the command started run again too */
async function revert(
  directory: string,
  { previous, started, progress }: Launch,
  isKept: boolean,
): Promise<void> {
  if (previous === undefined) return;
  progress('restoring the previous settings …');
  const wanted = new Set([...previous.workers, ...(isKept ? started : [])].map(({ id }) => id));
  const { path } = await provision('nats-server', progress);
  const restart = async (): Promise<void> => {
    previous.restore();
    const cluster = loadLocalCluster(directory);
    const workers = membersOf(directory, cluster).filter(
      ({ id, kind }) => kind === 'worker' && wanted.has(id),
    );
    await stopMembers(workers);
    await startMembers(workers, cluster, path, { progress, signal: NEVER, started: [] });
  };
  await whileLocked(directory, restart, SERVE_TIMEOUT_MS);
}

/** Our processes notice new certificates by themselves; a NATS server needs a signal. */
async function renew(directory: string, cluster: LocalCluster, progress: Progress): Promise<void> {
  const renewed = await renewCertificates(directory, cluster);
  if (renewed.length > 0) progress(`renewed the certificates of ${renewed.join(', ')}`);
  if (!cluster.tls) return;
  for (const { pid } of viewOf(directory, cluster).nats) if (pid > 0) process.kill(pid, 'SIGHUP');
}

/** Cleans up after a failure, which is reported; a second failure here is only mentioned. */
async function takeBack({ started, progress }: Launch): Promise<void> {
  if (started.length === 0) return;
  progress(`stopping ${started.map(({ id }) => id).join(', ')} …`);
  await stopMembers(started).catch((error: unknown) =>
    progress(`could not stop all processes: ${explain(error)}`),
  );
}

/** Creates the files and starts nothing. cluster.json comes last, so that an incomplete bootstrap is repeated. */
export async function createCluster(
  directory: string,
  options: TopologyOptions,
  natsServer: string,
  progress: Progress,
): Promise<LocalCluster> {
  const cluster = await makeTopology(options);
  const closed = { hostPorts: [], hostNetworks: [], entryPorts: {}, adminPorts: {} };
  const access = await changedHostAccess(closed, cluster, options);
  progress(`creating cluster ${cluster.cluster} in ${directory} …`);
  const replicas = membersOf(directory, cluster).filter(({ kind }) => kind === 'replica');
  const left = replicas.find((member) => existsSync(join(member.directory, 'data')));
  if (left !== undefined) {
    throw new BatonError(
      'already-exists',
      `${directory} has no cluster.json, but ${left.directory} holds data`,
      {
        fields: { path: '--dir' },
        hint: 'remove the directory, or choose another',
      },
    );
  }
  hideFromGit(directory);
  await renewCertificates(directory, cluster);
  const run = promisify(execFile);
  const bootstraps = replicas.map(async (member) => {
    const { file, args } = bootstrapCommand(member, cluster, natsServer);
    await run(file, [...args]);
  });
  try {
    await Promise.all(bootstraps);
  } catch (error) {
    await Promise.allSettled(bootstraps);
    // The directory is new; left behind, it would look like the rest of a cluster.
    for (const { directory } of replicas) rmSync(join(directory, 'data'), { recursive: true, force: true });
    throw error;
  }
  writeHostAccess(directory, access);
  writeTopology(directory, cluster);
  return cluster;
}

/** Members that do not run. */
async function startMembers(
  all: readonly Member[],
  cluster: LocalCluster,
  natsServer: string,
  { progress, signal, started }: Launch,
): Promise<void> {
  const members = all.filter((member) => processOf(member.directory) === undefined);
  for (const member of members) await demandFreePorts(member, cluster);
  const start = (member: Member): void => {
    // A supervisor may have started it meanwhile.
    if (processOf(member.directory) !== undefined) return;
    startDetached(member.directory, prepareMember(member, cluster, natsServer));
    started.push(member);
  };
  const servers = members.filter(({ kind }) => kind === 'nats');
  const others = members.filter(({ kind }) => kind !== 'nats');
  signal.throwIfAborted();
  if (members.length > 0) progress(`starting ${members.map(({ id }) => id).join(', ')} …`);
  for (const member of servers) start(member);
  for (const member of servers) await untilAccepting(member, cluster, signal);
  signal.throwIfAborted();
  for (const member of others) start(member);
}

async function demandFreePorts(member: Member, cluster: LocalCluster): Promise<void> {
  for (const port of member.ports) {
    if (await isPortFree(cluster.host, port)) continue;
    throw new BatonError('io', `${member.id}: port ${port} is in use by another process`, {
      fields: { port },
      hint: 'stop that process, or create a new cluster in another directory',
    });
  }
}

async function untilAccepting(member: Member, cluster: LocalCluster, signal: AbortSignal): Promise<void> {
  const deadline = performance.now() + SERVE_TIMEOUT_MS;
  const [port = 0] = member.ports;
  while (!(await acceptsConnections(cluster.host, port))) {
    signal.throwIfAborted();
    demandAlive(member);
    if (performance.now() > deadline)
      throw new BatonError('timeout', `${member.id} is not listening on ${port}`);
    await delay(POLL_MS);
  }
}

export function demandAlive(member: Member): void {
  if (processOf(member.directory) !== undefined) return;
  throw new BatonError('unavailable', `${member.id} exited during startup`, {
    hint: `its log is ${join(member.directory, 'log')}`,
    fields: { log: logTail(member.directory, LOG_LINES) },
  });
}

async function untilServing(
  directory: string,
  cluster: LocalCluster,
  { progress, signal, restartedMs }: Launch,
): Promise<void> {
  const deadline = performance.now() + SERVE_TIMEOUT_MS;
  const identity = clientIdentity(directory, cluster);
  let told = 0;
  for (;;) {
    const sinceMs = performance.now() - (restartedMs ?? 0) - REPORT_SLACK_MS;
    const reported = restartedMs === undefined ? [] : await reportedWorkers(cluster, identity);
    const stale = reported.filter(({ heardMsAgo = 0 }) => heardMsAgo >= sinceMs).map(({ id }) => id);
    const missing = [...new Set([...(await missingToServe(cluster, identity)), ...stale])];
    signal.throwIfAborted();
    if (missing.length === 0) return;
    for (const member of membersOf(directory, cluster)) demandAlive(member);
    if (performance.now() > deadline) {
      throw new BatonError('timeout', `the cluster is not ready after ${SERVE_TIMEOUT_MS / 1_000} s`, {
        fields: { missing },
        hint: `waiting for ${missing.join(', ')}; logs are in ${directory}/*/log`,
      });
    }
    if (performance.now() - told > 3_000) {
      if (told > 0) progress(`waiting for ${missing.join(', ')} …`);
      told = performance.now();
    }
    await delay(POLL_MS);
  }
}

/** Starts single processes; resolves when they run, which may be before they serve. */
export async function start(
  directory: string,
  ids: readonly string[],
  progress: Progress,
): Promise<ClusterView> {
  const cluster = openCluster(directory);
  const members = ids.map((id) => memberOf(directory, cluster, id));
  const { path } = await provision('nats-server', progress);
  const launch: Launch = { progress, signal: NEVER, started: [] };
  await whileLocked(directory, () => startMembers(members, cluster, path, launch), SERVE_TIMEOUT_MS);
  for (const member of launch.started) {
    if (member.ports.length > 0) await untilAccepting(member, cluster, launch.signal);
    else demandAlive(member);
  }
  return viewOf(directory, cluster);
}

export async function stop(directory: string, ids: readonly string[]): Promise<string[]> {
  const cluster = openCluster(directory);
  const members = ids.map((id) => memberOf(directory, cluster, id));
  return stopMembers(members);
}

/** In the reverse order of their start: callers first, the bus last. */
export async function down(directory: string): Promise<string[]> {
  const cluster = openCluster(directory);
  await stopProcess(supervisorDirectory(directory), GRACE_MS);
  return stopMembers(membersOf(directory, cluster));
}

async function stopMembers(members: readonly Member[]): Promise<string[]> {
  const stopped: string[] = [];
  for (const kind of ['data-plane', 'worker', 'replica', 'nats'] as const) {
    const group = members.filter((member) => member.kind === kind);
    const results = await Promise.all(group.map(({ directory }) => stopProcess(directory, GRACE_MS)));
    stopped.push(...group.filter((_, i) => results[i]).map(({ id }) => id));
  }
  return stopped;
}

/** @returns true once all processes were stopped on purpose; false with the signal */
export async function untilStopped(directory: string, signal: AbortSignal): Promise<boolean> {
  const members = membersOf(directory, openCluster(directory));
  while (!signal.aborted) {
    if (members.every((member) => !wasStarted(member.directory) && processOf(member.directory) === undefined))
      return true;
    await delay(STOPPED_POLL_MS, undefined, { signal }).catch(() => undefined);
  }
  return false;
}

export const supervisorDirectory = (directory: string): string => join(resolve(directory), 'supervisor');

/** `supervise` as a process of its own, once. @param self argv that runs the command line */
export function startSupervisor(directory: string, self: readonly string[]): void {
  const own = supervisorDirectory(directory);
  if (processOf(own) !== undefined) return;
  const [file = process.execPath, ...args] = self;
  startDetached(own, { file, args: [...args, 'supervise', '--dir', directory] });
}

/** Restarts processes that end, with growing pauses, until it is told to stop. */
export async function supervise(directory: string, signal: AbortSignal, progress: Progress): Promise<void> {
  const cluster = openCluster(directory);
  const { path } = await provision('nats-server', progress);
  const pauses = new Map<string, { untilMs: number; pauseMs: number }>();
  while (!signal.aborted) {
    for (const member of membersOf(directory, cluster)) {
      // A process that was stopped on purpose has no pid file.
      if (!wasStarted(member.directory) || processOf(member.directory) !== undefined) continue;
      const now = performance.now();
      const last = pauses.get(member.id);
      if (last !== undefined && now < last.untilMs) continue;
      const isCalm = last === undefined || now - last.untilMs > 30_000;
      const pauseMs = isCalm ? 250 : Math.min(10_000, last.pauseMs * 2);
      pauses.set(member.id, { untilMs: now + pauseMs, pauseMs });
      progress(`${member.id} is down; restarting it`);
      // `baton up` may have changed the settings since.
      startDetached(member.directory, prepareMember(member, openCluster(directory), path));
    }
    await delay(100, undefined, { signal }).catch(() => undefined);
  }
}
