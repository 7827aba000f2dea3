/** Reads the present state of a function, for commands that change it. */
import type { ApiClient, FunctionMessage } from '../../../api/client/client.ts';
import { isBatonError } from '../../../lib/errors.ts';
import type { Context } from '../../context.ts';

/** A deleted function that was not public. The next deployment of its name keeps its access. */
export interface Deleted {
  readonly access: string;
  /** The names of the kept settings: `access`, and perhaps `jwt` or `callers`. */
  readonly keys: readonly string[];
}

/** Returns the function of this name, or else the deleted one whose access the name keeps, or neither. */
export async function readName(
  client: ApiClient,
  name: string,
): Promise<{ readonly current?: FunctionMessage; readonly deleted?: Deleted }> {
  try {
    return { current: await client.call('getFunction', { name }) };
  } catch (error) {
    if (!isBatonError(error, 'not-found')) throw error;
    const { keptAccess, keptSettings } = error.fields;
    if (typeof keptAccess !== 'string') return {};
    return { deleted: { access: keptAccess, keys: String(keptSettings).split(',') } };
  }
}

/** Undefined: there is no such function. */
export async function currentFunction(client: ApiClient, name: string): Promise<FunctionMessage | undefined> {
  return (await readName(client, name)).current;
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
