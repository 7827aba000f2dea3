/**
 * The loop of the commands that print until Ctrl-C. It continues through elections and restarts of replicas.
 */
import { systemClock } from '../../os/clock.ts';
import { isTransient } from '../../lib/errors.ts';
import { sleep } from '../../lib/waiting.ts';
import type { Context } from '../context.ts';
import { jsonText, yamlText } from '../terminal/output.ts';
import { printable } from '../terminal/terminal.ts';

const RETRY_MS = 1_000;

export const NO_LEADER = 'no leader; waiting for the next one';

export interface Stopping {
  readonly signal: AbortSignal;
  /** Resolves on Ctrl-C. */
  readonly stopped: Promise<undefined>;
}

export function untilStopped(): Stopping {
  const stopping = new AbortController();
  const { signal } = stopping;
  for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => stopping.abort());
  const stopped = new Promise<undefined>((resolve) =>
    signal.addEventListener('abort', () => resolve(undefined), { once: true }),
  );
  return { signal, stopped };
}

/** Opens a sequence of pages, which ends on Ctrl-C. */
type Pages<Page> = (stopping: Stopping, isRetry: boolean) => AsyncIterable<Page>;

interface Following<Page> {
  readonly pages: Pages<Page>;
  readonly show: (page: Page) => void;
  /** Called for each transient error. @param isFirst since the last page */
  readonly onFailure: (isFirst: boolean) => void;
  readonly retryMs?: number;
}

export async function follow<Page>(
  stopping: Stopping,
  { pages, show, onFailure, retryMs = RETRY_MS }: Following<Page>,
): Promise<void> {
  for (let isRetry = false; !stopping.signal.aborted; isRetry = true) {
    try {
      for await (const page of pages(stopping, isRetry)) {
        isRetry = false;
        show(page);
      }
      return;
    } catch (error) {
      if (!isTransient(error)) throw error;
      onFailure(!isRetry);
      await sleep(systemClock, retryMs, stopping.signal);
    }
  }
}

/** Pages from a call that is repeated. The caller has read the first one, so a pause comes first. */
export function polled<Page>(everyMs: number, read: () => Promise<Page>): Pages<Page> {
  return async function* ({ signal, stopped }, isRetry) {
    if (!isRetry) await sleep(systemClock, everyMs, signal);
    while (!signal.aborted) {
      const page = await Promise.race([stopped, read()]);
      if (page !== undefined) yield page;
      await sleep(systemClock, everyMs, signal);
    }
  };
}

/** One row of a stream: a line of JSON, a YAML document or a line of text. */
export function streamed<Row>({ format, terminal }: Context, row: Row, line: (row: Row) => string): string {
  if (format === 'json') return jsonText(row);
  if (format === 'yaml') return `---\n${yamlText(row)}`;
  return `${terminal.screen === undefined ? line(row) : printable(line(row))}\n`;
}
