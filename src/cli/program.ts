/** The command-line program, with all commands. */
import { Command } from 'commander';
import { commandWord } from '../lib/command-word.ts';
import { COMMAND_GROUPS } from './commands/index.ts';
import { groupCommands } from './help.ts';
import { configured, execute, type RootOptions } from './root.ts';

export interface ProgramOptions extends RootOptions {
  /** argv that runs this program again. */
  readonly self: readonly string[];
  /** Adds the commands that run a process of a cluster. They import the roles, which this folder must not. */
  readonly addProcessCommands: (program: Command) => void;
}

/** @param argv the arguments; if they name a command, only its group is loaded */
export async function makeProgram(options: ProgramOptions, argv: readonly string[] = []): Promise<Command> {
  const { terminal, self, addProcessCommands } = options;
  const word = commandWord(argv) ?? '';
  const named = COMMAND_GROUPS.find(([words]) => words.includes(word));
  if (named === undefined) {
    const processes = configured(new Command('baton'), options);
    addProcessCommands(processes);
    if (processes.commands.some((command) => command.name() === word)) return groupCommands(processes);
  }
  const { UserCommand } = await import('./user-command.ts');
  const program = configured(new UserCommand('baton', terminal), options);
  for (const [, load] of named === undefined ? COMMAND_GROUPS : [named]) (await load())(program, self);
  if (named === undefined) addProcessCommands(program);
  return groupCommands(program);
}

/** @returns the exit code */
export async function run(options: ProgramOptions, argv: readonly string[]): Promise<number> {
  return execute(await makeProgram(options, argv), options.terminal, argv);
}
