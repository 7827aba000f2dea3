/**
 * Selects the log lines that match a query, above all those of one call. Workers filter their lines with it
 * (log-search.ts). Some causes leave no line with a call id: a crash, the output of a module that loads, a
 * timeout. So the API (logs.ts) takes windows of time from the request's record, in which a sandbox's other
 * lines match too, and adds lines of its own.
 *
 * A call id identifies one request. A request's record has its stages, the successive parts of its time, of
 * which `function` is the time in a sandbox.
 */
import { belongsToCall, stemOf } from '../../lib/call-id.ts';
import type { LogFilter, LogRecord, LogWindow } from '../model/messages/query.ts';
import type { RequestRecord } from './record.ts';

/**
 * Windows are widened by this, because the clocks of hosts differ, and a worker reads output a little after
 * it was written.
 */
const SLACK_MS = 250;
/**
 * The window of a failure ends this much later, because the output of a crash may be read after its
 * connection was lost.
 */
const LAST_OUTPUT_MS = 1_000;
/** A cold start below this needs no explanation. */
const SLOW_START_MS = 500;
/**
 * A call id of at least this length also matches in the text of a line without a call id, because a program
 * may print its `X-Call-Id` itself. A shorter one would also occur by chance.
 */
const MIN_QUOTED_CHARS = 8;
/** Matches a terminal's colours, cursor movements and links. dashboard/src/lib/log-text.ts hides the same. */
// oxlint-disable-next-line no-control-regex
const ESCAPES = /\u001b(?:\[[0-?]*[ -/]*[@-~]|\][^\u0007\u001b]*(?:\u0007|\u001b\\)|\([0-~])/g;

/**
 * Returns the text in lower case. The Greek sigma has another form at the end of a word. Both forms are made
 * the same, because a search may end in the middle of a word.
 */
export const folded = (text: string): string => text.toLowerCase().replaceAll('ς', 'σ');

/**
 * Whether the search occurs in the line's text or call id.
 * @param search the text as {@link folded} returns it
 * @param minIdChars a shorter search matches only a whole call id
 */
export function matchesSearch(
  { text, callId = '' }: Pick<LogRecord, 'text' | 'callId'>,
  search: string,
  minIdChars: number = MIN_QUOTED_CHARS,
): boolean {
  if (search === '' || folded(text.replace(ESCAPES, '')).includes(search)) return true;
  return search.length < minIdChars ? callId.toLowerCase() === search : callId.toLowerCase().includes(search);
}

/** Whether a line of the sandbox `from` passes the filter. */
export function matchesFilter(
  from: string,
  line: Pick<LogRecord, 'wallMs' | 'text' | 'callId' | 'revision'>,
  { callId, windows, sinceMs, untilMs, revision, contains, containsAny, search = '' }: LogFilter,
): boolean {
  if (line.wallMs < sinceMs || (untilMs !== 0 && line.wallMs > untilMs)) return false;
  if ((revision !== 0 && line.revision !== revision) || !line.text.includes(contains)) return false;
  if (containsAny.length > 0 && !containsAny.some((text) => line.text.includes(text))) return false;
  // A short search matches parts of a call id here. For an API token with the role `view`, the API passes on
  // only a part of the user's search, which may be short.
  if (!matchesSearch(line, search, 0)) return false;
  if (callId === '') return true;
  if (line.callId !== undefined) return belongsToCall(line.callId, callId);
  return (
    (callId.length >= MIN_QUOTED_CHARS &&
      (quotes(line.text, callId) || quotes(line.text, stemOf(callId), /\./))) ||
    windows.some(
      ({ sandbox, fromMs, toMs }) => sandbox === from && fromMs <= line.wallMs && line.wallMs <= toMs,
    )
  );
}

export function overlapsFilter(
  { fromMs, toMs }: { readonly fromMs: number; readonly toMs: number },
  { sinceMs, untilMs }: LogFilter,
): boolean {
  return toMs >= sinceMs && (untilMs === 0 || fromMs <= untilMs);
}

/**
 * Whether the text has the id as a whole word, so that `order-123` is not part of `order-1234`.
 * @param next matches the character after the id
 */
function quotes(text: string, id: string, next = /^[^\w-]?$/): boolean {
  for (let at = text.indexOf(id); at !== -1; at = text.indexOf(id, at + 1))
    if (!/[\w-]/.test(text.charAt(at - 1)) && next.test(text.charAt(at + id.length))) return true;
  return false;
}

/** Returns the times in which a sandbox's lines without a call id may explain the request. */
export function windowsOf(record: RequestRecord): LogWindow[] {
  const windows: LogWindow[] = [];
  const startsSlowly = slowStartOf(record) !== undefined;
  let atMs = record.wallMs;
  for (const { sandbox, durationMs, failure } of record.stages) {
    const hasFailed = failure !== '' || record.failed;
    const endMs = record.failed && failure === '' ? record.wallMs + record.durationMs : atMs + durationMs;
    if (sandbox !== '' && (hasFailed || startsSlowly))
      windows.push({
        sandbox,
        fromMs: (startsSlowly ? record.wallMs : atMs) - SLACK_MS,
        toMs: hasFailed ? endMs + LAST_OUTPUT_MS : atMs + SLACK_MS,
      });
    atMs += durationMs;
  }
  return windows;
}

/** Returns the platform's own lines about a request, for a slow cold start and for a failure. */
export function platformLinesOf(record: RequestRecord): { wallMs: number; text: string }[] {
  const { wallMs, durationMs, method, path, status, grpcStatus, reason, message, failed } = record;
  const lines = [];
  const start = slowStartOf(record);
  if (start !== undefined) lines.push({ wallMs: wallMs + start.waitMs, text: start.text });
  const outcome =
    reason === ''
      ? `${grpcStatus === undefined ? status : `gRPC status ${grpcStatus}`} from the function`
      : `${status} ${reason}`;
  const text = `${method} ${path} failed after ${Math.round(durationMs)} ms: ${outcome}${message && `: ${message}`}`;
  if (failed) lines.push({ wallMs: wallMs + durationMs, text });
  return lines.map((line) => ({ wallMs: Math.ceil(line.wallMs), text: `baton: ${line.text}` }));
}

/** Describes the request's cold start, if it was slow. */
function slowStartOf({ cold, stages }: RequestRecord): { waitMs: number; text: string } | undefined {
  const sentAt = stages.findLastIndex(({ name }) => name === 'function');
  const waits = stages.slice(0, Math.max(0, sentAt)).filter(({ name }) => name !== 'function');
  const waitMs = waits.reduce((sum, { durationMs }) => sum + durationMs, 0);
  const [longest] = waits.toSorted((a, b) => b.durationMs - a.durationMs);
  if (!cold || longest === undefined || waitMs < SLOW_START_MS) return undefined;
  const text = `cold start: waited ${Math.round(waitMs)} ms for a sandbox, ${Math.round(longest.durationMs)} ms of it in the stage ${longest.name}`;
  return { waitMs, text };
}
