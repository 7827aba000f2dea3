/**
 * Output of sandboxes as lines of JSON in two files: a full one takes the place of the older one. Nothing waits for the disk: a crash of the
 * machine may cost the last lines.
 */
import { join } from 'node:path';
import type { LogRecord } from '../../core/model/query.ts';
import { functionUid, sandboxId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { Files, OpenFile } from '../../ports/files.ts';
import type { OutputFile } from '../../ports/output-file.ts';
import { nodeFiles } from '../system/node-files.ts';

export function outputFile(
  folder: string,
  files: Files = nodeFiles,
  maxBytes: number = limits.logFileBytes,
): OutputFile {
  const [current, older] = [join(folder, 'output.log'), join(folder, 'output.older.log')];
  let file: OpenFile | undefined;
  let bytes = files.read(current)?.length ?? 0;
  return {
    load: () => Promise.resolve([older, current].flatMap((path) => parse(files.read(path)))),
    async append(lines) {
      // A crash may have cut off the line before.
      const text = Buffer.from(lines.map((line) => `\n${JSON.stringify(line)}`).join(''));
      if (bytes > 0 && bytes + text.length > maxBytes) {
        await file?.close();
        file = undefined;
        await files.rename(current, older);
        bytes = 0;
      }
      file ??= await files.open(current, 'append');
      bytes += text.length;
      await file.write(text);
    },
  };
}

function parse(content: Buffer | undefined): LogRecord[] {
  const lines = content?.toString('utf8').split('\n') ?? [];
  return lines.flatMap((line) => parseLine(line) ?? []);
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
