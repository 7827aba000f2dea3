/**
 * A worker that stops takes no new requests while it waits for its calls. So `baton stop` first waits for
 * those that run already.
 */
import type { ApiClient } from '../../api/client/client.ts';
import { limits } from '../../lib/limits.ts';
import { holdsWithin } from '../../lib/waiting.ts';
import { counted } from '../terminal/quantities.ts';

const ASK_MS = 2_000;
/** The longest `timeout` of a function. */
const POLLING = { everyMs: 500, timeoutMs: 3_600_000 } as const;

/**
 * Waits for the attempts that run now, of functions with a sandbox on these workers. A cluster that does not
 * respond delays no stop.
 */
export async function untilCallsEnd(
  client: Pick<ApiClient, 'call'>,
  clock: Parameters<typeof holdsWithin>[0],
  workers: readonly string[],
  progress: (line: string) => void,
): Promise<void> {
  const running = async (): Promise<string[]> => {
    const query = { function: '', failed: false, limit: limits.callRows, before: 0 };
    const calls = (await client.call('listCalls', query, ASK_MS)).rows.filter(
      ({ state }) => state === 'running',
    );
    if (calls.length === 0) return [];
    const { rows } = await client.call('listSandboxes', {}, ASK_MS);
    const names = new Set(rows.filter(({ worker }) => workers.includes(worker)).map((row) => row.function));
    return calls.filter((call) => names.has(call.function)).map(({ id, attempts }) => `${id} ${attempts}`);
  };
  const first = new Set(await running().catch(() => []));
  if (first.size === 0) return;
  progress(`waiting for ${counted(first.size, 'running asynchronous call')}; baton calls lists them`);
  const haveEnded = async (): Promise<boolean> =>
    !(await running().catch(() => [])).some((one) => first.has(one));
  await holdsWithin(clock, haveEnded, POLLING);
}
