/**
 * A lock between processes: a file that only one of them can create. The file of a holder that has ended is
 * taken over. The last release reads these files too, so each user of the lock keeps its own format.
 */
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { systemClock } from './clock.ts';
import type { BatonError } from '../lib/errors.ts';
import { until } from '../lib/waiting.ts';

const POLL_MS = 20;
/** A takeover takes microseconds, so an older one belongs to a process that was killed. */
const STALE_TAKEOVER_MS = 5_000;

export interface Lock {
  readonly path: string;
  /** Names this process. */
  readonly text: string;
  readonly mode: number;
  /**
   * The error that names the holder of a file with this text. Undefined: the text names no running process.
   */
  readonly refusal?: (text: string) => BatonError | undefined;
  /**
   * A file that names no running process is taken over at this age. Until then, its holder may be about to
   * write it.
   */
  readonly staleMs: number;
}

/** One attempt. `again`: the file was released or stale, or will soon be stale. */
export function tryLock({ path, text, mode, refusal, staleMs }: Lock): 'taken' | 'again' | BatonError {
  try {
    writeFileSync(path, text, { flag: 'wx', mode });
    return 'taken';
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
  }
  try {
    const found = readFileSync(path, 'utf8');
    const refused = refusal?.(found);
    if (refused !== undefined) return refused;
    if (hasAge(path, staleMs)) removeStale(path, found, staleMs);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
  return 'again';
}

/** The clock may have been set back. */
const hasAge = (path: string, ageMs: number): boolean =>
  Math.abs(Date.now() - statSync(path).mtimeMs) >= ageMs;

/**
 * All waiting processes find a stale file at once. They check it again one at a time, because a slow one
 * would otherwise remove the file of the next holder.
 */
function removeStale(path: string, stale: string, staleMs: number): void {
  const takeover = { path: `${path}.takeover`, text: '', mode: 0o644, staleMs: STALE_TAKEOVER_MS };
  if (tryLock(takeover) !== 'taken') return;
  try {
    if (readFileSync(path, 'utf8') === stale && hasAge(path, staleMs)) rmSync(path);
  } finally {
    rmSync(takeover.path, { force: true });
  }
}

/**
 * @param patienceMs how long to wait for a running holder
 * @throws the lock's refusal
 */
export async function withLock<T>(lock: Lock, work: () => Promise<T> | T, patienceMs = 0): Promise<T> {
  const deadlineMs = systemClock.now() + patienceMs;
  const take = (): boolean => {
    const outcome = tryLock(lock);
    if (typeof outcome !== 'string' && systemClock.now() >= deadlineMs) throw outcome;
    return outcome === 'taken';
  };
  await until(systemClock, take, { everyMs: POLL_MS });
  try {
    return await work();
  } finally {
    rmSync(lock.path, { force: true });
  }
}
