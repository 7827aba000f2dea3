/** The checks of secrets before a change or a deployment, and the wait for the sandboxes after it. */
import type { PutRequest } from '../../api/server/backend.ts';
import { reroute, revisionInUse } from '../../core/metadata/changes.ts';
import type { MetadataState } from '../../core/metadata/metadata-state.ts';
import { isInUse, percentOf, type FunctionRecord, type FunctionSpec } from '../../core/model/function.ts';
import type { RouteFunction } from '../../core/model/metadata.ts';
import {
  differingKeys,
  exceededLimit,
  findSecret,
  nextSecrets,
  type FunctionSecrets,
  type Secret,
} from '../../core/model/secret.ts';
import { BatonError } from '../../lib/errors.ts';
import type { FunctionName } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { missingSecrets } from '../../api/errors.ts';
import type { Replica } from '../replica.ts';

/** The keys that the specification lists, and that are not among these secrets. */
export function unsetKeys({ sandbox }: FunctionSpec, secrets: readonly Secret[]): readonly string[] {
  return sandbox.secrets?.filter((key) => findSecret(secrets, key) === undefined) ?? [];
}

/** @throws BatonError `not-found` with the commands that set the missing ones */
export function demandListedSecrets(state: MetadataState, name: FunctionName, spec: FunctionSpec): void {
  const missing = unsetKeys(spec, nextSecrets(state.tables.secrets.of(name)));
  if (missing.length > 0) throw missingSecrets(missing.map((key) => ({ name, key })));
}

/**
 * A deployment makes staged secrets live for all revisions. They may break the code that was there, so that must lose its traffic.
 * @throws BatonError `conflict` if another revision keeps traffic, and would get another value for a secret or variable that it has
 */
export function demandStagedTakeOver(
  state: MetadataState,
  { name, spec, percent, canary }: PutRequest,
): void {
  const record = state.get(name);
  const { live, staged } = state.tables.secrets.of(name);
  if (record === undefined || staged === undefined || (percent === 100 && canary === undefined)) return;
  const deployed = revisionInUse(record, { spec });
  for (const { id, number, spec: serving } of record.revisions) {
    if (id === deployed?.id || percentOf(record, id) === 0) continue;
    const keys = differingKeys(live, staged).filter(
      (key) => findSecret(live, key) !== undefined || serving.sandbox.env.some((one) => one.name === key),
    );
    if (keys.length === 0) continue;
    throw new BatonError(
      'conflict',
      `the staged change of ${keys.join(', ')} would also reach revision ${number} of ${name}, which keeps traffic`,
      {
        hint: 'deploy with all traffic; or set the secret without --stage, to a value that both revisions can use',
      },
    );
  }
}

/** The error for a command that gives traffic or a tag to an unused revision whose listed secrets have been deleted. */
export function secretsRefusalOf(state: MetadataState, command: RouteFunction): BatonError | undefined {
  const { name } = command;
  const before = state.get(name);
  const after = before && reroute(before, command, before.specIndex + 1);
  if (before === undefined || typeof after !== 'object') return undefined;
  const missing = after.revisions
    .filter((revision) => isInUse(after, revision) && !isInUse(before, revision))
    .flatMap(({ spec }) => unsetKeys(spec, state.tables.secrets.of(name).live));
  return missing.length === 0
    ? undefined
    : missingSecrets([...new Set(missing)].map((key) => ({ name, key })));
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
 * @param stallMs gives up after this long without progress, plus the function's `startTimeoutMs`
 * @throws BatonError `timeout`; `not-leader`: the caller retries, and the next leader continues
 */
export async function untilSecretsReplaced(
  replica: Pick<Replica, 'term' | 'until'>,
  record: FunctionRecord,
  stallMs: number,
): Promise<void> {
  const { name } = record;
  const left = await remainingOutdated(replica, record, stallMs);
  if (left === undefined) return;
  throw new BatonError(
    'timeout',
    `${name}: the change is stored, but ${left} may still use the earlier secrets`,
    {
      hint: `the rollout continues; baton describe ${name} shows why sandboxes do not start`,
    },
  );
}

/** Waits until the outdated sandboxes get no requests. @returns what is left when the wait has stalled; undefined: nothing is */
export async function remainingOutdated(
  replica: Pick<Replica, 'term' | 'until'>,
  { uid, revisions }: FunctionRecord,
  stallMs: number,
): Promise<string | undefined> {
  const slowestMs = revisions.flatMap(({ spec: { sandbox, scaling } }) => [
    sandbox.startTimeoutMs ?? 0,
    ...Object.values(scaling.processes ?? {}).map(({ graceMs = limits.processGraceMs }) => graceMs),
  ]);
  const leadership = replica.term();
  const { leader } = leadership;
  const until = (condition: () => boolean): Promise<boolean> =>
    replica.until(stallMs + Math.max(0, ...slowestMs), () => leadership.holdsLease() && condition());
  const count = (): number => leader.outdatedSandboxes(uid) ?? Number.POSITIVE_INFINITY;
  for (let left = count(); left > 0; left = count()) {
    if (await until(() => count() < left)) continue;
    leadership.demandLeading();
    return Number.isFinite(left) ? `${left} of its sandboxes` : 'its sandboxes';
  }
  const seq = leader.endpointSeq;
  if (await until(() => leader.dataPlanesBehind(seq).length === 0)) return undefined;
  leadership.demandLeading();
  return `requests through ${leader.dataPlanesBehind(seq).join(', ')}`;
}
