/**
 * `baton logs` prints the sandbox output that workers hold. Following continues across failovers: cursors
 * stay valid under a new leader.
 */
import type { ApiClient, GetLogsReply } from '../../../api/client/client.ts';
import { BatonError } from '../../../lib/errors.ts';
import { functionName } from '../../../lib/ids.ts';
import type { Context } from '../../context.ts';
import { callIdFlag, pointInTime, usage, wholeNumber } from '../../arguments/flags.ts';
import { follow, streamed, untilStopped } from '../../progress/follow.ts';
import { grepOf } from '../../logs/grep.ts';
import { keyOfGap, readNewest, readSince, type LogRequest, type LogRow } from '../../logs/log-reading.ts';
import { counted } from '../../terminal/quantities.ts';
import { printable } from '../../terminal/terminal.ts';
import type { UserCommand } from '../../user-command.ts';

/** Without --since and --tail. */
const DEFAULT_TAIL = 10_000;
const LISTED_GAPS = 10;
const CALL_TIMEOUT_MS = 10_000;

export interface LogFlags {
  readonly follow?: boolean;
  readonly sandbox?: string;
  readonly revision?: number;
  readonly tail?: number;
  readonly callId?: string;
  readonly since?: number;
  readonly until?: number;
  readonly grep?: string;
  readonly purge?: boolean;
}

const HELP = `
A time without a zone is read as UTC; for another zone, add its offset, as in 2030-01-31T08:00+01:00. --grep is quick if each match has a rare \
plain text; otherwise it downloads most lines of the period. After baton delete, --sandbox and --call-id still find a function’s lines.

--call-id also shows lines without an id if they contain it, or if the sandbox wrote them while the request failed or waited for a slow \
start. The lines of a background process have its name in the sandbox’s id, as in shop-jobs-1-4-17.

Unless a sandbox stops in order, its worker adds a line "baton: the sandbox …":
  ended: REASON           it exited, got a signal, ran out of memory, or its worker ended
  did not start: REASON   it exited or timed out, or its code, secrets or volumes were unavailable
  is stopped, because …   it hangs or fails, and is replaced
  was killed, because …   it ignored SIGTERM, or its background work took too long
  exited with status N …  it failed after SIGTERM; 137 is a kill, as for memory

A killed worker loses the lines of its last second, and a crashed machine those of up to 35 seconds. Missing lines are reported on standard \
error, unless the worker’s files were replaced or deleted. A worker that was lost over seven days ago is reported only if --since reaches \
back to that time.

--purge fails if a worker does not confirm. It does not wait for one that was removed, or lost over seven days ago.
`;

export function addLogsCommand(program: UserCommand): void {
  program
    .command('logs')
    .description('print the output of a function’s sandboxes')
    .argument('[name]', 'function name')
    .option('-f, --follow', 'print new lines as they are written')
    .option('--sandbox <id>', 'show only the output of this sandbox')
    .option('--revision <n>', 'show only the output of this revision', revisionFlag)
    .option(
      '--call-id <id>',
      'show only the lines of the request with this X-Call-Id, in all functions',
      callIdFlag,
    )
    .option(
      '--since <time>',
      'show only lines since this time, such as 10m or 2030-01-31T08:00:00Z',
      pointInTime('--since', program.terminal),
    )
    .option('--until <time>', 'show only lines up to this time', pointInTime('--until', program.terminal))
    .option('--grep <pattern>', 'show only lines that contain this text or match it as a regular expression')
    .option(
      '--tail <n>',
      `show only the last n lines; without --since, ${DEFAULT_TAIL} by default`,
      wholeNumber('--tail'),
    )
    .option('--purge', 'delete all lines of the function from the workers')
    .addHelpText('after', HELP)
    .runs((context, name: string | undefined, flags: LogFlags) => logs(context, name ?? '', flags));
}

function revisionFlag(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw usage(
    '--revision',
    `${JSON.stringify(text)} is not a revision`,
    'use a number from baton revisions NAME',
  );
}

export async function logs(context: Context, name: string, flags: LogFlags): Promise<void> {
  if (flags.purge === true) return purge(context, name, flags);
  check(name, flags);
  const { sandbox = '', callId, revision, since, until, tail } = flags;
  const { matches, ...texts } = grepOf(flags.grep ?? '');
  const request: LogRequest = {
    function: name === '' ? '' : functionName(name),
    sandbox,
    cursors: [],
    limit: 0,
    callId,
    revision,
    sinceMs: since ?? 0,
    // For the API, 0 is no bound.
    untilMs: until === undefined ? 0 : Math.max(1, until),
    ...texts,
  };
  const isShown = ({ text }: LogRow): boolean => matches(text);
  await context.withClient(async (client) => {
    const reading = {
      context,
      client,
      request,
      isShown,
      show: (rows: readonly LogRow[]) => show(context, rows),
    };
    const read = await (since !== undefined && tail === undefined
      ? readSince(reading)
      : readNewest(reading, tail ?? DEFAULT_TAIL));
    report(context, read.gaps);
    if (read.hasOlder && tail === undefined)
      context.progress(`these are the last ${DEFAULT_TAIL} lines: use --since or --tail for older ones`);
    if (flags.follow === true) return followLogs(context, client, read.next, isShown, read.gaps);
    if (read.count === 0 && callId !== undefined && tail !== 0)
      context.progress(
        'no lines of this request: it wrote none, or they were discarded; baton logs NAME has the crashes of its function',
      );
  });
}

function check(
  name: string,
  { sandbox = '', callId, revision, since, until, follow: isLive }: LogFlags,
): void {
  if (name === '' && sandbox === '' && callId === undefined)
    throw usage('NAME', 'missing', 'pass a function name, --sandbox ID or --call-id ID');
  if (revision !== undefined && name === '')
    throw usage('--revision', 'requires a function', 'write baton logs NAME --revision N');
  if (until !== undefined && isLive === true)
    throw usage('--until', 'cannot be combined with --follow', 'omit one of them');
  if (until !== undefined && until < (since ?? 0))
    throw usage(
      '--until',
      'is earlier than --since',
      'write the earlier time first, as in --since 2h --until 1h',
    );
}

async function purge(context: Context, name: string, { purge: _purge, ...others }: LogFlags): Promise<void> {
  const filters = ['follow', 'sandbox', 'revision', 'tail', 'callId', 'since', 'until', 'grep'] as const;
  if (name === '' || filters.some((flag) => others[flag] !== undefined))
    throw usage('--purge', 'deletes all lines of one function', 'write baton logs NAME --purge');
  const { gaps } = await context.call('purgeLogs', { name: functionName(name) });
  if (gaps.length > 0)
    throw new BatonError('unavailable', `lines of ${name} may remain: ${gaps.map(gapReason).join(', ')}`, {
      hint: 'repeat the command when these workers are up and upgraded',
    });
  context.value({ function: name }, () => `deleted the logs of ${name}\n`);
}

const gapReason = ({ worker }: GetLogsReply['gaps'][number]): string =>
  worker === '' ? 'not all workers have reported' : `worker ${worker} did not confirm`;

/** Scripts read the three columns of a pipe, so call ids appear only at a terminal and with `-o wide`. */
function show(context: Context, rows: readonly LogRow[]): void {
  const isWide = context.format === 'wide';
  const lineOf = ({ wallMs, sandbox, stream, callId, text }: LogRow): string => {
    const hasId = isWide || (context.terminal.screen !== undefined && callId !== undefined);
    const start = `${new Date(wallMs).toISOString()} ${sandbox || '-'}${hasId ? ` [${callId ?? '-'}]` : ''}`;
    return `${start} ${stream === 'baton' ? printable(text) : text}`;
  };
  for (const row of rows) context.terminal.out(streamed(context, row, lineOf));
}

function report(context: Context, gaps: GetLogsReply['gaps']): void {
  for (const { message } of gaps.slice(0, LISTED_GAPS)) context.progress(message);
  if (gaps.length > LISTED_GAPS)
    context.progress(`lines are missing in ${counted(gaps.length - LISTED_GAPS, 'more place')}`);
}

function followLogs(
  context: Context,
  client: ApiClient,
  from: LogRequest,
  isShown: (row: LogRow) => boolean,
  reported: GetLogsReply['gaps'],
): Promise<void> {
  let request = from;
  let known = new Set(reported.map(keyOfGap));
  return follow<GetLogsReply>(untilStopped(), {
    async *pages({ signal }, isRetry) {
      // A single call tries all replicas; the stream then uses the one that answered.
      if (isRetry) yield await client.call('getLogs', request, CALL_TIMEOUT_MS);
      yield* client.followLogs(request, signal);
    },
    show(page) {
      report(
        context,
        page.gaps.filter((gap) => !known.has(keyOfGap(gap))),
      );
      known = new Set(page.gaps.map(keyOfGap));
      show(context, page.rows.filter(isShown));
      request = { ...request, cursors: page.cursors };
    },
    onFailure: (isFirst) => isFirst && context.progress('cannot reach a leader; retrying'),
  });
}
