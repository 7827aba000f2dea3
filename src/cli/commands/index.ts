/** The commands for users. */
import type { UserCommand } from '../user-command.ts';
import { addAlertCommands } from './alerts.ts';
import { addBackupCommands } from './backup.ts';
import { addScheduledBackupCommands } from './backups.ts';
import { addClusterCommands } from './cluster.ts';
import { addCompletionCommands } from './completion.ts';
import { addContextCommands } from './contexts.ts';
import { addDashboardCommand } from './dashboard.ts';
import { addFunctionCommands } from './functions.ts';
import { addGenerateCommands } from './generate.ts';
import { addHostCommands } from './host.ts';
import { addHttpsCommands } from './https.ts';
import { addInspectCommands } from './inspect.ts';
import { addKeyCommands } from './key.ts';
import { addLoginCommand } from './login.ts';
import { addOperateCommands } from './operate.ts';
import { addOtherWords } from './other-words.ts';
import { addQuotaCommands } from './quota.ts';
import { addSecretCommands } from './secret.ts';
import { addTokenCommands } from './token.ts';
import { addVolumeCommands } from './volume.ts';

/** @param self argv that runs this program again */
export function addPeoplesCommands(program: UserCommand, self: readonly string[]): void {
  addClusterCommands(program, self);
  addLoginCommand(program);
  addContextCommands(program);
  addFunctionCommands(program);
  addSecretCommands(program);
  addHttpsCommands(program);
  addInspectCommands(program);
  addDashboardCommand(program);
  addOperateCommands(program);
  addHostCommands(program);
  addTokenCommands(program);
  addQuotaCommands(program);
  addVolumeCommands(program);
  addKeyCommands(program);
  addAlertCommands(program);
  addBackupCommands(program);
  addScheduledBackupCommands(program);
  addGenerateCommands(program);
  addCompletionCommands(program);
  addOtherWords(program);
}
