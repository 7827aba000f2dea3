/**
 * Starts a host that is set up, and waits until it serves. Without systemd it then stays in the foreground.
 */
import { once } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import { systemClock } from '../../os/clock.ts';
import { BatonError, explain, isBatonError } from '../../lib/errors.ts';
import { sleep } from '../../lib/waiting.ts';
import { collectAllGarbage } from '../../os/garbage.ts';
import { restartUntilHealthy, untilServing } from './health.ts';
import { steady, type Surroundings } from './machine.ts';
import { servicesOf } from './services/manager.ts';
import { hostCommand, logsDirectory, processesOf, settingsFile, unitOf } from './paths.ts';
import {
  acceptedSettingsFile,
  failedSettingsFile,
  isLocked,
  memberRecord,
  receivedFile,
  statusFile,
  withHostLock,
  type HostRecord,
} from './record.ts';
import { checkSettings } from './settings.ts';
import { supervisorPid } from './services/supervised.ts';
import { Supervisor } from './services/supervisor.ts';

const RETRY_MS = 1_000;

export interface RunOptions {
  readonly onServing: () => Promise<void> | void;
  /** A host that has served before keeps running while it waits for its cluster. */
  readonly isPatient: boolean;
}

export async function runHost(at: Surroundings, record: HostRecord, options: RunOptions): Promise<void> {
  const { paths, progress } = at;
  const staleRun = statusFile.read(paths)?.run;
  const supervisor = await withHostLock(paths, () => start(at, record));
  if (supervisor === undefined) {
    await untilServing(at, record);
    return options.onServing();
  }
  const ended = new AbortController();
  const signal = AbortSignal.any([at.signal, ended.signal]);
  const end = once(signal, 'abort');
  void supervisor.idle.then(() => ended.abort());
  try {
    await announce({ ...at, signal }, record, staleRun, options);
    collectAllGarbage();
    if (!signal.aborted) await end;
  } catch (error) {
    if (!ended.signal.aborted) throw error;
  } finally {
    if (!ended.signal.aborted) progress('stopping …');
    await supervisor.close();
  }
  // The holder of the lock is `leave` itself.
  if (statusFile.read(paths)?.state === 'removed' && !isLocked(paths))
    progress(
      `this host was removed from its cluster; run ${hostCommand(paths, 'leave')} to delete its files`,
    );
}

/** Undefined: systemd or another process runs the host. */
async function start(at: Surroundings, record: HostRecord): Promise<Supervisor | undefined> {
  const { paths, progress } = at;
  if (record.usesSystemd) {
    const services = servicesOf(at, record);
    // Once the agent has run, it keeps the units up to date, and may be of a later release.
    const hasRun = statusFile.read(paths)?.isApplied === true;
    if (!hasRun) await services.install();
    const wanted = hasRun ? (receivedFile.read(paths)?.config?.run ?? []) : [];
    await services.start(['host', ...processesOf(record).filter((name) => wanted.includes(unitOf(name)))]);
    return undefined;
  }
  const pid = await supervisorPid(paths);
  if (pid !== undefined) {
    progress(`this host is already running, as process ${pid}`);
    return undefined;
  }
  const supervisor = new Supervisor(paths, progress);
  await supervisor.open();
  progress(`starting the processes; their logs are in ${logsDirectory(paths)}`);
  return supervisor;
}

async function announce(
  at: Surroundings,
  record: HostRecord,
  staleRun: string | undefined,
  { onServing, isPatient }: RunOptions,
): Promise<void> {
  for (;;) {
    try {
      await untilServing(at, record, staleRun);
      break;
    } catch (error) {
      if (isPatient && at.signal.aborted) return;
      if (!isPatient || !(error instanceof BatonError) || error.code !== 'unavailable') throw error;
      at.progress(`${explain(error)}\n${String(error.fields['log'] ?? '')}`);
      await sleep(systemClock, RETRY_MS);
    }
  }
  await onServing();
  at.progress('press Ctrl-C to stop this host');
}

/**
 * Applies settings.yaml. The agent reads it when it starts, and restarts the processes whose sections have
 * changed. If the host does not serve then, the previous settings come back, and stay until the file changes
 * or the next reload.
 */
export async function reloadHost(at: Surroundings): Promise<void> {
  const { paths } = at;
  const record = memberRecord(paths);
  const { settings } = checkSettings(paths, record);
  // It fails if the host is not running.
  await servicesOf(at, record).exits('host');
  const apply = async (on: Surroundings): Promise<void> => {
    await restartUntilHealthy(on, record, 'host');
    await untilServing(on, record);
  };
  await withHostLock(paths, async () => {
    const previous = acceptedSettingsFile.read(paths) ?? {};
    failedSettingsFile.remove(paths);
    try {
      await apply(at);
    } catch (cause) {
      if (isDeepStrictEqual(previous, settings)) throw cause;
      at.progress('going back to the previous settings …');
      failedSettingsFile.write(paths, { failed: settings, previous });
      const outcome = await apply(steady(at)).then(
        () => 'the previous ones are in effect again',
        (error: unknown) => `going back to the previous ones failed too (${explain(error)})`,
      );
      at.signal.throwIfAborted();
      throw new BatonError('unavailable', `the new settings failed, and ${outcome}`, {
        cause,
        fields: { log: isBatonError(cause) ? cause.fields['log'] : undefined },
        hint: `correct ${settingsFile(paths)}, and run ${hostCommand(paths, 'reload')} again`,
      });
    }
  });
}
