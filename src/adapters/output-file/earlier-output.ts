/** Up to release 0.3, a worker kept the output of all functions as lines of JSON in two files. */
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { LogRecord } from '../../core/model/messages/query.ts';
import { functionUid, sandboxId } from '../../lib/ids.ts';

const FILES = ['output.older.log', 'output.log'];

/** In the order of their cursors. */
export async function readEarlierOutput(folder: string): Promise<LogRecord[]> {
  const contents = await Promise.all(
    FILES.map((name) => readFile(join(folder, name), 'utf8').catch(() => '')),
  );
  return contents
    .flatMap((content) => content.split('\n'))
    .flatMap((line) => parseLine(line) ?? [])
    .sort((a, b) => a.cursor - b.cursor);
}

export async function removeEarlierOutput(folder: string): Promise<void> {
  for (const name of FILES) await rm(join(folder, name), { force: true });
}

/** Undefined for the rest of a line that a crash has cut off. */
function parseLine(line: string): LogRecord | undefined {
  try {
    const { cursor, sandbox, uid, wallMs, stream, text, callId } = JSON.parse(line) as Record<
      string,
      unknown
    >;
    if (typeof cursor !== 'number' || typeof wallMs !== 'number' || typeof text !== 'string')
      return undefined;
    return {
      cursor,
      sandbox: sandboxId(String(sandbox)),
      uid: functionUid(Number(uid)),
      wallMs,
      stream: stream === 'stderr' ? 'stderr' : 'stdout',
      text,
      callId: typeof callId === 'string' ? callId : undefined,
    };
  } catch {
    return undefined;
  }
}
