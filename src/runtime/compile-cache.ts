/**
 * Loads a function with Node's compile cache (https://nodejs.org/api/module.html#module-compile-cache). The
 * worker passes the cache between the sandboxes of a revision as one file
 * (../sandbox/process/javascript/compile-caches.ts): a line with the names and sizes of Node's files, then
 * their bytes. Node checks each against its checksum and its module's source, and compiles the module if
 * either differs.
 */
import { existsSync, readdirSync, readFileSync, rmSync, statSync, unlinkSync, writeFileSync } from 'node:fs';
import Module from 'node:module';
import { basename, join } from 'node:path';
import { Buffer } from './node-globals.ts';
import type { CompileCacheFiles } from './protocol.ts';

/** Node has all three since 22.10. */
interface CompileCacheApi {
  enableCompileCache(directory: string): unknown;
  getCompileCacheDir(): string | undefined;
  flushCompileCache?(): void;
}

type Index = readonly (readonly [name: string, bytes: number])[];

/** A file takes whole pages. */
const PAGE_BYTES = 4_096;

const node = Module as unknown as CompileCacheApi;
let isEnabled = false;

/** If the worker has passed no cache, this leaves one for it. Nothing else remains after the load. */
export async function withCompileCache<T>(
  files: CompileCacheFiles | undefined,
  load: () => Promise<T>,
): Promise<T> {
  const directory = files && attempt(() => enable(files.directory));
  if (files === undefined || directory === undefined) return load();
  isEnabled = true;
  const isPassed = existsSync(files.packed);
  if (isPassed) attempt(() => unpack(files.packed, directory));
  const loaded = await load();
  // It also frees Node's copy in memory.
  node.flushCompileCache?.();
  const packed = isPassed ? undefined : attempt(() => pack(directory, files.maxBytes));
  attempt(() => {
    rmSync(files.directory, { recursive: true });
    if (packed !== undefined) writeFileSync(files.packed, packed);
  });
  return loaded;
}

/**
 * Node cannot disable its cache, and keeps a copy of each later module's code until the next flush. The
 * directory is gone by then, so a flush only frees that memory.
 */
export function freeCompiledCode(): void {
  if (isEnabled) node.flushCompileCache?.();
}

/**
 * A failure only costs time: the file may be damaged, its disk full, or the function may have dropped its
 * privileges.
 */
function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}

/**
 * @returns the directory of Node's files. Undefined: this Node has no cache, or the function's variables
 *   choose another or none
 */
function enable(parent: string): string | undefined {
  if (node.flushCompileCache === undefined || node.getCompileCacheDir() !== undefined) return undefined;
  node.enableCompileCache(parent);
  return node.getCompileCacheDir();
}

function unpack(file: string, directory: string): void {
  const packed = readFileSync(file);
  unlinkSync(file);
  let offset = packed.indexOf('\n') + 1;
  for (const [name, bytes] of JSON.parse(packed.toString('latin1', 0, offset)) as Index) {
    writeFileSync(join(directory, basename(name)), packed.subarray(offset, offset + bytes));
    offset += bytes;
  }
}

/** @returns undefined: it is empty or too large */
function pack(directory: string, maxBytes: number): Buffer | undefined {
  const index: Index = readdirSync(directory).map((name) => [name, statSync(join(directory, name)).size]);
  const space = index.reduce((sum, [, bytes]) => sum + bytes + PAGE_BYTES, 0);
  if (space === 0 || space > maxBytes) return undefined;
  const contents = index.map(([name]) => readFileSync(join(directory, name)));
  return Buffer.concat([Buffer.from(`${JSON.stringify(index)}\n`), ...contents]);
}
