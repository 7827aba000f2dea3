/**
 * Turns the outcome of a command that was committed, but that the state machine refused, into an error for
 * the API's caller. The parts of the backend share it. `name` is the object of the command, usually a
 * function.
 */
import { unknownFunction } from '../../api/errors.ts';
import type { MetadataOutcome, QuotaRefusal } from '../../core/model/metadata.ts';
import { amountText, RESOURCE_NAMES } from '../../core/model/cluster/quota.ts';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';

export function refusal(
  outcome: Exclude<MetadataOutcome, { kind: 'put' | 'deleted' }> | MetadataOutcome,
  name: string,
): BatonError {
  switch (outcome.kind) {
    case 'not-found':
      return unknownFunction(name);
    case 'no-revision':
      return outcome.number === 0
        ? new BatonError('not-found', `${name} has no revision to roll back to`, {
            hint: `find one with baton revisions ${name}, and pass --to NUMBER; or deploy the version that you want`,
          })
        : new BatonError('not-found', `${name} has no revision ${outcome.number}`, {
            fields: { path: 'revision' },
            hint: `run baton revisions ${name} to list the revisions`,
          });
    case 'generation-mismatch':
      return new BatonError('conflict', `${name} is at generation ${outcome.generation}`, {
        fields: { path: 'ifGeneration', generation: outcome.generation },
        hint: 'read the function again, and retry with its current generation',
      });
    case 'too-many-functions':
      return new BatonError('no-capacity', 'the cluster has reached its function limit', {
        hint: 'delete functions that are not needed',
      });
    case 'too-many-tags':
      return new BatonError('no-capacity', `${name} has ${limits.tags} tags, which is the limit`, {
        fields: { path: 'tag' },
        hint: 'remove unused tags',
      });
    case 'route-taken':
      return new BatonError(
        'already-exists',
        `${name}: the route ${outcome.route} belongs to ${outcome.owner}`,
        {
          fields: { path: 'routes' },
          hint: `choose another host or path, or first remove the route from ${outcome.owner}`,
        },
      );
    case 'host-closed':
      return new BatonError(
        'forbidden',
        `${name}: ${outcome.host} is in use by a function outside the token's prefix`,
        {
          fields: { path: 'routes' },
          hint: 'choose another host, or deploy with a token without a prefix',
        },
      );
    case 'too-many-routes':
      return new BatonError(
        'no-capacity',
        `${name}: the cluster would exceed its limit of ${limits.hostRoutes} routes`,
        {
          fields: { path: 'routes' },
          hint: 'remove unused routes, or replace several by a wildcard',
        },
      );
    case 'request-expired':
      return new BatonError('request-expired', 'the request id has expired; its outcome is unknown', {
        hint: 'read the state, then send a new request id based on a current commit index',
      });
    case 'request-id-reused':
      return new BatonError('conflict', 'this request id was used for another request', {
        fields: { path: 'requestId' },
        hint: 'use a new request id for each mutation',
      });
    case 'token-exists':
      return new BatonError(
        'already-exists',
        `a token named ${name}, or one with the same secret, already exists`,
        {
          fields: { path: 'name' },
          hint: `choose another name, or first run baton token revoke ${name}`,
        },
      );
    case 'too-many-tokens':
      return new BatonError('no-capacity', `the cluster has ${limits.tokens} tokens, which is the limit`, {
        hint: 'revoke unused tokens',
      });
    case 'over-quota':
      return overQuota(outcome, name);
    case 'too-many-quotas':
      return new BatonError('no-capacity', `the cluster has ${limits.quotas} quotas, which is the limit`, {
        hint: 'delete unused quotas',
      });
    case 'too-many-receivers':
      return new BatonError(
        'no-capacity',
        `the cluster has ${limits.alertReceivers} receivers, which is the limit`,
        {
          hint: 'remove one with baton alerts remove',
        },
      );
    case 'too-many-secrets':
      return new BatonError('too-large', `the secrets of ${name} would exceed their limits`, {
        hint: `a function may have ${limits.secrets} secrets and ${limits.secretsBytes / 1_024} KiB; delete some`,
      });
    case 'too-many-certificates':
      return new BatonError(
        'no-capacity',
        `${name}: the cluster has ${limits.certificates} certificates, which is the limit`,
        {
          hint: 'delete unused ones with baton cert delete, or replace several by a wildcard',
        },
      );
    case 'out-of-order':
      return new BatonError(
        'conflict',
        `${name}: this backup entry conflicts with the entries already restored`,
        {
          hint: 'restore again, one restore at a time',
        },
      );
    case 'overtaken':
    case 'no-key':
    case 'key-exists':
    case 'too-many-keys':
    case 'done':
    case 'claimed':
    case 'put':
    case 'deleted':
      return new BatonError('internal', `unexpected outcome: ${outcome.kind}`);
    default:
      return outcome satisfies never;
  }
}

function overQuota({ prefix, resource, limit, own, others }: QuotaRefusal, name: string): BatonError {
  const text = (amount: number): string => amountText(resource, amount);
  const flag = RESOURCE_NAMES[resource];
  const raise = `raise the quota: baton quota set ${prefix} --${flag} ${text(own + others)}`;
  const fields = { prefix, resource: flag, limit, needed: own + others };
  if (resource === 'functions')
    return new BatonError(
      'no-capacity',
      `${name} exceeds the quota of ${prefix}: it allows ${limit} functions, and has ${others}`,
      {
        fields,
        hint: `delete a function or a preview with that prefix, or ${raise}`,
      },
    );
  const reserved = others === 0 ? '' : `, the min of other functions takes ${text(others)}`;
  return new BatonError(
    'no-capacity',
    `${name} exceeds the ${flag} quota of ${prefix}: it needs at least ${text(own)}${reserved}, and the quota is ${text(limit)}`,
    { fields, hint: `lower ${resource === 'sandboxes' ? 'min' : `min or ${flag}`}, or ${raise}` },
  );
}

/**
 * Returns the error for a retry of a request that was refused before it was proposed. Only the refusal is
 * remembered, not its reason.
 */
export function refusedBefore(name: string): BatonError {
  return new BatonError('conflict', `${name}: this request was already rejected`, {
    fields: { path: 'requestId' },
    hint: 'it will not take effect; use a new request id to try again',
  });
}
