/**
 * Repeats a run of skopeo after a passing fault of the registry. skopeo's own `--retry-times` does not repeat
 * a layer that got a 502, at least in version 1.9.
 */
import { systemClock } from '../os/clock.ts';
import { limits } from '../lib/limits.ts';
import { sleep } from '../lib/waiting.ts';
import { isPassingFault } from './skopeo.ts';

/** Each later pause is twice as long. */
const FIRST_PAUSE_MS = 500;

/** @returns the result of the last run */
export async function withRetries<Result extends { readonly ok: boolean; readonly stderr: string }>(
  run: () => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    const result = await run();
    if (result.ok || attempt === limits.registryAttempts || !isPassingFault(result.stderr)) return result;
    await sleep(systemClock, FIRST_PAUSE_MS * 2 ** (attempt - 1), signal);
    if (signal?.aborted === true) return result;
  }
}
