/** `baton calls`: lists and manages asynchronous calls (docs/functions/jobs.md#asynchronous-calls). */
import type { AsyncCall } from '../../../api/client/client.ts';
import { BatonError } from '../../../lib/errors.ts';
import { functionName, isLabel } from '../../../lib/ids.ts';
import type { Context } from '../../context.ts';
import { wholeNumber } from '../../arguments/flags.ts';
import { ageText, type Column } from '../../terminal/output.ts';
import { nowAndThen } from '../../progress/progress.ts';
import { counted } from '../../terminal/quantities.ts';
import { backlogText } from '../../summary/backlog.ts';
import { printable } from '../../terminal/terminal.ts';
import type { UserCommand } from '../../user-command.ts';
import { addRoomCommands, cancelAll } from './calls-room.ts';

const HELP = `
A retry gives a dead letter all its attempts again, under the same id, and their numbers continue.
A paused function's calls keep aging toward maxAge. Only a token that may deploy sees a call's
request.

A canceled call keeps its status, while a purged one is gone, and frees its Idempotency-Key.
baton delete cancels a function's calls, and deletes its results and dead letters. A call to
onSuccess or onFailure counts toward the backlog of the function that caused it, but you cancel it
under the name of the function that receives it.

Examples:
  baton invoke invoice -d @order.json --async
  baton calls invoice --failed
  baton calls retry --failed invoice
  baton calls cancel --all invoice
  baton calls purge --failed invoice
`;

interface ListFlags {
  readonly failed?: boolean;
  readonly limit?: number;
}

function dueText({ state, dueAt }: AsyncCall): string | undefined {
  const leftMs = Date.parse(dueAt) - Date.now();
  return state !== 'waiting' ? undefined : leftMs > 0 ? `in ${ageText(leftMs)}` : 'now';
}

const columns: readonly Column<AsyncCall>[] = [
  { title: 'ID', value: ({ id }) => id },
  { title: 'FUNCTION', value: (call) => call.function },
  { title: 'STATE', value: ({ state }) => state },
  { title: 'ATTEMPTS', value: ({ attempts }) => attempts },
  { title: 'AGE', value: ({ createdAt }) => ageText(Date.now() - Date.parse(createdAt)) },
  { title: 'DUE', value: dueText },
  {
    title: 'ERROR',
    value: ({ error, truncated }) =>
      printable(error) || (truncated ? 'its result was too large to keep' : undefined),
  },
];

export function addCallsCommands(program: UserCommand): void {
  const calls = program
    .command('calls')
    .description('list, cancel, retry, pause and purge asynchronous calls')
    .addHelpText('afterAll', HELP);
  calls
    .command('list', { isDefault: true })
    .description('list the oldest open calls, then the latest that ended (the default command)')
    .argument('[name]', 'only the calls of this function')
    .option('--failed', 'only dead letters')
    .option('--limit <n>', 'number of calls (default: 50)', wholeNumber('--limit'))
    .runs(list);
  calls
    .command('show')
    .description('show the state, the request and the result of a call')
    .argument('<id>', 'call ID')
    .runs(async (context, id: string) => {
      const call = await context.call('getCall', { id });
      context.value(call, () => callText(call));
    });
  calls
    .command('cancel')
    .description('cancel a waiting or running call, or all of a function')
    .argument('<id>', 'call ID; with --all, a function name')
    .option('--all', 'cancel all waiting and running calls of the function')
    .runs(async (context, id: string, { all }: { readonly all?: boolean }) => {
      if (all === true) return cancelAll(context, functionName(id));
      if (isLabel(id) && !/-[0-9a-f]{8,}$/.test(id))
        throw new BatonError('invalid-argument', `${JSON.stringify(id)} is not the id of a call`, {
          hint: `list the ids with baton calls, or cancel all calls of a function: baton calls cancel --all ${id}`,
        });
      context.value(await context.call('cancelCall', { id }), () => `cancelled ${id}\n`);
    });
  calls
    .command('retry')
    .description('queue a dead letter again, or all of a function')
    .argument('<id>', 'call ID; with --failed, a function name')
    .option('--failed', 'retry all dead letters of the function')
    .runs(async (context, id: string, { failed }: ListFlags) => {
      if (failed === true) return retryFailed(context, functionName(id));
      context.value(await context.call('retryCall', { id }), () => `queued ${id} again\n`);
    });
  for (const paused of [true, false]) addPauseCommand(calls, paused);
  addRoomCommands(calls);
}

function addPauseCommand(calls: UserCommand, paused: boolean): void {
  calls
    .command(paused ? 'pause' : 'resume')
    .description(
      paused
        ? "start no more of a function's calls; new ones are still accepted"
        : "start a function's calls again",
    )
    .argument('<name>', 'function name')
    .runs(async (context, name: string) => {
      const backlog = await context.call('pauseCalls', { name: functionName(name), paused });
      const text = backlogText({ ...backlog, paused: false });
      context.value(backlog, () => `${paused ? 'paused' : 'resumed'} the calls of ${name}: ${text}\n`);
    });
}

async function list(
  context: Context,
  name: string | undefined,
  { failed = false, limit = 50 }: ListFlags,
): Promise<void> {
  const request = { function: name === undefined ? '' : functionName(name), failed, limit, before: 0 };
  const { rows, before, backlog } = await context.call('listCalls', request);
  context.rows(
    rows,
    columns,
    failed ? 'no dead letters' : 'no asynchronous calls; make one: baton invoke NAME --async',
  );
  if (backlog !== undefined && !failed) context.progress(`${name}: ${backlogText(backlog)}`);
  if (before > 0 || rows.length === limit)
    context.progress(`listed the first ${counted(rows.length, 'call')}; raise --limit for more`);
}

async function retryFailed(context: Context, name: string): Promise<void> {
  const progress = nowAndThen(context);
  let retried = 0;
  await context.withClient(async (client) => {
    let until = 0;
    do {
      const batch = await client.call('retryFailedCalls', { name, until }).catch((error: unknown) => {
        if (retried > 0)
          context.progress(`queued ${counted(retried, 'dead letter')} of ${name} again, and then failed`);
        throw error;
      });
      retried += batch.retried;
      until = batch.until;
      progress(`${name}: ${retried} queued again`);
    } while (until > 0);
  });
  context.value(
    { function: name, retried },
    () => `queued ${counted(retried, 'dead letter')} of ${name} again\n`,
  );
}

function callText(call: AsyncCall): string {
  const { result, requestContent: sent } = call;
  const fields = {
    id: call.id,
    function: call.function,
    request: call.request,
    state: call.state,
    attempts: call.attempts,
    created: call.createdAt,
    due: call.dueAt,
    ended: call.endedAt,
    status: call.status || undefined,
    error: call.error || undefined,
    result: call.resultError
      ? `error: ${call.resultError}`
      : result?.encoding === 'base64'
        ? 'in base64'
        : undefined,
  };
  const lines = Object.entries(fields).flatMap(([label, value]) =>
    value === undefined ? [] : [`${`${label}:`.padEnd(10)}${value}`],
  );
  const bodyLines = ({ body = '' } = {}): string[] =>
    body === '' ? [] : ['', ...body.trimEnd().split(/\r?\n/)];
  if (sent !== undefined) {
    const headers = Object.entries(sent.headers).map(([name, value]) => `${name}: ${value}`);
    const title = sent.encoding === 'base64' ? 'request, with its body in base64:' : 'request:';
    lines.push('', title, ...[...headers, ...bodyLines(sent)].map((line) => line && `  ${line}`));
  }
  if (call.output !== undefined && call.output.lines.length > 0)
    lines.push('', 'output of the last attempt:', ...call.output.lines.map((line) => `  ${line}`));
  else if (call.output === undefined && call.state === 'failed' && call.attempts > 0)
    lines.push('', `its output was not kept; try baton logs --call-id ${call.id}`);
  lines.push(...bodyLines(result));
  return `${lines.map(printable).join('\n')}\n`;
}
