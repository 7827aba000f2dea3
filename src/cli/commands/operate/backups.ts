/**
 * `baton backups enable|list|run|resume|disable`: scheduled backups to S3
 * (docs/operate/backup.md#scheduled-backups).
 */
import { backgroundClock } from '../../../os/clock.ts';
import { backupsAmong, folderOf, SCHEDULE_DEFAULTS, storedBackupView } from '../../../api/client/buckets.ts';
import type {
  ApiClient,
  ListBackupsReply,
  RunBackupReply,
  StoredBackup,
} from '../../../api/client/client.ts';
import { backupText } from '../../../api/client/health.ts';
import { demandVolumeBackups } from '../../../api/client/newer-keys.ts';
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
import { variable } from '../../connection/target.ts';
import { collect, wholeNumber } from '../../arguments/flags.ts';
import { onInterrupt } from '../../terminal/interrupt.ts';
import { ageText, renderTable, type Column } from '../../terminal/output.ts';
import { printable } from '../../terminal/terminal.ts';
import type { UserCommand } from '../../user-command.ts';
import { backupNotes, tellUncoveredVolumes, volumesOf } from '../../summary/volumes.ts';

const HELP = `
The key for the bucket comes from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Volumes need a second key, from \
BATON_VOLUMES_ACCESS_KEY_ID and BATON_VOLUMES_SECRET_ACCESS_KEY. The cluster stores both encrypted.

Examples:
  baton backups enable s3://backups/shop --endpoint https://s3.example.com --keep 30
  baton backups enable --volumes s3://volumes/shop --omit cache
  baton backups list
  baton restore s3://backups/shop --endpoint https://s3.example.com --check
`;

const PROGRESS_MS = 3_000;
const FIELDS = {
  ...BUCKET_FIELDS,
  schedule: '--schedule',
  timeZone: '--time-zone',
  keep: '--keep',
  volumes: '--volumes',
  omit: '--omit',
  'volumesKey.accessKeyId': 'BATON_VOLUMES_ACCESS_KEY_ID',
  'volumesKey.secretAccessKey': 'BATON_VOLUMES_SECRET_ACCESS_KEY',
};

interface EnableFlags extends BucketFlags {
  readonly schedule?: string;
  readonly timeZone?: string;
  readonly keep?: number;
  readonly volumes?: string;
  readonly omit?: readonly string[];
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

Volumes share the endpoint, the schedule and --keep. Workers get their key, which needs the same rights in its own bucket or prefix, and is \
refused if it can list, read or write the cluster’s backups. A new volume gets its first backup at the next scheduled time. --omit replaces \
the earlier list, and --omit '' empties it. The command waits for the volumes, and fails if one does; the settings then stay stored.

"disable" forgets the settings. If "enable" begins at a place that has more backups of the cluster or of a volume than it would keep, it \
requires --keep.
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
    .option('--volumes <location>', 's3://BUCKET/PREFIX for the backups of all volumes, or none')
    .option('--omit <volumes>', 'volumes that get no backup, such as cache,models', collect)
    .addHelpText('after', ENABLE_HELP)
    .runs(enable);
  addBucketFlags(backups.command('list'))
    .alias('ls')
    .description('show the schedule, and list the backups of the cluster and of each volume')
    .argument('[location]', 'list s3://BUCKET/PREFIX instead, without a cluster')
    .runs(list);
  backups
    .command('run')
    .description('back up the cluster and its volumes now, and wait for them')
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
  { schedule, timeZone, keep, volumes, omit, ...flags }: EnableFlags,
): Promise<void> {
  const accessKeyId = variable('BATON_VOLUMES_ACCESS_KEY_ID') ?? '';
  const secretAccessKey = variable('BATON_VOLUMES_SECRET_ACCESS_KEY') ?? '';
  const names = omit?.flatMap((text) => text.split(',')).filter((name) => name !== '');
  const request = {
    schedule,
    timeZone,
    keep,
    volumes,
    omit: names && { names },
    volumesKey: accessKeyId + secretAccessKey === '' ? undefined : { accessKeyId, secretAccessKey },
    endpointIsDefault: flags.endpoint === undefined,
    regionIsDefault: flags.region === undefined,
    ...bucketRequest(location ?? '', flags),
  };
  if (request.sessionToken !== '')
    context.progress(
      'warning: AWS_SESSION_TOKEN is set, so backups fail once it expires; use a permanent key',
    );
  if ((volumes ?? names) !== undefined) {
    demandVolumeBackups(await context.call('getStatus', { brief: true, quick: true }));
    const offered = await context.withClient(volumesOf);
    for (const name of names ?? [])
      if (!offered.some((one) => one.name === name))
        context.progress(printable(`warning: --omit: no worker offers a volume ${name}`));
  }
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
  const { backup, state, warnings, secretsKeys, keep, deleted, volumes } = reply;
  const saved = volumes
    .map(({ name, backup: one }) => `volume ${name} (${sizeText(one?.bytes ?? 0)}) written\n`)
    .join('');
  const retention =
    deleted === undefined ? '' : `keeping ${keep}: ${counted(deleted, 'older backup')} deleted\n`;
  const made = backup === undefined ? 'backup' : `${backup.url} (${sizeText(backup.bytes)})`;
  context.value(
    reply,
    () => `${made} written and verified\n${retention}${saved}last backup: ${backupText(state, Date.now())}\n`,
  );
  for (const warning of warnings) context.progress(printable(`warning: ${warning}`));
  const locked = volumes.filter(({ backup: one }) => one?.reason === '');
  for (const note of backupNotes(locked)) context.progress(printable(note));
  await tellUncoveredVolumes(context, state);
  context.progress(
    `the key for secrets (${secretsKeys.join(', ')}) is in no backup, and a restore needs it${state?.volumes === 'on' ? ', also for the volumes' : ''}: keep a copy of secrets.key elsewhere, outside the cluster and the bucket (docs/operate/backup.md#the-key-for-secrets)`,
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
    const running = status?.volumes.flatMap(({ name, backup }) =>
      backup?.progress === undefined ? [] : `volume ${name}: ${backup.progress}`,
    );
    context.progress(
      status?.backups === undefined
        ? 'waiting for the leader'
        : status.backups.progress ||
            [...new Set(running)].join('; ') ||
            'waiting for the store or the workers',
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
  if (!context.isStructured) listVolumes(context, reply);
  if (reply.volumesWarning !== undefined) context.progress(printable(`warning: ${reply.volumesWarning}`));
}

function listVolumes(context: Context, { volumes, volumesLocation, omit }: ListBackupsReply): void {
  if (volumesLocation === undefined) return;
  context.progress(
    `volumes are in ${volumesLocation}${omit.length === 0 ? '' : `, except ${omit.join(', ')}`}`,
  );
  const rows = volumes.flatMap(({ name, id, backups }) =>
    backups.map((backup) => ({ name, data: id, ...backup })),
  );
  const columns: Column<(typeof rows)[number]>[] = [
    { title: 'VOLUME', value: ({ name }) => name },
    { title: 'BACKUP', value: ({ id }) => id.slice(0, 8) },
    { title: 'AGE', value: ({ createdMs }) => ageText(Date.now() - createdMs) },
    { title: 'STATE', value: ({ incomplete }) => (incomplete === true ? 'incomplete' : 'complete') },
    { title: 'VOLUME ID', value: ({ data }) => data },
  ];
  if (rows.length > 0) context.terminal.out(`\n${renderTable(rows, columns, false)}`);
}
