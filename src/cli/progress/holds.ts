/**
 * A command that replaces a function's only sandbox may wait for minutes for the work in it. This prints what
 * it waits for.
 */
import type { ApiClient } from '../../api/client/client.ts';
import { isHoldText } from '../../lib/holds.ts';
import type { Context } from '../context.ts';
import { printable } from '../terminal/terminal.ts';

const EVERY_MS = 3_000;

/** Prints each such wait once, until the command's call has ended. */
export async function namingHolds<T>(
  context: Pick<Context, 'progress'>,
  client: Pick<ApiClient, 'call'>,
  name: string,
  call: Promise<T>,
): Promise<T> {
  const printed = new Set<string>();
  let isOver = false;
  const look = async (): Promise<void> => {
    const { scale } = await client.call('getFunction', { name }, EVERY_MS);
    const wait = scale?.waitingFor.find(isHoldText);
    if (isOver || wait === undefined || printed.has(wait)) return;
    printed.add(wait);
    context.progress(printable(`${name}: ${wait}`));
  };
  // The command works without these lines too, as for a function that does not exist yet.
  const timer = setInterval(() => void look().catch(() => undefined), EVERY_MS);
  try {
    return await call;
  } finally {
    isOver = true;
    clearInterval(timer);
  }
}
