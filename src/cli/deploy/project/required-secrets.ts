/** The key `secrets` of function documents, on the client's side. */
import { missingSecrets, type ApiClient } from '../../../api/client/client.ts';
import type { Described } from './functions-file.ts';

/** Undefined: the document has no such key, which differs from an empty list under `baton dev`. */
export function listedSecrets(document: Described['document']): readonly string[] | undefined {
  const { secrets } = document;
  return Array.isArray(secrets) ? secrets.map(String) : undefined;
}

/** The leader checks each deployment too. This names all that are missing, before the first function of a project is changed. */
export async function demandSecrets(client: ApiClient, functions: readonly Described[]): Promise<void> {
  const missing = new Map<string, { name: string; key: string }>();
  for (const { document } of functions) {
    const name = String(document.name);
    const listed = listedSecrets(document) ?? [];
    const stored = listed.length === 0 ? listed : await keysAtDeployment(client, name);
    for (const key of listed) if (!stored.includes(key)) missing.set(`${name} ${key}`, { name, key });
  }
  if (missing.size > 0) throw missingSecrets([...missing.values()]);
}

export async function keysAtDeployment(client: ApiClient, name: string): Promise<readonly string[]> {
  const { rows } = await client.call('listSecrets', { name });
  const deleted = new Set(rows.filter(({ state }) => state === 'staged-delete').map(({ key }) => key));
  return [...new Set(rows.map(({ key }) => key))].filter((key) => !deleted.has(key));
}
