/**
 * The commands of `baton host`, which include a host's agent and its supervisor. The build makes one file of
 * them.
 */
import { addHostCommands } from '../cli/commands/hosts/host.ts';
import { groupCommands } from '../cli/help.ts';
import { configured, execute, type RootOptions } from '../cli/root.ts';
import { UserCommand } from '../cli/user-command.ts';

export { renderError, terminal } from '../cli/terminal/terminal.ts';
export { batonVersion } from './version.ts';

/** @returns the exit code */
export function run(options: RootOptions, argv: readonly string[]): Promise<number> {
  const program = configured(new UserCommand('baton', options.terminal), options);
  addHostCommands(program);
  return execute(groupCommands(program), options.terminal, argv);
}
