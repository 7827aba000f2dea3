/** Reads the present state of a function, for commands that change it. */
import type { ApiClient, FunctionMessage } from '../../api/client/client.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';

/** Undefined: there is no such function. */
export async function currentFunction(client: ApiClient, name: string): Promise<FunctionMessage | undefined> {
  try {
    return await client.call('getFunction', { name });
  } catch (error) {
    if (isBatonError(error, 'not-found')) return undefined;
    throw error;
  }
}

/** @throws BatonError `unsupported` for an older cluster without revisions: it would give a new version all traffic regardless of the flags */
export function demandRevisions({ name, revision }: FunctionMessage): void {
  if (revision > 0) return;
  throw new BatonError('unsupported', `${name}: this cluster does not support revisions yet`, {
    hint: 'upgrade its control plane first',
  });
}
