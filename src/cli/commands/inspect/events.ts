/**
 * `baton events` prints the leader's events. Following continues across failovers: cursors stay valid under a
 * new leader.
 */
import {
  EVENT_KINDS,
  eventKindOf,
  type ApiClient,
  type Event,
  type ListEventsReply,
} from '../../../api/client/client.ts';
import { functionName } from '../../../lib/ids.ts';
import type { Context } from '../../context.ts';
import { usage, wholeNumber } from '../../arguments/flags.ts';
import { follow, NO_LEADER, polled, streamed, untilStopped } from '../../progress/follow.ts';
import type { Column } from '../../terminal/output.ts';
import type { UserCommand } from '../../user-command.ts';

const FOLLOW_EVERY_MS = 250;
const CALL_TIMEOUT_MS = 10_000;
/** How many earlier events --follow prints first. */
const FOLLOWED_LINES = 10;
const KIND_WIDTH = Math.max(...EVENT_KINDS.map(({ length }) => length));

interface EventFlags {
  readonly follow?: boolean;
  readonly lines?: number;
  readonly kind?: readonly string[];
  readonly function?: string;
}

export function addEventsCommand(program: UserCommand): void {
  program
    .command('events')
    .description('list cluster events, oldest first')
    .option('-f, --follow', 'print new events as they happen')
    .option(
      '-n, --lines <n>',
      'show only the last n events (default: all retained events; 10 with --follow)',
      wholeNumber('-n'),
    )
    .option('--kind <kind[,kind]>', 'filter by kind (docs/reference/events.md); repeatable', kinds)
    .option('--function <name>', 'filter by function')
    .addHelpText(
      'after',
      `\nKinds: ${EVENT_KINDS.join(', ')}\n\nExamples:\n  baton events -f --kind scaled,no-capacity\n  baton events --function hello -n 20\n`,
    )
    .runs(async (context, flags: EventFlags) => {
      if (flags.follow === true) return context.withClient((client) => followEvents(context, client, flags));
      const { rows } = await context.withClient((client) => ask(client, flags, BEGINNING, flags.lines));
      context.rows(rows, columns, 'no matching events');
    });
}

function kinds(text: string, before: readonly string[] = []): readonly string[] {
  const given = text.split(',').map((part) => {
    const word = part.trim();
    const kind = eventKindOf(word);
    if (kind !== undefined) return kind;
    throw usage('--kind', `${JSON.stringify(word)} is not an event kind`, `use ${EVENT_KINDS.join(', ')}`);
  });
  return [...before, ...given];
}

const columns: readonly Column<Event>[] = [
  { title: 'TIME', value: ({ wallMs }) => new Date(wallMs).toISOString() },
  { title: 'TERM', value: ({ term }) => term, wide: true },
  { title: 'KIND', value: ({ kind }) => kind },
  { title: 'FUNCTION', value: (row) => row.function || '-', wide: true },
  { title: 'SUBJECT', value: ({ subject }) => subject },
  { title: 'MESSAGE', value: ({ message }) => firstLine(message) },
];

/** The JSON output has the complete message. */
const firstLine = (message: string): string => message.split('\n', 1)[0] ?? '';

type Cursor = Pick<ListEventsReply, 'term' | 'seq'>;

const BEGINNING: Cursor = { term: 0, seq: 0 };

function ask(
  client: ApiClient,
  flags: EventFlags,
  after: Cursor,
  limit: number | undefined,
): Promise<ListEventsReply> {
  const name = flags.function === undefined ? '' : functionName(flags.function, '--function');
  const request = { after: after.seq, afterTerm: after.term, kinds: [...(flags.kind ?? [])], function: name };
  return client.call('listEvents', { ...request, limit }, CALL_TIMEOUT_MS);
}

async function followEvents(context: Context, client: ApiClient, flags: EventFlags): Promise<void> {
  const stopping = untilStopped();
  let cursor = BEGINNING;
  const show = (page: ListEventsReply): void => {
    if (page.missed && cursor !== BEGINNING)
      context.progress('some events are missing: the leader retains only the most recent ones');
    for (const row of page.rows) context.terminal.out(streamed(context, row, lineOf));
    cursor = { term: page.term, seq: page.seq };
  };
  const first = await Promise.race([
    stopping.stopped,
    ask(client, flags, cursor, flags.lines ?? FOLLOWED_LINES),
  ]);
  if (first !== undefined) show(first);
  await follow(stopping, {
    pages: polled(FOLLOW_EVERY_MS, () => ask(client, flags, cursor, undefined)),
    show,
    onFailure: (isFirst) => isFirst && context.progress(NO_LEADER),
  });
}

function lineOf({ wallMs, kind, subject, message }: Event): string {
  return `${new Date(wallMs).toISOString()}  ${kind.padEnd(KIND_WIDTH)}  ${subject}  ${firstLine(message)}`;
}
