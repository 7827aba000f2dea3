/**
 * Removes all that `baton host` has made on this machine, and nothing else. It can be repeated, since the
 * record goes last.
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { editLockOf } from '../lock.ts';
import { batonProgram } from '../package-root.ts';
import { namesIn, remove, removeIfEmpty, textOf } from './files.ts';
import { run, steady, type Surroundings } from './machine.ts';
import { servicesOf } from './services/manager.ts';
import {
  filesOfHost,
  peersFile,
  secretsKeyFile,
  settingsFile,
  stateDirectory,
  type HostPaths,
} from './paths.ts';
import { recordFile, updateRecord } from './record.ts';
import { uninstall } from './releases/release.ts';
import { SETTINGS_TEMPLATE } from './settings.ts';
import { removeAccount } from './setup/system-packages.ts';
import { hostSite } from '../volumes.ts';

/** The caller has the host's lock. @returns the operator's own files, which stay */
export async function erase(interruptible: Surroundings): Promise<string[]> {
  const { paths } = interruptible;
  const at = steady(interruptible);
  const record = updateRecord(paths, { stage: 'leaving' });
  await servicesOf(at, record).uninstall();
  const worker = stateDirectory(paths, 'worker');
  const flags = record.isolation === 'jail' ? ['--jails'] : [];
  if (existsSync(worker))
    await run(at.machine, [process.execPath, batonProgram(), 'sweep', worker, ...flags]);
  for (const path of filesOfHost(paths)) remove(path);
  remove(editLockOf(hostSite(paths).file));
  if (paths.cache !== undefined) remove(paths.cache);
  if (textOf(settingsFile(paths)) === SETTINGS_TEMPLATE) remove(settingsFile(paths));
  if (record.hasMadeUser === true) await removeAccount(at);
  uninstall(paths, record.commands ?? []);
  for (const name of namesIn(paths.agent)) if (name !== 'host.json') remove(join(paths.agent, name));
  recordFile.remove(paths);
  removeEmptyDirectories(paths);
  return [paths.config, hostSite(paths).home].flatMap((directory) =>
    namesIn(directory).map((name) => join(directory, name)),
  );
}

export function removeEmptyDirectories(paths: HostPaths): void {
  const { config, agent, state, dir } = paths;
  const below = [dirname(peersFile(paths)), dirname(secretsKeyFile(paths))];
  for (const directory of [...below, config, agent, state, ...(dir === undefined ? [] : [dir])])
    removeIfEmpty(directory);
}
