/** Reads the present state of a function, for commands that change it. */
import type { ApiClient, FunctionMessage } from '../../../api/client/client.ts';
import { isBatonError } from '../../../lib/errors.ts';
import type { Context } from '../../context.ts';

/** Undefined: there is no such function. */
export async function currentFunction(client: ApiClient, name: string): Promise<FunctionMessage | undefined> {
  try {
    return await client.call('getFunction', { name });
  } catch (error) {
    if (isBatonError(error, 'not-found')) return undefined;
    throw error;
  }
}

/**
 * Within `sharingClients`, the later reads of these functions wait for no round trip, and report any error.
 */
export async function readAhead(
  context: Context,
  names: readonly unknown[],
  replica?: string,
): Promise<void> {
  if (names.length < 2) return;
  await context.withClient((client) => client.readAhead(names.map(String)), replica).catch(() => undefined);
}
