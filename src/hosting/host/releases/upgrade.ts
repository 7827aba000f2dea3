/**
 * `baton host upgrade`.
 *
 *   UP1  nothing is drained or restarted before the new release has run, and the leader has agreed;
 *   UP2  once the link is switched, the command ends with all processes on the new release, or on the last
 *        healthy one;
 *   UP3  the worker is uncordoned however the command ends. If it is killed, the leader does that later;
 *   UP4  the only worker stops while no data plane serves. A running request could not call another function
 *        any more.
 */
import { existsSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { BatonError, explain, isBatonError } from '../../../lib/errors.ts';
import { limits } from '../../../lib/limits.ts';
import { pauseFileOf } from '../../../os/agent-ports.ts';
import { ClusterLink, untilDone } from '../cluster-link.ts';
import { namesIn, remove, setLink } from '../files.ts';
import { restartUntilHealthy, untilReady } from '../health.ts';
import { attempt, steady, withProgress, type Surroundings } from '../machine.ts';
import { servicesOf } from '../services/manager.ts';
import { natsPid } from '../agent/nats-reload.ts';
import { DATA_PLANES, hostCommand, keeperSocket, type HostPaths, type HostProcess } from '../paths.ts';
import { memberRecord, receivedFile, withHostLock, type HostRecord } from '../record.ts';
import { batonIn, makeCurrent, natsServerIn, previousLink, pruneReleases, releasesOf } from './release.ts';
import { stageRelease } from './stage.ts';

const SILENCE_MS = 15_000;

export interface Upgraded {
  readonly address: string;
  readonly from: string;
  readonly to: string;
}

/** @param isForced skips the drain */
export async function upgradeHost(at: Surroundings, given: string, isForced: boolean): Promise<Upgraded> {
  const { paths } = at;
  const record = memberRecord(paths);
  // It fails if the host is not running.
  await servicesOf(at, record).exits('host');
  return withHostLock(paths, async () => {
    const healthy = realpathSync(existsSync(previousLink(paths)) ? previousLink(paths) : paths.current);
    let retained = namesIn(releasesOf(paths));
    const link = new ClusterLink(record, () => receivedFile.read(paths));
    const change: Change = (on, action, stepMs) =>
      untilDone(on, link, { silenceMs: SILENCE_MS, stepMs }, (client) =>
        client.call('changeHost', { hostSecret: record.secret, action, force: isForced }),
      );
    try {
      const release = await stageRelease(at, given, record.isReplica);
      const [from, to] = await Promise.all([versionOf(at, healthy), versionOf(at, release)]);
      await prepareRestart(at, change);
      at.signal.addEventListener('abort', () =>
        at.progress('the restarts have begun, and are completed first'),
      );
      await switchOver(steady(at), record, change, { healthy, release, from });
      retained = [healthy];
      return { address: record.address, from, to };
    } finally {
      link.close();
      pruneReleases(paths, [...retained, realpathSync(paths.current)]);
    }
  });
}

type Change = (at: Surroundings, action: 'prepare-restart' | 'end-restart', stepMs: number) => Promise<void>;

async function versionOf({ machine }: Surroundings, release: string): Promise<string> {
  const { code, output } = await attempt(machine, [batonIn(release), '--version']);
  return code === 0 ? output.trim() : 'unknown';
}

async function prepareRestart(at: Surroundings, change: Change): Promise<void> {
  at.progress('draining this host …');
  try {
    await change(at, 'prepare-restart', limits.hostWaitMs);
    at.signal.throwIfAborted();
  } catch (cause) {
    // Uncordon the worker, however the upgrade has ended (UP3).
    await change({ ...steady(at), progress: () => undefined }, 'end-restart', SILENCE_MS).catch(
      () => undefined,
    );
    if (!isBatonError(cause, 'timeout')) throw cause;
    throw new BatonError('timeout', 'this host is not ready for a restart', {
      cause,
      hint: `repeat the command; ${hostCommand(at.paths, 'upgrade PACKAGE --force')} skips the drain`,
    });
  }
}

/** Switches to the new release. It ends with all processes on that one, or on the last healthy one (UP2). */
async function switchOver(
  at: Surroundings,
  record: HostRecord,
  change: Change,
  { healthy, release, from }: { readonly healthy: string; readonly release: string; readonly from: string },
): Promise<void> {
  const { paths, progress } = at;
  const runWith = async (chosen: string): Promise<void> => {
    await makeCurrent(at, chosen);
    await restartAll(at, record);
    await change(at, 'end-restart', limits.hostHealthMs);
    remove(previousLink(paths));
  };
  setLink(previousLink(paths), healthy);
  try {
    await runWith(release);
  } catch (cause) {
    progress(`the new release is not healthy; going back to ${from} …`);
    const log = isBatonError(cause) ? cause.fields['log'] : undefined;
    const outcome = await runWith(healthy).then(
      () => `this host runs ${from} again`,
      (error: unknown) => `going back to ${from} failed too (${explain(error)})`,
    );
    throw new BatonError('unavailable', `the upgrade failed, and ${outcome}`, { cause, fields: { log } });
  }
}

/** The agent goes first, since it writes the files and units of its release. */
async function restartAll(at: Surroundings, record: HostRecord): Promise<void> {
  await restartUntilHealthy(at, record, 'host');
  if (record.isReplica) {
    if (!runsCurrentNats(at.paths)) await restartUntilHealthy(at, record, 'nats');
    await restartUntilHealthy(at, record, 'control-plane');
  }
  const dataPlanes = DATA_PLANES.slice(0, record.dataPlanes ?? 1);
  const isOnlyHost = receivedFile.read(at.paths)?.config?.replica?.users.length === 1;
  if (isOnlyHost) return restartWhileCallersWait(at, record, dataPlanes);
  for (const name of [...dataPlanes, 'worker'] as const) await restartUntilHealthy(at, record, name);
}

/** UP4. Nothing stays stopped if this command is killed. */
async function restartWhileCallersWait(
  at: Surroundings,
  record: HostRecord,
  dataPlanes: readonly HostProcess[],
): Promise<void> {
  const services = servicesOf(at, record);
  const pause = pauseFileOf(keeperSocket(at.paths));
  writeFileSync(pause, '');
  try {
    await withProgress(at.progress, 'restarting data-plane after its running asynchronous calls', () =>
      Promise.all(dataPlanes.map((name) => services.restart(name))),
    );
    await withProgress(at.progress, 'restarting worker', () => services.restart('worker'));
  } finally {
    remove(pause);
  }
  await untilReady(at, record, [...dataPlanes, 'worker']);
}

function runsCurrentNats(paths: HostPaths): boolean {
  try {
    return readFileSync(`/proc/${natsPid(paths)}/exe`).equals(readFileSync(natsServerIn(paths.current)));
  } catch {
    return false;
  }
}
