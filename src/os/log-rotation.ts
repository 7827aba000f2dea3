/** Bounds the logs of processes that run without systemd. */
import { copyFile, stat, truncate } from 'node:fs/promises';
import { explain } from '../lib/errors.ts';
import { limits } from '../lib/limits.ts';

/**
 * The logs that a process of a local cluster rotates, one path a line. Such a cluster may have no supervisor.
 */
export const ROTATED_LOGS_VARIABLE = 'BATON_ROTATED_LOGS';
export const LOG_CHECK_MS = 60_000;

/** The processes keep their files open for appending, so a log is copied and truncated. It never rejects. */
export async function rotateLogs(paths: readonly string[], onFailure: (line: string) => void): Promise<void> {
  for (const log of paths) {
    const size = (await stat(log).catch(() => undefined))?.size ?? 0;
    if (size < limits.hostLogBytes) continue;
    await copyFile(log, `${log}.1`)
      // Also on a disk that has no room for the copy.
      .finally(() => truncate(log))
      .catch((error: unknown) => onFailure(`cannot rotate ${log}: ${explain(error)}`));
  }
}
