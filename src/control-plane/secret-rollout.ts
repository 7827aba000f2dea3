/** The checks of secrets before a change or a deployment, and the wait for the sandboxes after it. */
import type { MetadataState } from '../core/metadata/metadata-state.ts';
import { isInUse, type FunctionSpec } from '../core/model/function.ts';
import { exceededLimit, findSecret, nextSecrets, type FunctionSecrets } from '../core/model/secret.ts';
import { BatonError } from '../lib/errors.ts';
import type { FunctionName, FunctionUid } from '../lib/ids.ts';
import { limits } from '../lib/limits.ts';
import { missingSecrets } from '../api/errors.ts';
import type { Replica } from './replica.ts';

/** @throws BatonError `not-found` with the commands that set the missing ones */
export function demandListedSecrets(state: MetadataState, name: FunctionName, spec: FunctionSpec): void {
  const stored = nextSecrets(state.tables.secrets.of(name));
  const missing = spec.sandbox.secrets?.filter((key) => findSecret(stored, key) === undefined) ?? [];
  if (missing.length > 0) throw missingSecrets(missing.map((key) => ({ name, key })));
}

/** @throws BatonError `conflict` if a revision with traffic or a tag lists one of these keys */
export function demandUnlisted(state: MetadataState, name: FunctionName, keys: readonly string[]): void {
  const record = state.get(name);
  for (const revision of record?.revisions.filter((one) => isInUse(record, one)) ?? []) {
    const key = keys.find((one) => revision.spec.sandbox.secrets?.includes(one));
    if (key !== undefined)
      throw new BatonError('conflict', `revision ${revision.number} of ${name} requires the secret ${key}`, {
        hint: 'first deploy the function without it in secrets, or pass --stage',
      });
  }
}

/** @throws BatonError `too-large` */
export function demandWithinLimits(secrets: FunctionSecrets): void {
  const limit = exceededLimit(secrets);
  if (limit === undefined) return;
  const most =
    limit === 'count' ? `${limits.secrets} secrets` : `${limits.secretsBytes / 1_024} KiB of secrets`;
  throw new BatonError('too-large', `${secrets.name} would have more than ${most}, which is the limit`, {
    hint: `nothing was changed; baton secret list ${secrets.name} shows the secrets that you can delete`,
  });
}

/**
 * Waits until no live data plane sends requests to a sandbox of the function that has earlier secrets.
 * @param stallMs gives up after this long without progress
 * @returns what still uses them; undefined: nothing does
 * @throws BatonError `not-leader`: the caller retries, and the next leader continues
 */
export async function untilSecretsReplaced(
  replica: Pick<Replica, 'leading' | 'until'>,
  uid: FunctionUid,
  stallMs: number,
): Promise<string | undefined> {
  const leadership = replica.leading();
  const { leader } = leadership;
  const until = (condition: () => boolean): Promise<boolean> =>
    replica.until(stallMs, () => {
      if (replica.leading() !== leadership) throw new BatonError('not-leader', 'the term has changed');
      return condition();
    });
  const count = (): number => leader.outdatedSandboxes(uid) ?? Number.POSITIVE_INFINITY;
  for (let left = count(); left > 0; left = count()) {
    if (await until(() => count() < left)) continue;
    replica.leading();
    return Number.isFinite(left) ? `${left} of its sandboxes` : 'its sandboxes';
  }
  const seq = leader.endpointSeq;
  if (await until(() => leader.dataPlanesBehind(seq).length === 0)) return undefined;
  replica.leading();
  return `requests through ${leader.dataPlanesBehind(seq).join(', ')}`;
}
