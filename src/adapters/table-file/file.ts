/**
 * The table file as a file: a temporary one beside it, then a rename. It is a cache, so only content that
 * changes rarely is synced.
 *
 *   "as of <boot> <milliseconds since that boot>[ <CRC-32 of the content>]\n", content
 *
 * A file of an older version begins with its content.
 */
import { mkdir, readFile, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { BatonError } from '../../lib/errors.ts';
import { writeAtomicallyAsync } from '../../os/atomic-file.ts';
import type { Uptime } from '../../ports/system.ts';
import type { StoredTables, TableFile } from '../../ports/table-file.ts';
import { systemUptime } from '../system/uptime.ts';

const AS_OF = 'as of ';

export class FileTable implements TableFile {
  readonly #path: string;
  readonly #uptime: Uptime;
  #isSynced = false;

  /** For content that changes rarely, and has no checksum of its own: the file gets one. */
  static synced(path: string): FileTable {
    const file = new FileTable(path);
    file.#isSynced = true;
    return file;
  }

  constructor(path: string, uptime: Uptime = systemUptime) {
    this.#path = path;
    this.#uptime = uptime;
  }

  async load(): Promise<StoredTables | undefined> {
    try {
      const bytes = await readFile(this.#path);
      if (bytes.toString('latin1', 0, AS_OF.length) !== AS_OF) return { bytes, ageMs: undefined };
      const end = bytes.indexOf('\n');
      const [boot = '', atMs, checksum] = bytes.toString('latin1', AS_OF.length, end).split(' ');
      const content = bytes.subarray(end + 1);
      if (checksum !== undefined && checksum !== `${crc32(content)}`)
        throw new BatonError('damaged', 'it fails its checksum');
      return { bytes: content, ageMs: this.#since(boot, Number(atMs)) };
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
      throw new BatonError('io', `cannot read the table file ${this.#path}`, { cause });
    }
  }

  async save(pieces: Iterable<Uint8Array>, ageMs: number): Promise<void> {
    const { boot = 'unknown' } = this.#uptime;
    const asOf = `${AS_OF}${boot} ${Math.floor(this.#uptime.now() - ageMs)}`;
    try {
      await mkdir(dirname(this.#path), { recursive: true });
      const content = this.#isSynced
        ? await withChecksum(asOf, pieces)
        : after(Buffer.from(`${asOf}\n`), pieces);
      await writeAtomicallyAsync(this.#path, content, this.#isSynced);
    } catch (cause) {
      throw new BatonError('io', `cannot write the table file ${this.#path}`, { cause });
    }
  }

  async remove(): Promise<void> {
    await rm(this.#path, { force: true }).catch((cause: unknown) => {
      throw new BatonError('io', `cannot remove the table file ${this.#path}`, { cause });
    });
  }

  /**
   * Undefined if it was saved under another boot, or at a time in the future: some containers count uptime
   * from their own start.
   */
  #since(boot: string, atMs: number): number | undefined {
    const ageMs = this.#uptime.now() - atMs;
    return boot === this.#uptime.boot && ageMs >= 0 ? ageMs : undefined;
  }
}

/** Requests are served between two pieces. */
async function withChecksum(asOf: string, pieces: Iterable<Uint8Array>): Promise<Iterable<Uint8Array>> {
  const content: Uint8Array[] = [];
  let checksum = 0;
  for (const piece of pieces) {
    if (piece.length === 0) continue;
    content.push(piece);
    checksum = crc32(piece, checksum);
    await turn();
  }
  return after(Buffer.from(`${asOf} ${checksum}\n`), content);
}

function* after(first: Uint8Array, rest: Iterable<Uint8Array>): Generator<Uint8Array, void> {
  yield first;
  yield* rest;
}
