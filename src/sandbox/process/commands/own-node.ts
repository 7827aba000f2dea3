/**
 * Puts the worker's Node first on a sandbox's PATH, since packages are installed for the version that the
 * worker reports. A directory of links does that, because Node's own directory may also have another Python.
 */
import { chmodSync, existsSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { findOnPath } from '../../../os/machine.ts';

const TOOLS = ['npm', 'npx', 'corepack'];

/** A jail's own /tmp, /var/tmp and /run hide a Node that is installed below one of them. */
export const IS_NODE_HIDDEN: boolean = /^\/(?:tmp|var\/tmp|run)\//.test(process.execPath);

/**
 * @param directory for the links; it is replaced
 * @param inside that directory as sandboxes see it
 * @returns their PATH; undefined: the worker's own finds its Node
 */
export function linkOwnNode(directory: string, inside: string = directory): string | undefined {
  if (findOnPath('node') === process.execPath && !IS_NODE_HIDDEN) return undefined;
  const home = dirname(process.execPath);
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  chmodSync(directory, 0o755);
  symlinkSync(process.execPath, join(directory, 'node'));
  for (const name of TOOLS)
    if (existsSync(join(home, name))) symlinkSync(join(home, name), join(directory, name));
  // The worker looks for a command before the start, and does not see the links of a jail.
  return [inside, process.env['PATH'] ?? '/usr/bin:/bin', home].join(delimiter);
}
