/**
 * The part of the command line that replicas, data planes, workers and `--version` need. The build makes one
 * file of it.
 */
import { Command } from 'commander';
import { groupCommands } from '../cli/help.ts';
import { configured, execute, type RootOptions } from '../cli/root.ts';

export { renderError, terminal } from '../cli/terminal/terminal.ts';
export { collectAllGarbage } from '../os/garbage.ts';
export { applyRoleFlags } from '../os/role-flags.ts';
export { batonVersion } from './version.ts';

/** @returns the exit code */
export function run(
  options: RootOptions,
  argv: readonly string[],
  addCommands: (program: Command) => void,
): Promise<number> {
  const program = configured(new Command('baton'), options);
  addCommands(program);
  return execute(groupCommands(program), options.terminal, argv);
}
