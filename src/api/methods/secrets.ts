/**
 * The API calls for the secrets of functions, and for the key that encrypts them. A change takes effect at
 * once, or is staged, which means that it waits for the function's next deployment. No reply and no error
 * contains a value. Each export is the record of one call (see call.ts).
 */
import { z } from 'zod';
import {
  differingKeys,
  findSecret,
  nextSecrets,
  type FunctionSecrets,
} from '../../core/model/functions/secret.ts';
import { reaches } from '../../core/model/cluster/token.ts';
import { limits } from '../../lib/limits.ts';
import * as api from '../../wire/gen/baton/api/v1/api.ts';
import { invalidField } from '../resources/invalid.ts';
import { bytesOf, pageOf } from '../resources/pages.ts';
import { keysOfReplicas } from '../resources/replica-keys.ts';
import { parseRequestId } from '../resources/request-id.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import { secretWarnings } from '../resources/secret-warnings.ts';
import { databasesOf } from '../resources/views/function-views.ts';
import type { SecretsRequest } from '../server/backend.ts';
import type { Call, CallContext } from './call.ts';
import { flag, jsonBody, type Body } from './http-input.ts';
import { checkedInputs, copiesOf, demandKey, valueOf } from './secret-inputs.ts';

const query = {
  stage: flag('keeps the change for the next deployment', false),
  trial: flag('starts each revision with traffic or a tag once with the change before it is stored', true),
};

interface WrittenValue {
  readonly value?: string | undefined;
  readonly base64?: string | undefined;
  readonly asFile?: boolean | undefined;
}

const valueShape = (): {
  value: z.ZodOptional<z.ZodString>;
  base64: z.ZodOptional<z.ZodBase64>;
  asFile: z.ZodOptional<z.ZodBoolean>;
} => ({
  value: z.string().optional().describe('the value as text'),
  base64: z.base64().optional().describe('instead of `value`: any bytes'),
  asFile: z
    .boolean()
    .optional()
    .describe(
      'the variable holds the path of a file with the value; default: as before, false for a new secret',
    ),
});

/**
 * Declares a body with values of secrets. It replaces the error of JSON.parse, which quotes the text around a
 * mistake and so could show a value.
 */
function valuesBody<Parsed>(
  body: Body<Parsed>,
  secretsOf: (parsed: Parsed, key: string) => Readonly<Record<string, WrittenValue>>,
): Body<Partial<api.SetSecretsRequest>> {
  return {
    ...body,
    decode: (json) => {
      try {
        return JSON.parse(json) as unknown;
      } catch {
        throw invalidField('body', 'not JSON', 'send a JSON object');
      }
    },
    parse: (json, path) => ({
      secrets: Object.entries(secretsOf(body.parse(json, path), path['key'] ?? '')).map(inputOf),
    }),
  };
}

function inputOf([key, { value, base64, asFile }]: [string, WrittenValue]): api.SecretInput {
  if ((value === undefined) === (base64 === undefined))
    throw invalidField('value', 'missing, or given twice', 'send either value or base64');
  return {
    key,
    asFile,
    value: value === undefined ? Buffer.from(base64 ?? '', 'base64') : Buffer.from(value),
  };
}

export const setSecrets: Call<'setSecrets'> = {
  role: 'deploy',
  action: 'set secrets',
  mutates: true,
  timeoutMs: limits.imageDeploymentMs,
  handsOver: ({ name }) => name,
  audit: ({ secrets, copy, stage }) => ({
    action: stage ? 'stage-secrets' : 'set-secrets',
    detail: [
      ...secrets.map(({ key }) => key),
      ...(copy?.keys.map((key) => `${key} of ${copy.from}`) ?? []),
    ].join(', '),
  }),
  http: [
    {
      route: 'PUT /v1/functions/{name}/secrets/{key}',
      operation: 'setSecret',
      summary: 'Sets a secret, and responds when no request gets the earlier value',
      query,
      body: valuesBody(jsonBody('required', 'send {"value": "…"}', valueShape), (one, key) => ({
        [key]: one,
      })),
    },
    {
      route: 'POST /v1/functions/{name}/secrets',
      operation: 'setSecrets',
      summary: 'Sets several secrets in one rollout; the others stay',
      query,
      body: valuesBody(
        jsonBody('required', 'send {"secrets": {"KEY": {"value": "…"}}}', () => ({
          secrets: z.record(z.string(), z.strictObject(valueShape())).describe('values by key'),
        })),
        ({ secrets }) => secrets,
      ),
    },
  ],
  async handle(request, context) {
    const name = reachedName(context.by, request.name);
    const inputs = [...request.secrets, ...(request.copy ? await copiesOf(request.copy, context) : [])];
    return change(request, { name, inputs: checkedInputs(inputs), remove: [] }, context);
  },
};

export const deleteSecret: Call<'deleteSecret'> = {
  role: 'deploy',
  action: 'delete secrets',
  mutates: true,
  timeoutMs: limits.imageDeploymentMs,
  handsOver: ({ name }) => name,
  audit: ({ key, stage }) => ({ detail: stage ? `${key}, staged` : key }),
  http: [{ route: 'DELETE /v1/functions/{name}/secrets/{key}', summary: 'Deletes a secret', query }],
  handle(request, context) {
    const name = reachedName(context.by, request.name);
    demandKey(request.key);
    return change(request, { name, inputs: [], remove: [request.key] }, context);
  },
};

export const listSecrets: Call<'listSecrets'> = {
  role: 'view',
  paged: ['rows'],
  http: [
    {
      route: 'GET /v1/functions/{name}/secrets',
      operation: 'listSecrets',
      summary: 'Lists the secrets of a function, without values',
    },
    {
      route: 'GET /v1/secrets',
      operation: 'listAllSecrets',
      summary: 'Lists the secrets of all functions, without values',
    },
  ],
  async handle(request, { backend, by }) {
    const wanted = request.name === '' ? undefined : reachedName(by, request.name);
    const { secrets } = (await backend.read()).tables;
    const all =
      wanted === undefined ? secrets.list().filter(({ name }) => reaches(by, name)) : [secrets.of(wanted)];
    return pageOf(
      all.flatMap(rowsOf),
      request,
      ({ name, key, state }) => `${name} ${key} ${state}`,
      (row) => bytesOf(api.Secret, row),
    );
  },
};

/** Returns which key protects the secrets, and which keys each replica has in its key file. */
export const getSecretsKey: Call<'getSecretsKey'> = {
  role: 'operate',
  action: 'read the key ids',
  needsAllNames: true,
  http: [
    {
      route: 'GET /v1/secrets-key',
      summary: 'Returns the id of the key in use, and the key ids of each replica',
    },
  ],
  async handle(_request, context) {
    const key = (await context.backend.read()).tables.secrets.dataKeys.at(-1)?.wrappedBy ?? '';
    return { key, replicas: await keysOfReplicas(context) };
  },
};

/** Returns the ids of the keys that the called replica has. `keysOfReplicas` calls it on each replica. */
export const getReplicaKeys: Call<'getReplicaKeys'> = {
  role: 'operate',
  action: 'read the key ids',
  needsAllNames: true,
  isBetweenReplicas: true,
  http: [],
  isLocal: () => true,
  handle: (_request, { backend }) => ({ id: backend.self.id, ...backend.secrets.keys.here() }),
};

export const rotateSecretsKey: Call<'rotateSecretsKey'> = {
  role: 'operate',
  action: 'rotate the key',
  needsAllNames: true,
  mutates: true,
  http: [
    {
      route: 'POST /v1/secrets-key/rotate',
      summary:
        'Encrypts the secrets with the first key of the key file; on hosts of `baton host`, with a new key',
      query: { skipUnreachable: flag('does not check the key files of replicas that are down', false) },
    },
  ],
  async handle({ requestId, skipUnreachable }, context) {
    const { backend, by } = context;
    const check = async (): Promise<api.ReplicaKeys[]> =>
      (await keysOfReplicas(context)).filter(({ isReachable }) => isReachable || !skipUnreachable);
    const id = parseRequestId(requestId, by);
    await backend.hosts.addSecretsKey(id, by);
    return backend.secrets.keys.rotate(id, check, by);
  },
};

/** Sets and removes secrets of one function, and builds the reply of `setSecrets` and `deleteSecret`. */
async function change(
  {
    requestId,
    stage,
    trial = true,
    begunAt,
  }: Pick<api.SetSecretsRequest, 'requestId' | 'stage' | 'trial' | 'begunAt'>,
  { name, inputs, remove }: Pick<SecretsRequest, 'name' | 'remove'> & { inputs: readonly api.SecretInput[] },
  context: CallContext,
): Promise<api.ChangeSecretsReply> {
  const { backend, by } = context;
  const id = parseRequestId(requestId, by);
  const state = await backend.read();
  const stored = state.tables.secrets.of(name);
  // A secret inherits `asFile` from the first match in `before`. So a staged change looks at the staged
  // values first, and an immediate one at the live values.
  const before = stage ? [...nextSecrets(stored), ...stored.live] : [...stored.live, ...nextSecrets(stored)];
  const set = inputs.map((input) => valueOf(input, findSecret(before, input.key)));
  const request = { name, set, remove, requestId: id, stage, trial, begunAt };
  const result = await backend.secrets.change(request, () => keysOfReplicas(context), by);
  const rows = rowsOf(result.secrets);
  return {
    name,
    rows: set.flatMap(({ key }) => rows.findLast((row) => row.key === key) ?? []),
    unchanged: result.isUnchanged,
    deployed: result.isDeployed,
    laggards: result.laggards,
    trialSkipped: result.trialSkipped,
    warnings: secretWarnings(request, before, state.get(name)),
    discardedDatabases: databasesOf(result.discardedDatabases),
  };
}

/**
 * Returns the rows of a function's secrets. A key with a staged change has a row for that, besides the row of
 * its live value.
 */
function rowsOf(secrets: FunctionSecrets): api.Secret[] {
  const { name, live } = secrets;
  const next = nextSecrets(secrets);
  const pending = differingKeys(live, next).flatMap((key) => {
    const staged = findSecret(next, key);
    const secret = staged ?? findSecret(live, key);
    return secret === undefined ? [] : [{ ...secret, state: staged ? 'staged' : 'staged-delete' }];
  });
  return [...live.map((secret) => ({ ...secret, state: 'live' })), ...pending]
    .map(({ key, version, updatedMs, asFile, state, bytes }) => ({
      name,
      key,
      version,
      updatedMs,
      asFile,
      state,
      hasValue: bytes > 0,
    }))
    .sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key));
}
