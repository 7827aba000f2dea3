/** The context of one resize, and its waits for the cluster. */
import { systemClock } from '../../../os/clock.ts';
import { ApiClient } from '../../../api/client/client.ts';
import { loadLocalCluster } from '../../../config/cluster.ts';
import { BatonError, isTransient } from '../../../lib/errors.ts';
import { isHoldText } from '../../../lib/holds.ts';
import { Obstacle, until, type Attempt } from '../../../lib/waiting.ts';
import { clientIdentity } from '../certificates.ts';
import type { Launch } from '../launch.ts';

export interface Resizing {
  readonly directory: string;
  readonly natsServer: string;
  readonly launch: Launch;
}

const POLL_MS = 100;
const CALL_TIMEOUT_MS = 10_000;
const PRINT_EVERY_MS = 2_000;
/** Counted from the last change of the reason for the wait. */
const PATIENCE_MS = 60_000;

/**
 * Repeats an attempt through elections, and prints its progress.
 * @param step names the work in messages
 * @throws BatonError of the attempt; `timeout` without progress
 */
export async function repeat<T extends object | true>(
  { directory, launch: { progress, signal } }: Resizing,
  step: string,
  attempt: (client: ApiClient) => Promise<T | Obstacle>,
): Promise<T> {
  const cluster = loadLocalCluster(directory);
  const client = new ApiClient({
    servers: cluster.replicas.map(({ grpc }) => `${cluster.host}:${grpc}`),
    token: cluster.tokens.api,
    identity: clientIdentity(directory, cluster),
    timeoutMs: CALL_TIMEOUT_MS,
  });
  const seen = new Set<string>();
  let changedMs = performance.now();
  const once = async (): Promise<Attempt<T>> => {
    const outcome = await attempt(client).catch(orWait);
    if (!(outcome instanceof Obstacle)) return outcome;
    // An obstacle that returns, after an election for example, is no progress. The work in a function's only
    // sandbox has its own time limit.
    if (!seen.has(outcome.line) || isHoldText(outcome.line)) changedMs = performance.now();
    seen.add(outcome.line);
    if (performance.now() - changedMs <= PATIENCE_MS) return new Obstacle(`${step}: ${outcome.line} …`);
    throw new BatonError('timeout', `${step}: no progress for ${PATIENCE_MS / 1_000} s: ${outcome.line}`, {
      hint: 'baton up continues the resize; pass the previous size to cancel it',
    });
  };
  const polling = { everyMs: POLL_MS, progressEveryMs: PRINT_EVERY_MS, signal, progress };
  return until(systemClock, once, polling).finally(() => client.close());
}

/** `unavailable` is final here: a process has exited, or the leader has refused the change. */
function orWait(error: unknown): Obstacle {
  if (isTransient(error) && error.code !== 'unavailable') return new Obstacle(error.message);
  throw error;
}
