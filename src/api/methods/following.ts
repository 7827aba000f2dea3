/**
 * Turns a call with a cursor into a stream, by polling it. The calls that follow logs, events and requests
 * use it. Each poll is an ordinary API call, so it goes to the current leader and checks the caller's token.
 */
import { isBatonError } from '../../lib/errors.ts';
import { sleep } from '../../lib/waiting.ts';
import type { Clock } from '../../ports/system.ts';
import { invalidField } from '../resources/invalid.ts';

const EVERY_MS = 250;
/**
 * After this time without a page, the next one is sent even if it has no news. Proxies close silent
 * connections, and a client needs to detect a lost replica.
 */
const KEEP_ALIVE_MS = 15_000;

export interface Polled<Page> {
  readonly page: Page;
  /** Whether the page has something that the client has not seen. */
  readonly hasNews: boolean;
  /** Whether the next page is ready now. */
  readonly hasMore?: boolean;
}

/** Yields the first page, each one with news, and an empty one after {@link KEEP_ALIVE_MS} without any. */
export async function* following<Page>(
  clock: Clock,
  signal: AbortSignal,
  poll: (previous: Page | undefined) => Promise<Polled<Page>>,
): AsyncGenerator<Page> {
  let previous: Page | undefined;
  let dueMs = Number.NEGATIVE_INFINITY;
  while (!signal.aborted) {
    const { page, hasNews, hasMore } = await poll(previous).catch((error: unknown) => {
      // This replica stopped leading during the read. The repeated read is forwarded to the new leader.
      if (isBatonError(error, 'not-leader')) return poll(previous);
      throw error;
    });
    previous = page;
    if (hasNews || clock.now() >= dueMs) {
      yield page;
      dueMs = clock.now() + KEEP_ALIVE_MS;
    }
    if (hasMore !== true) await sleep(clock, EVERY_MS);
  }
}

/**
 * Parses the query parameter `cursor`.
 * @param form the expected form for the error's hint, such as `WORKER:AFTER`
 */
export function parseCursor(cursor: string, form: string): [id: string, after: number] {
  const [id = '', after = ''] = cursor.split(':');
  if (/^\d{1,16}$/.test(after) && Number.isSafeInteger(Number(after))) return [id, Number(after)];
  throw invalidField('cursor', 'not a cursor', `send the cursors of the previous response as ${form}`);
}
