/** Writes the files and directories of an archive in batches, several at a time and with few system calls. */
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import type { ReadEntry } from 'tar';

/** Files that are open at a time. */
const PARALLEL = 16;
/** Without the set-user-ID, set-group-ID and sticky bits. */
const PERMISSIONS = 0o777;

// A FileHandle of node:fs/promises costs more than the system calls for a small file.
const open = promisify(fs.open);
const writeAll = promisify<number, Buffer>(fs.writeFile);
const setTimes = promisify(fs.futimes);
const close = promisify(fs.close);
const mkdir = promisify(fs.mkdir);
const unlink = promisify(fs.unlink);

type Task = () => Promise<void>;

export class FileWriter {
  readonly #directories = new Map<string, Promise<unknown>>();
  readonly #descriptors = new Set<number>();
  /** By path. An archive may hold a path twice, and the later file replaces the earlier one. */
  #batch = new Map<string, Task[]>();

  /** @param root exists, and contains all paths */
  constructor(root: string) {
    this.#directories.set(root, Promise.resolve());
  }

  addDirectory(path: string, mode: number | undefined): void {
    this.#add(path, async () => void (await this.#directory(path, mode)));
  }

  /** Its content may span several batches. */
  addFile(path: string, entry: ReadEntry): void {
    const { mode = 0o666, mtime } = entry;
    let descriptor = -1;
    this.#add(path, async () => {
      await this.#directory(dirname(path));
      this.#descriptors.add((descriptor = await create(path, mode & PERMISSIONS)));
    });
    entry.on('end', () =>
      this.#add(path, async () => {
        if (mtime !== undefined) await setTimes(descriptor, new Date(), mtime);
        this.#descriptors.delete(descriptor);
        await close(descriptor);
      }),
    );
    entry.on('data', (chunk: Buffer) => this.#add(path, () => writeAll(descriptor, chunk)));
  }

  /** Writes all that was added. Also after an error, it ends only when no call is running. */
  async flush(): Promise<void> {
    const waiting = this.#batch.values();
    this.#batch = new Map();
    const errors: unknown[] = [];
    const work = async (): Promise<void> => {
      for (const tasks of waiting) for (const task of tasks) if (errors.length === 0) await task();
    };
    await Promise.all(
      Array.from({ length: PARALLEL }, () => work().catch((error: unknown) => errors.push(error))),
    );
    if (errors.length > 0) throw errors[0];
  }

  /** Closes the files that an error has left open. */
  async close(): Promise<void> {
    await Promise.allSettled([...this.#descriptors].map((descriptor) => close(descriptor)));
  }

  #add(path: string, task: Task): void {
    const tasks = this.#batch.get(path);
    if (tasks === undefined) this.#batch.set(path, [task]);
    else tasks.push(task);
  }

  #directory(path: string, mode = 0o777): Promise<unknown> {
    const made =
      this.#directories.get(path) ??
      this.#directory(dirname(path)).then(() => mkdir(path, (mode & PERMISSIONS) | 0o700));
    this.#directories.set(path, made);
    return made;
  }
}

async function create(path: string, mode: number): Promise<number> {
  try {
    return await open(path, 'wx', mode);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    await unlink(path);
    return open(path, 'wx', mode);
  }
}
