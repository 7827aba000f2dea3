/**
 * Validates the API's request for a deployment, and converts it to the backend's `PutRequest`, for the
 * handlers in functions.ts.
 */
import { splitAddress } from '../../core/model/functions/address.ts';
import { presentKeys } from '../../core/model/functions/set-keys.ts';
import type { FunctionName } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { parseAuthor } from '../resources/audit.ts';
import { planOf } from '../resources/canary.ts';
import { demandOnlySettings, documentFromWire } from '../resources/documents/document.ts';
import { invalidField } from '../resources/invalid.ts';
import { parseRequestId } from '../resources/request-id.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import { parseFunctionDocument } from '../resources/documents/spec.ts';
import type { PutRequest } from '../server/backend.ts';
import type { CallContext } from './call.ts';
import { withDeployedSecrets } from './secret-inputs.ts';

/** Parses the request, resolves its artifact, and adds the secrets that come with it. */
export function putRequestOf(request: api.PutFunctionRequest, context: CallContext): Promise<PutRequest> {
  const parsed = parsePutRequest(request, context);
  const sandbox = context.backend.parts.resolve(parsed.spec.sandbox, context.by);
  return withDeployedSecrets({ ...parsed, spec: { ...parsed.spec, sandbox } }, request.secrets, context);
}

/**
 * Parses the request, without looking at its artifact or its secrets. A canary, if there is one, moves the
 * traffic to the new revision in steps.
 */
export function parsePutRequest(request: api.PutFunctionRequest, context: CallContext): PutRequest {
  const { by } = context;
  if (request.function === undefined)
    throw invalidField('function', 'missing', 'send a function document (docs/reference/function-keys.md)');
  const { origin = '' } = request;
  if (origin.length > limits.originChars)
    throw invalidField('origin', `longer than ${limits.originChars} characters`, 'shorten it, or omit it');
  demandOnlySettings(request.function);
  // The key `defaults` has no effect, so any value is valid.
  const document = documentFromWire({ ...request.function, defaults: undefined });
  const { name, spec, settings, traffic, tag } = parseFunctionDocument(document, 'function.');
  const canary = planOf(request);
  if (canary !== undefined && traffic !== 100)
    throw invalidField('canary', 'cannot be combined with traffic', 'remove one of the two');
  if (canary !== undefined && spec.routing.web === false)
    throw invalidField('canary', 'needs requests to judge, and web is false', 'remove one of the two');
  if (by.prefix !== '') demandOwn(context, name);
  return {
    requestId: parseRequestId(request.requestId, by),
    ifGeneration: request.ifGeneration,
    begunAt: request.begunAt,
    ...(request.releaseId !== undefined && { releaseId: parseRequestId(request.releaseId, by) }),
    name,
    spec,
    origin,
    author: parseAuthor(by.name, request),
    percent: canary?.steps[0] ?? traffic,
    ...(canary && { canary }),
    tag,
    trial: request.trial,
    written: writtenKeysOf(document, request),
    ...(request.inheritedSettings && { inheritedSettings: request.inheritedSettings.keys }),
    ...(request.function.settings && { settings }),
  };
}

/**
 * Returns which of the keys that have defaults the document contains (`present`), and which of those the
 * client lists as set by the user, copied from an exported file, or added by flags.
 */
function writtenKeysOf(
  document: Readonly<Record<string, unknown>>,
  { setKeys, addedKeys, copiedKeys }: api.PutFunctionRequest,
): PutRequest['written'] {
  const present = presentKeys(document);
  // A client of a later release may list further keys, which are dropped.
  const among = (list: api.SetKeys | undefined): readonly string[] | undefined =>
    list && present.filter((key) => list.keys.includes(key));
  return { present, set: among(setKeys), copied: among(copiedKeys), added: among(addedKeys) };
}

/**
 * Checks that a token with a prefix, which limits it to the names that begin with that, may deploy under this
 * name.
 */
function demandOwn({ by }: CallContext, name: FunctionName): void {
  reachedName(by, name);
  // A name such as shop--next would get the requests for the tag `next` of the function shop. So the token
  // must also be allowed to access shop, and the prefix shop-- is not enough.
  reachedName(by, splitAddress(name)?.name ?? name);
}
