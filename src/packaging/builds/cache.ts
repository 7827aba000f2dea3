/** The build cache: one directory for each project and platform, outside the project. */
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, realpathSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { basename, join } from 'node:path';
import { BatonError } from '../../lib/errors.ts';
import { withLock } from '../../os/lock.ts';
import { entriesOf } from '../files/own-files.ts';
import { statOf } from '../files/source.ts';

const UNUSED_MS = 14 * 86_400_000;
const LOCK_PATIENCE_MS = 1_800_000;
const ENTRY = /^.*-[\da-f]{16}$/;

export interface BuildState {
  /** The digest of the last complete installation's steps and inputs. */
  readonly installed?: string;
  /** Paths that this installation added beside the sources. */
  readonly added?: readonly string[];
  /** The digest of the last complete build's steps and sources. */
  readonly built?: string;
  /** Under `baton dev`: the sources that were copied. */
  readonly copied?: readonly string[];
}

export function digestOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex');
}

export class CacheEntry {
  readonly path: string;

  /** Also removes the entries that were not used for two weeks. @throws BatonError `io` */
  constructor(directory: string, variant: string) {
    const { BATON_BUILD_CACHE: given, XDG_CACHE_HOME: caches } = process.env;
    const cache = given || join(caches || join(homedir(), '.cache'), 'baton/builds');
    const name = `${basename(directory).replaceAll(/[^\w-]/g, '_')}-${digestOf([directory, variant]).slice(0, 16)}`;
    try {
      mkdirSync(cache, { recursive: true, mode: 0o700 });
      // Searches for a project's root end at this marker.
      mkdirSync(join(cache, name, '.git'), { recursive: true, mode: 0o700 });
      this.path = realpathSync(join(cache, name));
      utimesSync(join(this.path, '.git'), new Date(), new Date());
    } catch (cause) {
      throw new BatonError('io', `cannot write to the build cache ${cache}`, {
        hint: 'set BATON_BUILD_CACHE to a writable directory',
        cause,
      });
    }
    for (const other of entriesOf(cache).filter((entry) => ENTRY.test(entry.name)))
      if (Date.now() - (statOf(join(cache, other.name, '.git'))?.mtimeMs ?? Infinity) > UNUSED_MS)
        rmSync(join(cache, other.name), { recursive: true, force: true });
  }

  get state(): BuildState {
    try {
      return JSON.parse(readFileSync(join(this.path, 'state.json'), 'utf8')) as BuildState;
    } catch {
      return {};
    }
  }

  set state(state: BuildState) {
    writeFileSync(join(this.path, 'state.json'), JSON.stringify(state));
  }

  /** Waits while another process uses the entry. */
  exclusively<T>(work: () => Promise<T>): Promise<T> {
    const path = join(this.path, 'lock');
    const refusal = (pid: string): BatonError | undefined =>
      isRunning(Number(pid))
        ? new BatonError('conflict', `process ${pid} is building this project`, {
            hint: `wait for it, or remove ${path} if it is not baton`,
          })
        : undefined;
    const lock = { path, text: String(process.pid), mode: 0o600, refusal, staleMs: 200 };
    return withLock(lock, work, LOCK_PATIENCE_MS);
  }
}

function isRunning(pid: number): boolean {
  try {
    return pid > 0 && process.kill(pid, 0);
  } catch {
    return false;
  }
}
