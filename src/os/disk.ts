/** Measures a directory's file system, and tests it by writing to it. */
import { randomUUID } from 'node:crypto';
import { constants, statfsSync, type StatsFs } from 'node:fs';
import { lstat, open, readdir, statfs, unlink, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';

/** O_TMPFILE of open(2): the file has no name, so nobody sees it and no crash leaves it behind. */
const UNNAMED = 0o20_000_000 | constants.O_DIRECTORY | constants.O_WRONLY;
const BLOCK: Uint8Array = new Uint8Array(4_096);
const FULL: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT']);

export interface DiskState {
  readonly freeBytes: number;
  readonly totalBytes: number;
  /** Absent: the file system has no fixed number, like btrfs. */
  readonly inodes?: { readonly free: number; readonly total: number };
  /** `full`, or the code of the error. Undefined: it can be written. */
  readonly failure: string | undefined;
}

/** For one call at a time. It never rejects, and gives undefined until the directory has been created. */
export type DiskTest = () => Promise<DiskState | undefined>;

export function diskSpace(directory: string): Omit<DiskState, 'failure'> {
  return spaceOf(statfsSync(directory));
}

function spaceOf({ bavail, blocks, bsize, ffree, files }: StatsFs): Omit<DiskState, 'failure'> {
  return {
    freeBytes: bavail * bsize,
    totalBytes: blocks * bsize,
    ...(files > 0 && { inodes: { free: ffree, total: files } }),
  };
}

/**
 * One file at a time, which leaves the thread pool to other work. Files that vanish meanwhile count as empty.
 */
export async function directoryBytes(directory: string): Promise<number> {
  let bytes = 0;
  for (const entry of await readdir(directory, { withFileTypes: true }).catch(() => [])) {
    const path = join(directory, entry.name);
    bytes += entry.isDirectory()
      ? await directoryBytes(path)
      : ((await lstat(path).catch(() => undefined))?.size ?? 0);
  }
  return bytes;
}

/** NFS and macOS have no unnamed files. */
async function openUnnamed(directory: string): Promise<FileHandle> {
  try {
    if (process.platform === 'linux') return await open(directory, UNNAMED, 0o600);
  } catch {
    // A fault of the disk shows again below.
  }
  const path = join(directory, `.probe-${randomUUID()}`);
  const file = await open(path, 'wx', 0o600);
  await unlink(path).catch(() => undefined);
  return file;
}

/**
 * A test allocates a block, which fails on a full disk. It also overwrites and syncs another, which needs no
 * commit of a journal.
 */
export class DiskTester {
  readonly #directory: string;
  #openFile: FileHandle | undefined;
  #room: Omit<DiskState, 'failure'> | undefined;

  constructor(directory: string) {
    this.#directory = directory;
  }

  readonly test: DiskTest = async () => {
    // Side by side once the directory is known to exist, because each step costs a busy process a turn.
    const steps =
      this.#room === undefined
        ? [this.#allocate().then(() => this.#sync())]
        : [this.#allocate(), this.#sync()];
    const failed = (await Promise.allSettled(steps)).find((result) => result.status === 'rejected');
    if (failed !== undefined) await this.close();
    const code = failed && ((failed.reason as NodeJS.ErrnoException).code ?? 'EIO');
    return this.#room && { failure: FULL.has(code ?? '') ? 'full' : code, ...this.#room };
  };

  async close(): Promise<void> {
    await this.#openFile?.close().catch(() => undefined);
    this.#openFile = undefined;
  }

  async #allocate(): Promise<void> {
    this.#room = spaceOf(await statfs(this.#directory));
    const file = await openUnnamed(this.#directory);
    await file.write(BLOCK).finally(() => file.close());
  }

  async #sync(): Promise<void> {
    const file = (this.#openFile ??= await openUnnamed(this.#directory));
    await file.write(BLOCK, 0, BLOCK.length, 0);
    await file.datasync();
  }
}
