/** The commands for users, in the order of `baton --help`. */
import type { Command } from 'commander';
import type { Terminal } from '../terminal.ts';
import { addBackupCommands } from './backup.ts';
import { addClusterCommands } from './cluster.ts';
import { addCompletionCommands } from './completion.ts';
import { addContextCommands } from './contexts.ts';
import { addDashboardCommand } from './dashboard.ts';
import { addFunctionCommands } from './functions.ts';
import { addGenerateCommands } from './generate.ts';
import { addHostCommands } from './host.ts';
import { addInspectCommands } from './inspect.ts';
import { addKeyCommands } from './key.ts';
import { addLoginCommand } from './login.ts';
import { addOperateCommands } from './operate.ts';
import { addSecretCommands } from './secret.ts';
import { addTokenCommands } from './token.ts';

/** @param self argv that runs this program again */
export function addPeoplesCommands(program: Command, terminal: Terminal, self: readonly string[]): void {
  addClusterCommands(program, terminal, self);
  addLoginCommand(program, terminal);
  addContextCommands(program, terminal);
  addFunctionCommands(program, terminal);
  addSecretCommands(program, terminal);
  addInspectCommands(program, terminal);
  addDashboardCommand(program, terminal);
  addOperateCommands(program, terminal);
  addHostCommands(program, terminal);
  addTokenCommands(program, terminal);
  addKeyCommands(program, terminal);
  addBackupCommands(program, terminal);
  addGenerateCommands(program, terminal);
  addCompletionCommands(program, terminal);
}
