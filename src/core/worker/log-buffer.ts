/**
 * The output of sandboxes, bounded per sandbox and in the number of ended sandboxes that are kept. Lines are
 * numbered across the worker, so that one cursor follows any selection.
 */
import type { FunctionUid, SandboxId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { LogQuery, LogRecord, LogReply } from '../model/query.ts';
import { matchesFilter } from '../requests/call-logs.ts';

interface Stored {
  readonly cursor: number;
  readonly wallMs: number;
  readonly stream: 'stdout' | 'stderr';
  readonly text: string;
  readonly callId?: string | undefined;
}

interface SandboxLog {
  uid: FunctionUid;
  lines: Stored[];
  bytes: number;
  dropped: number;
  lastDropped: number;
  ended: boolean;
  /** Cursor of the last line that was taken to be saved. */
  saved: number;
}

/** Most characters in one reply: it fits a message in any encoding. */
const REPLY_CHARACTERS = 120_000;
const LINE_OVERHEAD = 100;

const sizeOf = ({ text, callId = '' }: Stored): number => text.length + callId.length + LINE_OVERHEAD;

export class LogBuffer {
  /** Ended sandboxes come in the order of their ends. */
  readonly #logs = new Map<SandboxId, SandboxLog>();
  #cursor: number;
  #ended = 0;

  /** @param cursor above every cursor of the worker's earlier incarnations, so that readers who follow the log continue with this one */
  constructor(cursor = 0) {
    this.#cursor = cursor;
  }

  /** Also when its function becomes known: a trial that was adopted. */
  belongsTo(sandbox: SandboxId, uid: FunctionUid): void {
    this.#log(sandbox).uid = uid;
  }

  add(sandbox: SandboxId, stream: 'stdout' | 'stderr', text: string, wallMs: number, callId?: string): void {
    const log = this.#log(sandbox);
    const line = { cursor: ++this.#cursor, wallMs, stream, text: text.slice(0, limits.logLineBytes), callId };
    log.lines.push(line);
    log.bytes += sizeOf(line);
    while (log.bytes > limits.logBytesPerSandbox && log.lines.length > 1) {
      const gone = log.lines.shift();
      if (gone === undefined) break;
      log.bytes -= sizeOf(gone);
      log.dropped++;
      log.lastDropped = gone.cursor;
    }
  }

  end(sandbox: SandboxId): void {
    const log = this.#logs.get(sandbox);
    if (log === undefined || log.ended) return;
    log.ended = true;
    this.#logs.delete(sandbox);
    this.#logs.set(sandbox, log);
    if (++this.#ended <= limits.exitedSandboxLogs) return;
    for (const [id, candidate] of this.#logs) {
      if (!candidate.ended) continue;
      this.#logs.delete(id);
      this.#ended--;
      return;
    }
  }

  /** Of an earlier incarnation, before anything is added: oldest first. */
  restore(lines: readonly LogRecord[]): void {
    const own = this.#cursor;
    for (const { sandbox, uid, stream, text, wallMs, cursor, callId } of lines) {
      this.belongsTo(sandbox, uid);
      this.#cursor = cursor - 1;
      this.add(sandbox, stream, text, wallMs, callId);
    }
    this.#cursor = own;
    const lastCursor = (id: SandboxId): number => this.#log(id).lines.at(-1)?.cursor ?? 0;
    const ids = [...this.#logs.keys()].sort((a, b) => lastCursor(a) - lastCursor(b));
    for (const id of ids) {
      this.#log(id).saved = lastCursor(id);
      this.end(id);
    }
  }

  /** New lines of functions, in order; a trial belongs to one once it is adopted. */
  takeUnsaved(): LogRecord[] {
    const unsaved: LogRecord[] = [];
    for (const [sandbox, log] of this.#logs) {
      const { uid, lines, saved } = log;
      const last = lines.at(-1)?.cursor ?? 0;
      if (uid === 0 || last <= saved) continue;
      for (const line of lines) if (line.cursor > saved) unsaved.push({ ...line, sandbox, uid });
      log.saved = last;
    }
    return unsaved.sort((a, b) => a.cursor - b.cursor);
  }

  query({ uid, sandbox, after, limit, filter }: LogQuery): LogReply {
    const found: LogRecord[] = [];
    let dropped = 0;
    let end = Math.max(after, 0);
    for (const [id, log] of this.#logs) {
      if ((sandbox !== '' && id !== sandbox) || (uid !== 0 && log.uid !== uid)) continue;
      const isCovered = (log.lines[0]?.wallMs ?? 0) < (filter?.sinceMs ?? 0);
      if (log.lastDropped > after && !isCovered) dropped += Math.min(log.dropped, log.lastDropped - after);
      end = Math.max(end, log.lines.at(-1)?.cursor ?? 0);
      for (const line of log.lines)
        if (line.cursor > after && (filter === undefined || matchesFilter(id, line, filter)))
          found.push({ sandbox: id, uid: log.uid, ...line });
    }
    found.sort((a, b) => a.cursor - b.cursor);
    const lines: LogRecord[] = [];
    let characters = 0;
    for (const line of found) {
      characters += sizeOf(line);
      if (lines.length >= limit || (lines.length > 0 && characters > REPLY_CHARACTERS)) break;
      lines.push(line);
    }
    const more = lines.length < found.length;
    // The cursor also passes the lines that the filter has rejected.
    return { lines, cursor: more ? (lines.at(-1)?.cursor ?? after) : end, dropped, more };
  }

  #log(sandbox: SandboxId): SandboxLog {
    let log = this.#logs.get(sandbox);
    if (log === undefined) {
      log = {
        uid: 0 as FunctionUid,
        lines: [],
        bytes: 0,
        dropped: 0,
        lastDropped: 0,
        ended: false,
        saved: 0,
      };
      this.#logs.set(sandbox, log);
    }
    return log;
  }
}
