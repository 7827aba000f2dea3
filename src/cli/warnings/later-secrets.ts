/** A rollback keeps the current secrets, which the earlier code may not be able to use. */
import type { ApiClient, RouteFunctionReply } from '../../api/client/client.ts';

/** The number of a secret that was never replaced. */
const FIRST = 1;

/**
 * For the replaced values of the revision that now has all traffic. A cluster that does not list them gives
 * none.
 */
export async function laterSecretWarnings(
  client: Pick<ApiClient, 'call'>,
  { name, traffic }: Pick<RouteFunctionReply, 'name' | 'traffic'>,
): Promise<string[]> {
  const { rows } = await client.call('listSecrets', { name }).catch(() => ({ rows: [] }));
  const replaced = rows.filter(({ state, version }) => state === 'live' && version > FIRST);
  if (replaced.length === 0) return [];
  const fn = await client.call('getFunction', { name }).catch(() => undefined);
  const revision = fn?.revisions.find(({ number }) => traffic[number] === 100);
  const keys = replaced.filter(({ updatedMs }) => updatedMs > (revision?.createdMs ?? Infinity));
  return keys.map(
    ({ key }) =>
      `warning: the secret ${key} is newer than revision ${revision?.number}, and is not rolled back; baton secret set ${name} ${key} changes it`,
  );
}
