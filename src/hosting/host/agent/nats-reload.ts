/**
 * Confirms a reload of NATS. SIGHUP has no reply, and the server keeps its old configuration if the new one
 * is wrong. So each configuration names a pid file of its own, which the server writes when it starts with it
 * or has accepted it (`pidFileOption` in nats-server's reload.go).
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { systemClock } from '../../../os/clock.ts';
import { BatonError } from '../../../lib/errors.ts';
import { Obstacle, until, type Attempt } from '../../../lib/waiting.ts';
import { inProc, type StartedProcess } from '../../../os/process-identity.ts';
import { namesIn, remove, textOf } from '../files.ts';
import { configFile, stateDirectory, type HostPaths } from '../paths.ts';
import type { Services } from '../services/services.ts';

const POLL_MS = 20;
const SIGNAL_AGAIN_MS = 3_000;
const TIMEOUT_MS = 10_000;

export const pidFileFor = (paths: HostPaths, hash: string): string =>
  join(stateDirectory(paths, 'nats'), `loaded-${hash}.pid`);

function wantedPidFile(paths: HostPaths): string {
  const quoted = /^pid_file: (".*")$/m.exec(textOf(configFile(paths, 'nats')) ?? '')?.[1];
  return JSON.parse(quoted ?? '""') as string;
}

function pidFiles(paths: HostPaths): string[] {
  const directory = stateDirectory(paths, 'nats');
  return namesIn(directory).flatMap((name) =>
    /^loaded-\w+\.pid$/.test(name) ? [join(directory, name)] : [],
  );
}

function livePidIn(file: string): number | undefined {
  const pid = Number(textOf(file));
  return pid > 0 && existsSync(`/proc/${pid}`) ? pid : undefined;
}

/** Undefined: no server runs with the current nats.conf. */
export const natsPid = (paths: HostPaths): number | undefined => livePidIn(wantedPidFile(paths));

/**
 * The server itself, with any configuration. A pid file may be from before a reboot, and then name another
 * program.
 */
export function natsProcess(paths: HostPaths): StartedProcess | undefined {
  const isServer = (pid: number): boolean =>
    textOf(`/proc/${pid}/cmdline`)?.startsWith(`nats-server\0--config\0`) === true;
  const pid = pidFiles(paths)
    .flatMap((file) => livePidIn(file) ?? [])
    .find(isServer);
  return pid === undefined ? undefined : inProc(pid);
}

/**
 * @throws BatonError `unavailable` if the server does not run with the current nats.conf within ten seconds
 */
export async function reloadNats(paths: HostPaths, services: Services, signal: AbortSignal): Promise<void> {
  const wanted = wantedPidFile(paths);
  const failure = async (): Promise<BatonError> =>
    new BatonError('unavailable', `NATS has not loaded ${configFile(paths, 'nats')}`, {
      fields: { log: await services.lastLines('nats') },
    });
  let signalledMs = Number.NEGATIVE_INFINITY;
  const attempt = async (): Promise<Attempt<true>> => {
    if (livePidIn(wanted) !== undefined) return true;
    // A server that is still starting would exit on SIGHUP.
    const isUp = pidFiles(paths).some((file) => file !== wanted && livePidIn(file) !== undefined);
    if (isUp && performance.now() - signalledMs > SIGNAL_AGAIN_MS) {
      signalledMs = performance.now();
      await services.reloadNats();
    }
    return new Obstacle('', failure);
  };
  await until(systemClock, attempt, { everyMs: POLL_MS, timeoutMs: TIMEOUT_MS, signal });
  // An earlier configuration may come back.
  for (const file of pidFiles(paths)) if (file !== wanted) remove(file);
}
