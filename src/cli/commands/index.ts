/** The commands for users, in groups that are loaded on demand. */
import type { UserCommand } from '../user-command.ts';

/** @param self argv that runs this program again */
type AddCommands = (program: UserCommand, self: readonly string[]) => void;

/** The names and aliases of the top-level commands that a module adds, and its loader. */
type CommandGroup = readonly [words: readonly string[], load: () => Promise<AddCommands>];

export const COMMAND_GROUPS: readonly CommandGroup[] = [
  [
    ['up', 'down', 'start', 'stop', 'supervise'],
    async () => (await import('./hosts/cluster.ts')).addClusterCommands,
  ],
  [['status'], async () => (await import('./inspect/status.ts')).addStatusCommand],
  [['login'], async () => (await import('./login.ts')).addLoginCommand],
  [['logout', 'context'], async () => (await import('./contexts.ts')).addContextCommands],
  [['deploy'], async () => (await import('./functions/deploy.ts')).addDeployCommand],
  [['apply'], async () => (await import('./functions/apply.ts')).addApplyCommand],
  [
    ['revisions', 'traffic', 'rollback'],
    async () => (await import('./functions/revisions.ts')).addRevisionCommands,
  ],
  [['preview'], async () => (await import('./functions/preview.ts')).addPreviewCommands],
  [['delete'], async () => (await import('./functions/delete.ts')).addDeleteCommand],
  [['invoke'], async () => (await import('./functions/invoke.ts')).addInvokeCommand],
  [['run', 'runs', 'restart'], async () => (await import('./functions/run.ts')).addRunCommands],
  [['trigger'], async () => (await import('./functions/trigger.ts')).addTriggerCommand],
  [['calls'], async () => (await import('./functions/calls.ts')).addCallsCommands],
  [['logs'], async () => (await import('./inspect/logs.ts')).addLogsCommand],
  [['secret'], async () => (await import('./functions/secret.ts')).addSecretCommands],
  [['https', 'cert'], async () => (await import('./operate/https.ts')).addHttpsCommands],
  [
    ['get', 'list', 'ls', 'describe', 'top', 'metrics', 'events', 'audit', 'requests'],
    async () => (await import('./inspect/inspect.ts')).addInspectCommands,
  ],
  [['dashboard'], async () => (await import('./inspect/dashboard.ts')).addDashboardCommand],
  [
    ['cordon', 'uncordon', 'drain', 'forget', 'transfer-leadership', 'replica'],
    async () => (await import('./operate/operate.ts')).addOperateCommands,
  ],
  [['host'], async () => (await import('./hosts/host.ts')).addHostCommands],
  [['token'], async () => (await import('./operate/token.ts')).addTokenCommands],
  [['quota'], async () => (await import('./operate/quota.ts')).addQuotaCommands],
  [['volume'], async () => (await import('./operate/volume.ts')).addVolumeCommands],
  [['key'], async () => (await import('./functions/key.ts')).addKeyCommands],
  [['alerts'], async () => (await import('./operate/alerts.ts')).addAlertCommands],
  [['backup', 'restore'], async () => (await import('./operate/backup.ts')).addBackupCommands],
  [['backups'], async () => (await import('./operate/backups.ts')).addScheduledBackupCommands],
  [['generate'], async () => (await import('./hosts/generate.ts')).addGenerateCommands],
  [['complete-names'], async () => (await import('./completion.ts')).addNamesCommand],
  // The script for a shell describes all commands, so its word selects no group.
  [[], async () => (await import('./completion.ts')).addCompletionCommand],
  [[], async () => (await import('./other-words.ts')).addOtherWords],
];
