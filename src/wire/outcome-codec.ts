/** Codecs for the outcomes that snapshots remember with each request id. */
import type { MetadataOutcome } from '../core/model/metadata.ts';
import { unreachable } from '../lib/assert.ts';
import { functionName, functionUid } from '../lib/ids.ts';
import type * as wire from './gen/baton/v1/metadata.ts';

type Outcome = NonNullable<wire.MetadataOutcome['outcome']>;

export function outcomeTo(outcome: MetadataOutcome): Outcome {
  switch (outcome.kind) {
    case 'put':
      return { $case: 'put', value: outcome };
    case 'deleted':
      return { $case: 'deleted', value: outcome };
    case 'generation-mismatch':
      return { $case: 'generationMismatch', value: outcome };
    case 'no-revision':
      return { $case: 'noRevision', value: outcome };
    case 'route-taken':
      return { $case: 'routeTaken', value: outcome };
    case 'host-closed':
      return { $case: 'hostClosed', value: outcome };
    case 'too-many-routes':
      return { $case: 'tooManyRoutes', value: {} };
    case 'not-found':
      return { $case: 'notFound', value: {} };
    case 'too-many-functions':
      return { $case: 'tooManyFunctions', value: {} };
    case 'too-many-tags':
      return { $case: 'tooManyTags', value: {} };
    case 'done':
      return { $case: 'done', value: {} };
    case 'token-exists':
      return { $case: 'tokenExists', value: {} };
    case 'too-many-tokens':
      return { $case: 'tooManyTokens', value: {} };
    case 'no-key':
      return { $case: 'noKey', value: {} };
    case 'key-exists':
      return { $case: 'keyExists', value: {} };
    case 'too-many-keys':
      return { $case: 'tooManyKeys', value: {} };
    case 'too-many-secrets':
      return { $case: 'tooManySecrets', value: {} };
    case 'out-of-order':
      return { $case: 'outOfOrder', value: {} };
    case 'request-expired':
      return { $case: 'requestExpired', value: {} };
    case 'request-id-reused':
      return { $case: 'requestIdReused', value: {} };
    default:
      return unreachable(outcome, 'outcome');
  }
}

export function outcomeFrom(outcome: Outcome): MetadataOutcome {
  switch (outcome.$case) {
    case 'put': {
      const { uid, generation, specIndex, revision, unchanged } = outcome.value;
      return {
        kind: 'put',
        uid: functionUid(uid),
        generation,
        specIndex,
        ...(revision === undefined ? {} : { revision }),
        ...(unchanged === true ? { unchanged } : {}),
      };
    }
    case 'deleted':
      return { kind: 'deleted', uid: functionUid(outcome.value.uid), specIndex: outcome.value.specIndex };
    case 'generationMismatch':
      return { kind: 'generation-mismatch', generation: outcome.value.generation };
    case 'noRevision':
      return { kind: 'no-revision', number: outcome.value.number };
    case 'routeTaken':
      return { kind: 'route-taken', route: outcome.value.route, owner: functionName(outcome.value.owner) };
    case 'hostClosed':
      return { kind: 'host-closed', host: outcome.value.host };
    case 'tooManyRoutes':
      return { kind: 'too-many-routes' };
    case 'notFound':
      return { kind: 'not-found' };
    case 'tooManyFunctions':
      return { kind: 'too-many-functions' };
    case 'tooManyTags':
      return { kind: 'too-many-tags' };
    case 'done':
      return { kind: 'done' };
    case 'tokenExists':
      return { kind: 'token-exists' };
    case 'tooManyTokens':
      return { kind: 'too-many-tokens' };
    case 'noKey':
      return { kind: 'no-key' };
    case 'keyExists':
      return { kind: 'key-exists' };
    case 'tooManyKeys':
      return { kind: 'too-many-keys' };
    case 'tooManySecrets':
      return { kind: 'too-many-secrets' };
    case 'outOfOrder':
      return { kind: 'out-of-order' };
    case 'requestExpired':
      return { kind: 'request-expired' };
    case 'requestIdReused':
      return { kind: 'request-id-reused' };
    default:
      return unreachable(outcome, 'outcome');
  }
}
