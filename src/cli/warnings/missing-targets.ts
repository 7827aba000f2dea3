/** Warns of `async.onSuccess` and `async.onFailure` that name no function. */
import type { ApiClient } from '../../api/client/client.ts';
import { parseFunctionDocument } from '../../api/resources/documents/spec.ts';
import { isBatonError } from '../../lib/errors.ts';

/**
 * @param document valid and complete
 * @param deployed the names of the other functions of this deployment
 */
export async function missingTargetWarnings(
  client: Pick<ApiClient, 'call'>,
  document: unknown,
  deployed: readonly unknown[] = [],
): Promise<readonly string[]> {
  const { name, settings } = parseFunctionDocument(document);
  const warnings: string[] = [];
  for (const key of ['onSuccess', 'onFailure'] as const) {
    const target = settings.async?.[key];
    if (target === undefined || [name, ...deployed].includes(target)) continue;
    // The deployment reports any other error, such as a name outside the token's prefix.
    const isMissing = await client.call('getFunction', { name: target }).then(
      () => false,
      (error: unknown) => isBatonError(error, 'not-found'),
    );
    if (isMissing)
      warnings.push(`warning: async.${key}: there is no function ${target}; deploy it, or correct the name`);
  }
  return warnings;
}
