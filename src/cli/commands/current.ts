/** Reads the present state of a function, for commands that change it. */
import type { ApiClient, FunctionMessage } from '../../api/client/client.ts';
import { isBatonError } from '../../lib/errors.ts';

/** Undefined: there is no such function. */
export async function currentFunction(client: ApiClient, name: string): Promise<FunctionMessage | undefined> {
  try {
    return await client.call('getFunction', { name });
  } catch (error) {
    if (isBatonError(error, 'not-found')) return undefined;
    throw error;
  }
}
