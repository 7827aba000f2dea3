/** Waits until the cluster serves the directory that `baton volume restore` has offered. */
import type { ApiClient, ReplyOf } from '../../api/client/client.ts';
import { holdsWithin, Obstacle, until } from '../../lib/waiting.ts';
import { counted } from '../../lib/wording.ts';
import { systemClock } from '../../os/clock.ts';
import { volumesOf, type Volume } from '../summary/volumes.ts';

export const REPORT_WAIT = { everyMs: 200, timeoutMs: 15_000 } as const;
const STOP_WAIT = { everyMs: 300, progressEveryMs: 3_000, timeoutMs: 120_000 } as const;

/** The next command then finds the change. */
export function isReported(
  client: ApiClient,
  holds: (volumes: readonly Volume[]) => boolean,
): Promise<boolean> {
  const attempt = async (): Promise<boolean> => holds(await volumesOf(client, REPORT_WAIT.timeoutMs));
  return holdsWithin(systemClock, attempt, REPORT_WAIT).catch(() => false);
}

export type Sandboxes = ReplyOf<'listSandboxes'>['rows'];

export const sandboxesOf = async (client: ApiClient): Promise<Sandboxes> =>
  (await client.call('listSandboxes', {})).rows;

/**
 * Waits for the sandboxes that mount an earlier directory of the volume, also on a host that no longer offers
 * it. Until they have stopped, a write may be acknowledged, and go to that directory.
 * @param earlier the sandboxes of all functions, before the restored directory was offered
 */
export async function untilReplaced(
  client: ApiClient,
  name: string,
  earlier: Sandboxes,
  progress: (line: string) => void,
  signal: AbortSignal,
): Promise<void> {
  try {
    const offers = (await volumesOf(client)).filter((one) => one.name === name);
    const users = earlier.filter((one) => offers.some(({ functions }) => functions.includes(one.function)));
    if (users.length === 0) return;
    const workers = [...new Set(users.map(({ worker }) => worker))].join(', ');
    progress(`the sandboxes on ${workers} are replaced; their writes since the backup are not restored`);
    const ids = new Set(users.map(({ id }) => id));
    const attempt = async (): Promise<true | Obstacle> => {
      const left = (await sandboxesOf(client)).filter(({ id }) => ids.has(id)).length;
      return (
        left === 0 ||
        new Obstacle(`waiting for ${counted(left, 'sandbox', 'sandboxes')} with the old directory to stop`)
      );
    };
    await until(systemClock, attempt, { ...STOP_WAIT, progress, signal });
  } catch {
    progress('warning: sandboxes with the old directory may still run, and their writes go there');
  }
}

/** Returns a line for each function that cannot start although the volume is offered. */
export async function lacksOf(client: ApiClient, name: string): Promise<string[]> {
  const { problems } = await client.call('getStatus', { brief: true, quick: true });
  return problems
    .filter(({ message }) => message.includes(`cannot start: volume ${name} `))
    .map(({ message, hint }) => `warning: ${message}; ${hint}`);
}
