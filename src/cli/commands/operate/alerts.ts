/**
 * `baton alerts add|list|test|remove|resume`: the receivers of a cluster's problems
 * (docs/operate/monitoring.md#alerts).
 */
import { isatty } from 'node:tty';
import type { AlertReceiver } from '../../../api/client/client.ts';
import { durationText } from '../../../lib/quantities.ts';
import type { Context } from '../../context.ts';
import { withFlagNames } from '../../arguments/field-names.ts';
import { duration } from '../../arguments/flags.ts';
import { readTextInput } from '../../files/input.ts';
import type { Column } from '../../terminal/output.ts';
import { askHidden } from '../../arguments/secret-input.ts';
import { printable } from '../../terminal/terminal.ts';
import type { UserCommand } from '../../user-command.ts';

const HELP = `
A receiver gets each problem of baton status that lasts, and a message when it ends. Its URL is stored encrypted.

Examples:
  baton alerts add team --format slack <webhook-url.txt
  baton alerts add watchdog https://monitor.example/ping/TOKEN --heartbeat 1m
  baton alerts test team
`;

const FIELDS = {
  name: 'NAME',
  url: 'URL',
  format: '--format',
  afterMs: '--after',
  heartbeatMs: '--heartbeat',
};

interface AddFlags {
  readonly format?: string;
  readonly after?: number;
  readonly heartbeat?: number;
}

const timingOf = ({ afterMs = 0, heartbeatMs }: AlertReceiver): string =>
  heartbeatMs === undefined ? `after ${durationText(afterMs)}` : `every ${durationText(heartbeatMs)}`;

const COLUMNS: readonly Column<AlertReceiver>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'URL', value: ({ origin }) => `${origin}/…` },
  { title: 'FORMAT', value: ({ format }) => format },
  { title: 'SENDS', value: timingOf },
  { title: 'OPEN', value: ({ open }) => open.length },
  { title: 'STATE', value: ({ state, failure }) => (failure === '' ? state : `${state}: ${failure}`) },
];

const ADD_HELP = `
The formats:
  slack         an incoming webhook of Slack; up to 4,000 characters
  discord       a webhook of Discord; up to 2,000 characters
  text          plain text of up to 4,096 bytes, as for ntfy
  alertmanager  Alertmanager's base URL, or its /api/v2/alerts
  json          for a program of your own

In the first three, an @ in a function’s error notifies nobody. deploy/monitoring/README.md describes the bodies of the other two.

Anyone who has a webhook’s URL can post to it, so commands show only its host. https://USER:PASSWORD@HOST/… uses basic authentication. A \
delivery needs a 2xx status, and redirects are not followed. A failed one is retried; after a repair, baton alerts test ends the wait for \
the next attempt.

A heartbeat is a GET request. It continues while the cluster has problems, and stops after about 20 s if the leader can no longer check for \
them. healthchecks.io responds to an unknown check with "OK (not found)", which counts as a failure.
`;

export function addAlertCommands(program: UserCommand): void {
  const alerts = program
    .command('alerts')
    .description('send the problems of the cluster to a chat or a webhook')
    .addHelpText('afterAll', HELP);
  alerts
    .command('add')
    .description('add a receiver, or change the one with this name; omitted flags keep their values')
    .argument('<name>', 'name of the receiver')
    .argument('[url]', 'its URL; if omitted or -, it is read from standard input')
    .option(
      '--format <format>',
      'json, slack, discord, text or alertmanager (default: slack or discord for their URLs, otherwise json)',
    )
    .option('--after <duration>', 'how long a problem must last (default: 1m)', duration('--after'))
    .option(
      '--heartbeat <interval>',
      'send no problems, but call the URL at this interval while there is a leader',
      duration('--heartbeat'),
    )
    .addHelpText('after', ADD_HELP)
    .runs(add);
  alerts
    .command('list')
    .alias('ls')
    .description('list the receivers and the open problems')
    .runs(async (context) => list(context, (await context.call('listReceivers', {})).rows));
  alerts
    .command('test')
    .description('send a test message from the leader')
    .argument('<name>', 'name of the receiver')
    .runs(async (context, name: string) => {
      const receiver = await withFlagNames(FIELDS, () => context.call('testReceiver', { name }));
      context.value(receiver, () => `${name} has accepted the test\n`);
    });
  alerts
    .command('remove')
    .aliases(['rm', 'delete'])
    .description('remove a receiver')
    .argument('<name>', 'name of the receiver')
    .runs(async (context, name: string) => {
      await withFlagNames(FIELDS, () =>
        context.withClient((client) => client.mutate('removeReceiver', { name })),
      );
      context.value({ name }, () => `${name} removed\n`);
    });
  alerts
    .command('resume')
    .description('after a restore: resume the receivers of the backup')
    .runs(async (context) =>
      list(context, (await context.withClient((client) => client.mutate('resumeAlerts', {}))).rows),
    );
}

async function add(
  context: Context,
  name: string,
  given: string | undefined,
  { format, after, heartbeat }: AddFlags,
): Promise<void> {
  const url = given === undefined || given === '-' ? await readUrl() : given;
  const request = { name, url, format, afterMs: after, heartbeatMs: heartbeat };
  const receiver = await withFlagNames(FIELDS, () =>
    context.withClient((client) => client.mutate('addReceiver', request)),
  );
  context.value(
    receiver,
    () => `${name} added: ${receiver.format} to ${receiver.origin}/…, ${timingOf(receiver)}\n`,
  );
  if (!context.isStructured) context.progress(`to try it: baton alerts test ${name}`);
}

async function readUrl(): Promise<string> {
  return isatty(0) ? Buffer.from(await askHidden('URL: ')).toString() : readTextInput('-');
}

function list(context: Context, rows: readonly AlertReceiver[]): void {
  context.rows(rows, COLUMNS, 'no receivers; add one with baton alerts add', { rows });
  if (context.isStructured) return;
  const open = new Map(rows.flatMap((row) => row.open).map((one) => [`${one.kind}/${one.subject}`, one]));
  for (const { severity, message, hint } of open.values())
    context.progress(printable(`${severity}: ${message} — ${hint}`));
}
