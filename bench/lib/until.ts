/** Waits for a condition by polling. */
import { setTimeout as delay } from 'node:timers/promises';
import { BatonError } from '../../src/lib/errors.ts';

const POLL_MS = 20;

/** Resolves with the first value of `look` that is not undefined. @throws BatonError `timeout` */
export async function until<T>(
  what: string,
  timeoutMs: number,
  look: () => Promise<T | undefined>,
): Promise<T> {
  const deadlineMs = performance.now() + timeoutMs;
  for (;;) {
    const found = await look();
    if (found !== undefined) return found;
    if (performance.now() > deadlineMs)
      throw new BatonError('timeout', `${what}: timed out after ${timeoutMs} ms`);
    await delay(POLL_MS);
  }
}
