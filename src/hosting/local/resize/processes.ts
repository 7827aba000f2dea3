/**
 * Adds processes to the files of a local cluster and removes them, and updates the running processes without
 * a restart.
 */
import { createReadStream, existsSync, readFileSync, statSync } from 'node:fs';
import { chmod, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { isDeepStrictEqual } from 'node:util';
import { systemClock } from '../../../os/clock.ts';
import { loadLocalCluster, type LocalCluster } from '../../../config/cluster.ts';
import { WORKER_RELOADED } from '../../../config/worker.ts';
import { holdsWithin } from '../../../lib/waiting.ts';
import { certificatesOf, renewCertificates } from '../certificates.ts';
import {
  changedHostAccess,
  loadHostAccess,
  ownPorts,
  workerKeysOf,
  writeHostAccess,
} from '../host-access.ts';
import { startMembers, stopMembers } from '../launch.ts';
import {
  callerUrlOf,
  CONFIG_FILE,
  membersOf,
  prepareMember,
  writeMemberFile,
  type Member,
} from '../members.ts';
import { freePorts } from '../../ports.ts';
import { processOf } from '../../processes.ts';
import { writeTopology } from '../topology.ts';
import type { Resizing } from './resizing.ts';
import { without } from './sizes.ts';

/** A worker reads its file once a second. */
const RELOAD_TIMEOUT_MS = 15_000;
const POLL_MS = 50;

type WorkerKeys = { readonly callerUrl?: unknown; readonly hostPorts?: unknown };

export function unusedPorts(directory: string, cluster: LocalCluster, count: number): Promise<number[]> {
  const access = loadHostAccess(directory, cluster);
  const opened = access.hostPorts === 'all' ? [] : access.hostPorts;
  return freePorts(cluster.host, count, new Set([...ownPorts(cluster, access), ...opened]));
}

/**
 * Starts the new processes of `next`. cluster.json is written once all else is in place, because any later
 * command starts its processes.
 */
export async function admit(resizing: Resizing, next: LocalCluster): Promise<void> {
  const { directory, natsServer, launch } = resizing;
  const known = new Set(membersOf(directory, loadLocalCluster(directory)).map(({ id }) => id));
  const access = await changedHostAccess(loadHostAccess(directory, next), next, {});
  writeHostAccess(directory, access);
  await renewCertificates(directory, next);
  reloadNats(resizing, next);
  // Jails must not reach the new listeners.
  const { hostPorts }: WorkerKeys = workerKeysOf(next, access);
  if (next.runtime === 'process' && access.hostPorts === 'all')
    await updateWorkers(resizing, next, () => ({ hostPorts }));
  writeTopology(directory, next);
  await startMembers(
    membersOf(directory, next).filter(({ id }) => !known.has(id)),
    next,
    natsServer,
    launch,
  );
}

/**
 * Stops processes in good order, and deletes their directories. cluster.json is written last, so that no
 * later process inherits their state.
 */
export async function retire(directory: string, ids: readonly string[]): Promise<void> {
  const cluster = loadLocalCluster(directory);
  const members = membersOf(directory, cluster).filter(({ id }) => ids.includes(id));
  const access = loadHostAccess(directory, cluster);
  const staying = (ports: Readonly<Record<string, number>>): Record<string, number> =>
    Object.fromEntries(Object.entries(ports).filter(([id]) => !ids.includes(id)));
  await stopMembers(members);
  for (const member of members)
    await Promise.all([member.directory, certificatesOf(directory, member.id)].map(removeTree));
  writeTopology(directory, without(cluster, ids));
  writeHostAccess(directory, {
    ...access,
    entryPorts: staying(access.entryPorts),
    adminPorts: staying(access.adminPorts),
  });
}

/** A worker's artifacts may have read-only directories. */
async function removeTree(path: string): Promise<void> {
  const unlock = async (directory: string): Promise<void> => {
    await chmod(directory, 0o700);
    for (const entry of await readdir(directory, { withFileTypes: true }))
      if (entry.isDirectory()) await unlock(join(directory, entry.name));
  };
  const options = { recursive: true, force: true, maxRetries: 3 };
  await rm(path, options).catch(() => unlock(path).then(() => rm(path, options)));
}

/** A reload changes the users, and keeps the connections of those that stay. */
export function reloadNats({ directory, natsServer }: Resizing, cluster: LocalCluster): void {
  for (const member of membersOf(directory, cluster)) {
    const running = member.kind === 'nats' ? processOf(member.directory) : undefined;
    if (running === undefined) continue;
    prepareMember(member, cluster, natsServer);
    process.kill(running.pid, 'SIGHUP');
  }
}

/** Moves the calls of functions away from data planes that `next` does not have. */
export function redirectWorkers(resizing: Resizing, next: LocalCluster): Promise<void> {
  const urls = new Set<unknown>(next.dataPlanes.map((_, i) => callerUrlOf(next, i)));
  return updateWorkers(resizing, next, ({ callerUrl }, index) =>
    urls.has(callerUrl) ? {} : { callerUrl: callerUrlOf(next, index) },
  );
}

/** Changes keys in the files of the running workers, and waits until they have applied them. */
async function updateWorkers(
  { directory, natsServer, launch }: Resizing,
  next: LocalCluster,
  changeOf: (keys: WorkerKeys, index: number) => WorkerKeys,
): Promise<void> {
  const workers = membersOf(directory, next).filter(({ kind }) => kind === 'worker');
  const updates = workers.map(async (member, index) => {
    const path = join(member.directory, CONFIG_FILE);
    if (processOf(member.directory) === undefined || !existsSync(path)) return [];
    const before = JSON.parse(readFileSync(path, 'utf8')) as WorkerKeys;
    const text = `${JSON.stringify({ ...before, ...changeOf(before, index) }, null, 2)}\n`;
    if (isDeepStrictEqual(JSON.parse(text), before)) return [];
    const mark = statSync(join(member.directory, 'log'), { throwIfNoEntry: false })?.size ?? 0;
    writeMemberFile(member, CONFIG_FILE, text);
    return (await hasReloaded(member, mark, launch.signal)) ? [] : [member];
  });
  // A worker that hangs or has rejected the file would keep its previous settings.
  for (const member of (await Promise.all(updates)).flat()) {
    launch.progress(`${member.id} has not reloaded its configuration; restarting it …`);
    await stopMembers([member]);
    await startMembers([member], next, natsServer, launch);
  }
}

function hasReloaded({ directory }: Member, mark: number, signal: AbortSignal): Promise<boolean> {
  const log = join(directory, 'log');
  const isLogged = async (): Promise<boolean> =>
    existsSync(log) && (await textOf(createReadStream(log, { start: mark }))).includes(WORKER_RELOADED);
  return holdsWithin(systemClock, isLogged, { everyMs: POLL_MS, timeoutMs: RELOAD_TIMEOUT_MS, signal });
}
