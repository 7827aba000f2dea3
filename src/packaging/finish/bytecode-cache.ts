/** Compiles Python modules into the build cache, on all cores. An unchanged module is neither read nor compiled again. */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { BatonError } from '../../lib/errors.ts';
import { fileAt, type Entry, type FileContent } from '../artifact/archive.ts';
import { trimCache } from '../builds/cache-space.ts';
import { cacheDirectory, CacheEntry, digestOf } from '../builds/cache.ts';
import { isReadable } from '../files/file-choice.ts';
import { scriptSource } from '../python/scripts.ts';

/** File systems round times by up to 2 s, so a younger file may change again without a new time. */
const SETTLED_MS = 2_000;
const MODULES_PER_PROCESS = 50;

export type Module = Entry & { readonly kind: 'file' };

export interface Compiler {
  /** Such as `3.12`. */
  readonly version: string;
  /** The first that has this version is used. */
  readonly programs: readonly string[];
}

interface Row {
  /** Changes with each write to the module. Empty: the module must be read again. */
  readonly stamp: string;
  /** The name of its bytecode's file: a hash of the module's path and text. */
  readonly name: string;
}

type Job = readonly [source: string, path: string, target: string];

/**
 * @param variant tells apart the functions of one origin
 * @returns the bytecode by the path of its module, without the modules that do not compile
 * @throws BatonError `unavailable` if no program has the version; `io`
 */
export async function compileModules(
  modules: readonly Module[],
  compiler: Compiler,
  origin: string,
  variant: unknown,
): Promise<ReadonlyMap<string, FileContent>> {
  const script = scriptSource('compile_modules.py');
  const entry = new CacheEntry('bytecode', digestOf([origin, script, compiler.version, variant]));
  const directory = join(entry.path, 'bytecode');
  const index = join(entry.path, 'index.json');
  return entry.exclusively(async () => {
    // The files are not synced. An entry without an installation is emptied after a reboot.
    if (entry.state.boot === undefined) {
      entry.state = {};
      trimCache(cacheDirectory());
    }
    mkdirSync(directory, { recursive: true });
    const earlier = readIndex(index);
    const unused = new Set(readdirSync(directory));
    const jobs: Job[] = [];
    const rows = new Map<string, Row>();
    for (const module of modules) {
      const row = rowOf(module, earlier.get(module.path));
      if (row === undefined) continue;
      const isCompiled = unused.delete(row.name);
      if (!isCompiled) jobs.push([module.source, module.path, join(directory, row.name)]);
      rows.set(module.path, isCompiled ? row : { stamp: row.stamp, name: row.name });
    }
    if (jobs.length > 0) await compile(jobs, compiler, script);
    for (const name of unused) rmSync(join(directory, name), { force: true });
    const files = new Map<string, FileContent>();
    for (const [path, row] of rows) {
      const source = join(directory, row.name);
      const stat = statSync(source);
      if (stat.size > 0) files.set(path, fileAt(source, stat));
    }
    writeFileSync(index, JSON.stringify([...rows]));
    return files;
  });
}

function readIndex(file: string): ReadonlyMap<string, Row> {
  try {
    return new Map(JSON.parse(readFileSync(file, 'utf8')) as [string, Row][]);
  } catch {
    return new Map();
  }
}

/** @returns undefined for an unreadable file, which the archiver reports */
function rowOf({ source, path }: Module, earlier: Row | undefined): Row | undefined {
  const { ino, size, mtimeMs, ctimeMs } = statSync(source);
  const stamp = `${ino} ${size} ${mtimeMs} ${ctimeMs}`;
  if (earlier?.stamp === stamp) return earlier;
  if (!isReadable(source)) return undefined;
  return {
    stamp: Date.now() - ctimeMs > SETTLED_MS ? stamp : '',
    name: createHash('sha256').update(`${path}\0`).update(readFileSync(source)).digest('hex'),
  };
}

async function compile(jobs: readonly Job[], { version, programs }: Compiler, script: string): Promise<void> {
  const length = Math.min(availableParallelism(), Math.ceil(jobs.length / MODULES_PER_PROCESS));
  const shares = Array.from({ length }, (_, share) => jobs.filter((_job, i) => i % length === share));
  for (const program of programs) {
    const results = await Promise.all(shares.map((share) => succeeds(program, [script, version], share)));
    if (results.every(Boolean)) return;
  }
  throw new BatonError('unavailable', `Python ${version} could not compile it on this machine`, {
    hint: `put python${version} on the PATH, and leave space in the build cache`,
  });
}

/** The order of a set's constants follows their hashes, so the seed is fixed. */
function succeeds(program: string, args: readonly string[], jobs: readonly Job[]): Promise<boolean> {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('PYTHON'));
  const env = { ...Object.fromEntries(inherited), PYTHONHASHSEED: '0' };
  const child = spawn(program, ['-BS', '-Wignore', '-c', ...args], {
    cwd: '/',
    env,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  child.stdin.on('error', () => undefined).end(JSON.stringify(jobs));
  return new Promise((resolve) => {
    child.once('error', () => resolve(false)).once('exit', (code) => resolve(code === 0));
  });
}
