/**
 * `baton backups enable|list|run|resume|disable`: scheduled backups to S3
 * (docs/operate/backup.md#scheduled-backups).
 */
import { backgroundClock } from '../../../os/clock.ts';
import { backupsAmong, folderOf, SCHEDULE_DEFAULTS, storedBackupView } from '../../../api/client/buckets.ts';
import type { ApiClient, RunBackupReply, StoredBackup } from '../../../api/client/client.ts';
import { backupText } from '../../../api/client/health.ts';
import { sizeText } from '../../../lib/quantities.ts';
import { within } from '../../../lib/waiting.ts';
import { counted } from '../../../lib/wording.ts';
import {
  addBucketFlags,
  BUCKET_FIELDS,
  bucketRequest,
  refuseBucketFlags,
  withBucket,
  type BucketFlags,
} from '../../backups/bucket.ts';
import type { Context } from '../../context.ts';
import { withFlagNames } from '../../arguments/field-names.ts';
import { wholeNumber } from '../../arguments/flags.ts';
import { onInterrupt } from '../../terminal/interrupt.ts';
import { ageText, type Column } from '../../terminal/output.ts';
import { printable } from '../../terminal/terminal.ts';
import type { UserCommand } from '../../user-command.ts';
import { tellOmittedVolumes } from '../../summary/volumes.ts';

const HELP = `
The key for the bucket comes from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. The cluster stores it encrypted.

Examples:
  baton backups enable s3://backups/shop --endpoint https://s3.example.com --keep 30
  baton backups list
  baton restore s3://backups/shop --endpoint https://s3.example.com --check
`;

const PROGRESS_MS = 3_000;
const FIELDS = { ...BUCKET_FIELDS, schedule: '--schedule', timeZone: '--time-zone', keep: '--keep' };

interface EnableFlags extends BucketFlags {
  readonly schedule?: string;
  readonly timeZone?: string;
  readonly keep?: number;
}

const COLUMNS: readonly Column<StoredBackup>[] = [
  { title: 'BACKUP', value: ({ url }) => url },
  { title: 'AGE', value: ({ createdMs }) => ageText(Date.now() - createdMs) },
  { title: 'SIZE', value: ({ bytes }) => sizeText(bytes) },
];

const ENABLE_HELP = `
The access key needs s3:ListBucket, s3:GetObject, s3:PutObject, s3:DeleteObject, s3:ListBucketMultipartUploads and s3:AbortMultipartUpload. \
Profiles and instance roles are not used. Every replica must reach the endpoint, and a proxy must allow CONNECT, also for an http: URL.

Each backup is complete, has up to 78 GiB, and is named PREFIX/CLUSTER-TIME-ID.backup. The bucket needs room for one more than --keep. If the \
cluster was down at the scheduled time, it makes one backup when it is back.

The settings are stored only if the first backup succeeds. To change the endpoint or the region later, pass the flags, because their \
variables no longer apply. Another endpoint also needs its access key.

"disable" forgets the settings. If the bucket then has more of the cluster’s backups than the default keeps, the next "enable" requires \
--keep.
`;

export function addScheduledBackupCommands(program: UserCommand): void {
  const backups = program
    .command('backups')
    .description('schedule backups to an S3 bucket')
    .addHelpText('afterAll', HELP);
  addBucketFlags(backups.command('enable'))
    .description(
      'make a backup now, and then on a schedule; run it again to change some settings or the key, and the others stay',
    )
    .argument('[location]', 's3://BUCKET/PREFIX; required the first time')
    .option('--schedule <cron>', `when to make a backup (default: '${SCHEDULE_DEFAULTS.cron}')`)
    .option('--time-zone <name>', 'time zone of the schedule, such as Europe/Berlin (default: UTC)')
    .option(
      '--keep <n>',
      `how many backups to keep (default: ${SCHEDULE_DEFAULTS.keep})`,
      wholeNumber('--keep', 'use a number of backups'),
    )
    .addHelpText('after', ENABLE_HELP)
    .runs(enable);
  addBucketFlags(backups.command('list'))
    .alias('ls')
    .description('show the schedule, and list the backups in its bucket')
    .argument('[location]', 'list s3://BUCKET/PREFIX instead, without a cluster')
    .runs(list);
  backups
    .command('run')
    .description('make a backup to the bucket now')
    .runs((context) => backUp(context, (client) => client.mutate('runBackup', {})));
  backups
    .command('resume')
    .description('after a restore: make a backup now, and resume the schedule')
    .runs((context) => backUp(context, (client) => client.mutate('resumeBackups', {})));
  backups
    .command('disable')
    .description(
      'remove the schedule and its key, and cancel a running backup; the backups in the bucket stay',
    )
    .runs(async (context) => {
      const state = await context.withClient((client) => client.mutate('disableBackups', {}));
      context.value({ state }, () => 'backups are not scheduled; those in the bucket stay\n');
    });
}

async function enable(
  context: Context,
  location: string | undefined,
  { schedule, timeZone, keep, ...flags }: EnableFlags,
): Promise<void> {
  const request = {
    schedule,
    timeZone,
    keep,
    endpointIsDefault: flags.endpoint === undefined,
    regionIsDefault: flags.region === undefined,
    ...bucketRequest(location ?? '', flags),
  };
  if (request.sessionToken !== '')
    context.progress(
      'warning: AWS_SESSION_TOKEN is set, so backups fail once it expires; use a permanent key',
    );
  await withFlagNames(FIELDS, () => backUp(context, (client) => client.mutate('enableBackups', request)));
}

async function backUp(
  context: Context,
  start: (client: ApiClient) => Promise<RunBackupReply>,
): Promise<void> {
  const stopListening = onInterrupt((signal) => {
    context.progress('the leader continues the backup; baton backups disable cancels it');
    stopListening();
    process.kill(process.pid, signal);
  });
  const reply = await context
    .withClient((client) => withProgress(context, client, start(client)))
    .finally(stopListening);
  const { backup, state, warnings, secretsKeys, keep, deleted } = reply;
  const retention =
    deleted === undefined ? '' : `keeping ${keep}: ${counted(deleted, 'older backup')} deleted\n`;
  const made = backup === undefined ? 'backup' : `${backup.url} (${sizeText(backup.bytes)})`;
  context.value(
    reply,
    () => `${made} written and verified\n${retention}last backup: ${backupText(state, Date.now())}\n`,
  );
  for (const warning of warnings) context.progress(printable(`warning: ${warning}`));
  await tellOmittedVolumes(context);
  context.progress(
    `the key for secrets (${secretsKeys.join(', ')}) is in no backup, and a restore needs it: keep a copy of secrets.key elsewhere, outside the cluster and the bucket (docs/operate/backup.md#the-key-for-secrets)`,
  );
}

async function withProgress(
  context: Context,
  client: ApiClient,
  work: Promise<RunBackupReply>,
): Promise<RunBackupReply> {
  for (;;) {
    const reply = await within(backgroundClock, PROGRESS_MS, work);
    if (reply !== undefined) return reply;
    const status = await client
      .page('getStatus', { brief: true, pageSize: 1 }, PROGRESS_MS)
      .catch(() => undefined);
    context.progress(
      status?.backups === undefined
        ? 'waiting for the leader'
        : status.backups.progress || 'waiting for the store',
    );
  }
}

async function list(context: Context, location: string | undefined, flags: BucketFlags): Promise<void> {
  if (location !== undefined) {
    const rows = await withBucket(location, flags, async (bucket, place) =>
      backupsAmong(await bucket.list(folderOf(place)), place).map((one) => storedBackupView(one, place, '')),
    );
    return context.rows(rows, COLUMNS, `no backups at ${location}`, { rows });
  }
  refuseBucketFlags(flags);
  const reply = await context.call('listBackups', {});
  const isScheduled = reply.location !== '';
  if (isScheduled && !context.isStructured)
    context.progress(
      `${reply.location} at ${reply.endpoint}, keeping ${reply.keep}; last backup: ${backupText(reply.state, Date.now())}`,
    );
  const columns = [
    ...COLUMNS,
    { title: 'CLUSTER', value: ({ own }: StoredBackup) => (own ? 'this' : 'another') },
  ];
  context.rows(
    reply.rows,
    columns,
    isScheduled ? 'no backups' : 'backups are not scheduled; run baton backups enable',
    reply,
  );
}
