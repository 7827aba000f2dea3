/** `baton logs` prints the sandbox output that workers still hold. Following continues across failovers: cursors stay valid under a new leader. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import type { ApiClient, GetLogsReply } from '../../api/client/client.ts';
import { functionName } from '../../lib/ids.ts';
import { Context } from '../context.ts';
import { usage, wholeNumber } from '../flags.ts';
import type { Terminal } from '../terminal.ts';
import { mayPass, streamed } from './events.ts';

/** Limits on reading: a function may write faster than pages are read, and a worker that hangs delays each page by a second. */
const MAX_PAGES = 256;
const PAGING_MS = 10_000;
const RETRY_MS = 1_000;
const CALL_TIMEOUT_MS = 10_000;

export interface LogFlags {
  readonly follow?: boolean;
  readonly sandbox?: string;
  readonly tail?: number;
}

type LogRow = GetLogsReply['rows'][number];
type LogRequest = Parameters<ApiClient['followLogs']>[0];

export function addLogsCommand(program: Command, terminal: Terminal): void {
  program
    .command('logs')
    .description('print the output of a function’s sandboxes')
    .argument('[name]', 'function name')
    .option('-f, --follow', 'print new lines as they are written')
    .option('--sandbox <id>', 'show only the output of this sandbox')
    .option('--tail <n>', 'show only the last n lines', wholeNumber('--tail'))
    .action(async (name: string | undefined, flags: LogFlags, command: Command) =>
      logs(new Context(terminal, command), name ?? '', flags),
    );
}

export async function logs(context: Context, name: string, flags: LogFlags): Promise<void> {
  const { sandbox = '' } = flags;
  if (name === '' && sandbox === '') throw usage('NAME', 'missing', 'pass a function name, or --sandbox ID');
  const request = { function: name === '' ? '' : functionName(name), sandbox, cursors: [], limit: 0 };
  await context.withClient(async (client) => {
    const { rows, dropped, cursors, more } = await held(client, request);
    show(context, rows.slice(Math.max(0, rows.length - (flags.tail ?? rows.length))));
    if (dropped > 0) context.progress(`${dropped} older lines were discarded`);
    if (flags.follow === true) return follow(context, client, { ...request, cursors });
    if (more)
      context.progress('output truncated: use --follow for newer lines, or --sandbox for one sandbox');
  });
}

function show(context: Context, rows: readonly LogRow[]): void {
  for (const row of rows) context.terminal.out(streamed(context, row, lineOf));
}

function lineOf({ wallMs, sandbox, text }: LogRow): string {
  return `${new Date(wallMs).toISOString()} ${sandbox} ${text}`;
}

/** Reads all pages, up to the limits. */
async function held(client: ApiClient, request: LogRequest): Promise<GetLogsReply> {
  const deadline = performance.now() + PAGING_MS;
  let page = await client.call('getLogs', request);
  // Lines dropped after the first page do not count as missing: the command had not started reading them.
  const { dropped } = page;
  const rows = [...page.rows];
  for (let n = 1; page.more && n < MAX_PAGES && performance.now() < deadline; n++) {
    page = await client.call('getLogs', { ...request, cursors: page.cursors });
    for (const row of page.rows) rows.push(row);
  }
  // Workers have different numbers of pages, so the rows are not in order.
  rows.sort((a, b) => a.wallMs - b.wallMs);
  return { ...page, rows, dropped };
}

async function follow(context: Context, client: ApiClient, from: LogRequest): Promise<void> {
  const stopping = new AbortController();
  const { signal } = stopping;
  for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => stopping.abort());
  let request = from;
  let waits = false;
  const take = (page: GetLogsReply): void => {
    if (page.dropped > 0)
      context.progress('some lines are missing: a worker retains only the most recent ones');
    show(context, page.rows);
    request = { ...request, cursors: page.cursors };
    waits = false;
  };
  while (!signal.aborted) {
    try {
      // A single call tries all replicas; the stream then uses the one that answered.
      if (waits) take(await client.call('getLogs', request, CALL_TIMEOUT_MS));
      for await (const page of client.followLogs(request, signal)) take(page);
      return;
    } catch (error) {
      if (!mayPass(error)) throw error;
      if (!waits) context.progress('cannot reach a leader; retrying');
      waits = true;
      await delay(RETRY_MS, undefined, { signal }).catch(() => undefined);
    }
  }
}
