/**
 * A segment is a file of one function's output, named after its first cursor. Each line has seven fields,
 * separated by tabs: cursor, time, sandbox, `r` and the revision, stream, call id, and the text as it was
 * written. A crash may leave an incomplete last line.
 *
 * A closed segment has a second file, its index (word-index.ts). The name of that file describes the segment,
 * so that a worker's start reads neither.
 */
import type { LogRecord } from '../../core/model/messages/query.ts';
import type { LineRange, LineRun } from '../../core/worker/log-search.ts';
import type { FunctionUid, SandboxId } from '../../lib/ids.ts';

const NEWLINE = 10;
const LINE = /^(\d+)\t([\d.]+)\t([a-z0-9-]+)\tr(\d*)\t(stdout|stderr)\t([^\t]*)\t/;
const CURSOR = /^(\d+)\t/;
const CURSOR_DIGITS = 16;
const INDEX_NAME = /^(\d+)-(\d+)-(\d+)-(\d+)-(\d+)-(\d+)\.index$/;

export interface Segment extends LineRange {
  readonly lines: number;
  /** Of its complete lines. */
  readonly bytes: number;
  readonly hasIndex: boolean;
}

export const logNameOf = ({ first }: Pick<Segment, 'first'>): string => `${first}.log`;

export const indexNameOf = ({ first, last, fromMs, toMs, lines, bytes }: Segment): string =>
  `${[first, last, fromMs, toMs, lines, bytes].join('-')}.index`;

/** Undefined: it is not the name of an index. */
export function segmentOfIndex(name: string): Segment | undefined {
  const [first, last = 0, fromMs = 0, toMs = 0, lines = 0, bytes = 0] =
    INDEX_NAME.exec(name)?.slice(1).map(Number) ?? [];
  return first === undefined ? undefined : { first, last, fromMs, toMs, lines, bytes, hasIndex: true };
}

export function emptySegment(first: number): Segment {
  return { first, last: first, fromMs: Infinity, toMs: 0, lines: 0, bytes: 0, hasIndex: false };
}

export function extended(segment: Segment, added: readonly LogRecord[], bytes: number): Segment {
  let { fromMs, toMs } = segment;
  for (const { wallMs } of added) {
    fromMs = Math.min(fromMs, Math.floor(wallMs));
    toMs = Math.max(toMs, Math.ceil(wallMs));
  }
  const last = added.at(-1)?.cursor ?? segment.last;
  return {
    ...segment,
    last,
    fromMs,
    toMs,
    lines: segment.lines + added.length,
    bytes: segment.bytes + bytes,
  };
}

export const revisionWord = (revision: number | undefined): string => `r${revision ?? ''}`;

export function encodeLines(lines: readonly LogRecord[]): Buffer {
  let content = '';
  for (const { cursor, wallMs, sandbox, revision, stream, callId = '', text } of lines)
    content += `${cursor}\t${wallMs}\t${sandbox}\t${revisionWord(revision)}\t${stream}\t${callId}\t${text.includes('\n') ? text.replaceAll('\n', ' ') : text}\n`;
  return Buffer.from(content);
}

export const completeLinesOf = (content: Buffer): Buffer =>
  content.subarray(0, content.lastIndexOf(NEWLINE) + 1);

/**
 * The lines that contain one of the texts.
 * @param content complete lines
 * @param texts the empty text is in every line
 */
export function runOf(uid: FunctionUid, content: Buffer, texts: readonly string[]): LineRun {
  const found = texts.flatMap((text) => lineStarts(content, text));
  const starts = texts.length === 1 ? found : [...new Set(found)].sort((a, b) => a - b);
  return {
    length: starts.length,
    cursorAt(index) {
      // A damaged line has the cursor of the one before it, so that the cursors stay sorted.
      for (let at = index; at >= 0; at--) {
        const start = starts[at] ?? 0;
        const cursor = CURSOR.exec(content.toString('latin1', start, start + CURSOR_DIGITS + 1))?.[1];
        if (cursor !== undefined) return Number(cursor);
      }
      return 0;
    },
    lineAt(index) {
      const start = starts[index] ?? 0;
      return parseLine(uid, content.toString('utf8', start, content.indexOf(NEWLINE, start)));
    },
  };
}

function lineStarts(content: Buffer, text: string): number[] {
  const needle = Buffer.from(text);
  const starts: number[] = [];
  for (let from = 0; from < content.length;) {
    const at = text === '' ? from : content.indexOf(needle, from);
    if (at === -1) break;
    starts.push(at === from ? from : content.lastIndexOf(NEWLINE, at - 1) + 1);
    from = content.indexOf(NEWLINE, at) + 1;
  }
  return starts;
}

function parseLine(uid: FunctionUid, line: string): LogRecord | undefined {
  const fields = LINE.exec(line);
  if (fields === null) return undefined;
  const [head, cursor, wallMs, sandbox, revision, stream, callId] = fields;
  return {
    cursor: Number(cursor),
    sandbox: sandbox as SandboxId,
    uid,
    revision: revision === '' ? undefined : Number(revision),
    wallMs: Number(wallMs),
    stream: stream === 'stderr' ? 'stderr' : 'stdout',
    text: line.slice(head.length),
    callId: callId === '' ? undefined : callId,
  };
}
