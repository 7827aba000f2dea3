/** The commands for users. */
import type { UserCommand } from '../user-command.ts';
import { addAlertCommands } from './operate/alerts.ts';
import { addBackupCommands } from './operate/backup.ts';
import { addScheduledBackupCommands } from './operate/backups.ts';
import { addClusterCommands } from './hosts/cluster.ts';
import { addCompletionCommands } from './completion.ts';
import { addContextCommands } from './contexts.ts';
import { addDashboardCommand } from './inspect/dashboard.ts';
import { addFunctionCommands } from './functions/functions.ts';
import { addGenerateCommands } from './hosts/generate.ts';
import { addHostCommands } from './hosts/host.ts';
import { addHttpsCommands } from './operate/https.ts';
import { addInspectCommands } from './inspect/inspect.ts';
import { addKeyCommands } from './functions/key.ts';
import { addLoginCommand } from './login.ts';
import { addOperateCommands } from './operate/operate.ts';
import { addOtherWords } from './other-words.ts';
import { addQuotaCommands } from './operate/quota.ts';
import { addSecretCommands } from './functions/secret.ts';
import { addTokenCommands } from './operate/token.ts';
import { addVolumeCommands } from './operate/volume.ts';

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
