/** The context of one resize, and its waits for the cluster. */
import { setTimeout as delay } from 'node:timers/promises';
import { ApiClient } from '../../../src/api/client/client.ts';
import { loadLocalCluster } from '../../../src/config/cluster.ts';
import { BatonError, isBatonError } from '../../../src/lib/errors.ts';
import { clientIdentity } from '../certificates.ts';
import type { Launch } from '../launch.ts';

export interface Resizing {
  readonly directory: string;
  readonly natsServer: string;
  readonly launch: Launch;
}

/** A result, or one line on the reason for the wait. */
export type Attempt<T> = { readonly result: T } | { readonly waitsFor: string };

export const DONE: Attempt<void> = { result: undefined };

const POLL_MS = 100;
const CALL_TIMEOUT_MS = 10_000;
const PRINT_EVERY_MS = 2_000;
/** Counted from the last change of the reason for the wait. */
const PATIENCE_MS = 60_000;
/** Errors of an election. */
const PASSING = [
  'no-leader',
  'not-leader',
  'not-synced',
  'disconnected',
  'timeout',
  'outcome-unknown',
] as const;

/**
 * Repeats an attempt through elections, and prints its progress.
 * @param step names the work in messages
 * @throws BatonError of the attempt; `timeout` without progress
 */
export async function repeat<T>(
  { directory, launch: { progress, signal } }: Resizing,
  step: string,
  attempt: (client: ApiClient) => Promise<Attempt<T>>,
): Promise<T> {
  const cluster = loadLocalCluster(directory);
  const client = new ApiClient({
    servers: cluster.replicas.map(({ grpc }) => `${cluster.host}:${grpc}`),
    token: cluster.tokens.api,
    identity: clientIdentity(directory, cluster),
    timeoutMs: CALL_TIMEOUT_MS,
  });
  const seen = new Set<string>();
  let [changedMs, printedMs] = [performance.now(), performance.now()];
  try {
    for (; ; await delay(POLL_MS)) {
      signal.throwIfAborted();
      const outcome = await attempt(client).catch(orWait);
      if ('result' in outcome) return outcome.result;
      const nowMs = performance.now();
      if (!seen.has(outcome.waitsFor)) changedMs = nowMs;
      seen.add(outcome.waitsFor);
      if (nowMs - changedMs > PATIENCE_MS)
        throw new BatonError(
          'timeout',
          `${step}: no progress for ${PATIENCE_MS / 1_000} s: ${outcome.waitsFor}`,
          {
            hint: 'baton up continues the resize; pass the previous size to cancel it',
          },
        );
      if (nowMs - printedMs < PRINT_EVERY_MS) continue;
      printedMs = nowMs;
      progress(`${step}: ${outcome.waitsFor} …`);
    }
  } finally {
    client.close();
  }
}

function orWait(error: unknown): Attempt<never> {
  if (isBatonError(error) && PASSING.some((code) => error.code === code)) return { waitsFor: error.message };
  throw error;
}
