/** `baton requests` prints the data planes' records of recent requests. */
import type { ApiClient, ListRequestsReply, ListRequestsRequest } from '../../../api/client/client.ts';
import { functionName } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';
import type { Context } from '../../context.ts';
import { callIdFlag, milliseconds, pointInTime, wholeNumber } from '../../arguments/flags.ts';
import { follow, NO_LEADER, polled, streamed, untilStopped } from '../../progress/follow.ts';
import { renderTable } from '../../terminal/output.ts';
import { REQUEST_COLUMNS, requestDetails, requestLine } from '../../summary/request.ts';
import type { UserCommand } from '../../user-command.ts';

const FOLLOW_EVERY_MS = 250;
const LISTED = 50;
const FOLLOWED = 10;

interface RequestFlags {
  readonly failed?: boolean;
  readonly slower?: number;
  readonly callId?: string;
  readonly since?: number;
  readonly lines?: number;
  readonly follow?: boolean;
}

const HELP = `
A request counts as failed if it gets a status from 500 up or a gRPC status of a server's failure,
if its response breaks off, if baton refuses it, or if its caller leaves (499). A function's own
4xx does not. A request is slow from the data plane's slowRequestMs up, or if it was sent twice.

Each data plane keeps its latest records in memory, until it restarts. Errors, refusals, slow
requests, cold starts and the sample are five separate classes, so a flood of one displaces no
other. If --since reaches back further than the records, the command warns.

A record has the method and the path, and never a header, a query or a body. It appears when the
response has ended, or at a WebSocket's handshake. The id of an asynchronous call finds its
submission and all its attempts.

With --call-id, these stages add up to the duration:
  admission   routing, access rules, and buffering the body
  queue       the wait for a free sandbox, for another request's start, or before a retry
  placement   the leader chooses a worker
  command     the messages between the leader and that worker
  start       the worker fetches the code, starts the process and loads the function
  resume      instead of start: the worker thaws a paused sandbox
  travel      the messages between the data plane and the leader
  dispatch    from the arrival of the sandbox's address until the request is sent
  forward     the way to the data plane that enforces a concurrency limit, and back
  function    one attempt, until the response headers
  response    from the headers until the last byte

Examples:
  baton requests hello --failed
  baton requests --slower 1s -f
  baton requests --call-id 5c1e0a7d92b34f6688a1c0de
`;

export function addRequestsCommand(program: UserCommand): void {
  program
    .command('requests')
    .summary('list recent requests, with all failed, slow and cold ones')
    .description('list recent requests: all failed, slow and cold ones, and a sample of the others')
    .argument('[name]', 'function name')
    .option('--failed', 'show only failed requests')
    .option(
      '--slower <duration>',
      'show only requests that took at least this long',
      milliseconds('--slower'),
    )
    .option('--call-id <id>', 'show the stages of the requests with this X-Call-Id', callIdFlag)
    .option(
      '--since <time>',
      'show only requests since this time, such as 10m or 2030-01-31T08:00:00Z',
      pointInTime('--since', program.terminal),
    )
    .option(
      '-n, --lines <n>',
      `show the last n requests, up to ${limits.requestPageRows} (default: ${LISTED}; ${FOLLOWED} with --follow)`,
      wholeNumber('-n'),
    )
    .option('-f, --follow', 'print new requests as they end')
    .addHelpText('after', HELP)
    .runs(async (context, name: string | undefined, flags: RequestFlags) => {
      const request = {
        function: name === undefined ? '' : functionName(name),
        callId: flags.callId ?? '',
        failed: flags.failed === true,
        slowerMs: flags.slower ?? 0,
        sinceMs: flags.since ?? 0,
        cursors: [],
        limit: Math.min(flags.lines ?? (flags.follow === true ? FOLLOWED : LISTED), limits.requestPageRows),
      };
      await context.withClient(async (client) => {
        const page = await client.call('listRequests', request);
        // The records of a deleted function remain, so only an empty list may be a misspelled name.
        if (page.rows.length === 0 && name !== undefined) await client.call('getFunction', { name });
        warnOfBeginning(context, request, page);
        if (flags.follow === true) return followRequests(context, client, request, page);
        list(context, request, page);
        warnOfUnanswered(context, page.unanswered);
      });
    });
}

function list(
  context: Context,
  { callId }: ListRequestsRequest,
  { rows, truncated }: ListRequestsReply,
): void {
  context.value(rows, () => {
    if (rows.length === 0) return '';
    return callId === ''
      ? renderTable(rows, REQUEST_COLUMNS, context.format === 'wide')
      : rows.map(requestDetails).join('\n');
  });
  if (truncated) context.progress('earlier requests match too: use -n or a filter');
  else if (rows.length === 0)
    context.progress(
      'no matching requests: data planes keep recent ones in memory, and only a sample of the fast and successful',
    );
}

function warnOfBeginning(
  { progress }: Context,
  { function: name, sinceMs }: ListRequestsRequest,
  { completeSinceMs = 0 }: ListRequestsReply,
): void {
  if (sinceMs === 0 || completeSinceMs <= sinceMs) return;
  const [begin, since] = [completeSinceMs, sinceMs].map((ms) => new Date(ms).toISOString());
  progress(
    `warning: complete records begin at ${begin}, because a data plane started then or has discarded earlier ones; for earlier crashes, run baton logs ${name || 'NAME'} --since ${since}`,
  );
}

function warnOfUnanswered({ progress }: Context, dataPlanes: readonly string[]): void {
  for (const id of dataPlanes)
    progress(`warning: data plane ${id} did not answer, so its requests are missing; run baton status`);
}

function followRequests(
  context: Context,
  client: ApiClient,
  request: ListRequestsRequest,
  first: ListRequestsReply,
): Promise<void> {
  const stopping = untilStopped();
  let last: ListRequestsReply | undefined;
  const show = (page: ListRequestsReply): void => {
    if (page.truncated && last !== undefined) context.progress('some requests are skipped: use a filter');
    for (const row of page.rows) context.terminal.out(streamed(context, row, requestLine));
    const known = last?.unanswered ?? [];
    warnOfUnanswered(
      context,
      page.unanswered.filter((id) => !known.includes(id)),
    );
    last = page;
  };
  show(first);
  return follow(stopping, {
    pages: polled(FOLLOW_EVERY_MS, () =>
      client.call('listRequests', {
        ...request,
        cursors: last?.cursors ?? [],
        limit: limits.requestPageRows,
      }),
    ),
    show,
    onFailure: (isFirst) => isFirst && context.progress(NO_LEADER),
  });
}
