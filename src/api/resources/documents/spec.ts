/**
 * Parses a function document, which has the keys that users write (docs/reference/function-keys.md), into the
 * specification of a revision and the function's settings. Files, HTTP and gRPC use this same validation. The
 * schemas in function-keys/ check each key alone, and this file checks the rules between keys. Every error
 * names the path of the field, what is allowed and the fix.
 *
 * The settings are the keys that belong to the function as a whole, such as `access`, and not to one
 * revision.
 */
import { z } from 'zod';
import type { EnvVar, FunctionSpec } from '../../../core/model/function.ts';
import { defaultGraceMs } from '../../../core/model/functions/grace.ts';
import { asDeclared } from '../../../core/model/functions/one-instance.ts';
import type { SpecPart } from '../../../core/model/functions/revision-keys.ts';
import { defaultTarget } from '../../../core/model/functions/set-keys.ts';
import { asDeployed, type FunctionSettings } from '../../../core/model/functions/settings.ts';
import { secretKeyProblem } from '../../../core/model/functions/secret.ts';
import { boundMessage } from '../../../lib/bounds.ts';
import { BatonError } from '../../../lib/errors.ts';
import { parseImageName, pinnedImage } from '../../../images/image-name.ts';
import type { Digest, FunctionName } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';
import { functionDocument, KEYS_OF_PART, MAP_KEYS, type ParsedKeys } from '../function-keys/document.ts';
import { invalidField, invalidInput } from '../invalid.ts';
import { digestOfParts } from './parts.ts';
import { processProblemOf } from '../function-keys/process-keys.ts';
import { settingsIn } from '../function-keys/settings.ts';
import { demandTag } from '../tags.ts';
import { volumesProblemOf } from '../function-keys/volumes.ts';
import { memoryLimitOf } from '../../../core/model/functions/memory.ts';

/** The keys of planned features. They get an error that names the feature. */
const LATER: Readonly<Record<string, string>> = {
  namespace: 'namespaces',
};

/** A part of a specification as users write it, with maps in place of lists of names and values. */
type Written<Part> = {
  readonly [Key in keyof Part]: Part[Key] extends readonly EnvVar[]
    ? Readonly<Record<string, string>>
    : Part[Key];
};

/** The keys of the deployment, which are not part of the revision. */
export interface DeploymentKeys {
  readonly traffic?: number;
  readonly tag?: string;
}

/**
 * A function document with the defaults that the parser fills in. Optional keys, such as `port`, may be
 * absent.
 */
export type FunctionDocument = { readonly name: string } & DeploymentKeys &
  FunctionSettings &
  Written<FunctionSpec['sandbox']> &
  Written<FunctionSpec['routing']> &
  Written<FunctionSpec['scaling']>;

/** A function document that the parser accepts. */
export type WrittenDocument = Pick<FunctionDocument, 'name' | 'artifact'> &
  Partial<Omit<FunctionDocument, 'resources'>> & {
    readonly resources?: Partial<FunctionDocument['resources']>;
  };

/** A parsed function document. */
export interface FunctionDeployment extends Required<DeploymentKeys> {
  readonly name: FunctionName;
  readonly spec: FunctionSpec;
  /** The settings that the document has, even those at their defaults. */
  readonly settings: FunctionSettings;
}

/** Returns the JSON Schema of function documents, for the OpenAPI document and for written.ts. */
export function functionDocumentSchema(): object {
  // An empty registry leaves out the keys' texts, whose links work only within the manual.
  const schema = z.toJSONSchema(functionDocument, {
    io: 'input',
    unrepresentable: 'any',
    metadata: z.registry(),
  });
  // No key is required: the path of the route has the name, and the artifact of an image in a registry
  // follows from the image's name.
  return { ...schema, required: [] };
}

/**
 * Validates a document in canonical form (written.ts), and fills in the defaults.
 * @param where the prefix of the keys in errors
 * @throws BatonError `invalid-argument` or `unsupported`, whose `fields.path` names the key
 */
export function parseFunctionDocument(document: unknown, where = ''): FunctionDeployment {
  if (document !== null && typeof document === 'object') refuseLater(document, where);
  const result = functionDocument.safeParse(withImage(document, where), { error: boundMessage });
  if (!result.success)
    throw invalidInput(
      result.error,
      where,
      'document',
      'docs/reference/function-keys.md lists the keys, their ranges and defaults',
    );
  // Protobuf does not distinguish an empty list from none, so empty `args`, `processes` and `secrets` become
  // undefined here. An empty `volumes` stays, because it unmounts all volumes.
  const { args, volumes, secrets = [] } = result.data;
  const parsed = {
    ...result.data,
    max: result.data.max || (result.data.stopFirst === true ? 1 : 0),
    args: args?.length === 0 ? undefined : args,
    volumes: volumes?.toSorted(),
    processes: Object.keys(result.data.processes ?? {}).length === 0 ? undefined : result.data.processes,
    secrets: secrets.length === 0 ? undefined : [...new Set(secrets)].sort(),
  };
  const problem =
    volumesProblemOf(parsed) ??
    stopFirstProblemOf(parsed) ??
    problemOf(parsed) ??
    partsProblemOf(parsed) ??
    startProblemOf(parsed) ??
    secretsProblemOf(parsed) ??
    processProblemOf(parsed);
  if (problem !== undefined) throw invalidField(`${where}${problem[0]}`, problem[1], problem[2]);
  const { tag, traffic } = parsed;
  const name = parsed.name as FunctionName;
  if (tag !== '') demandTag(name, tag, `${where}tag`);
  const spec: FunctionSpec = {
    routing: part(parsed, 'routing'),
    sandbox: {
      ...part(parsed, 'sandbox'),
      artifact: parsed.artifact as Digest,
      parts: parsed.parts?.toSorted() as Digest[] | undefined,
    },
    scaling: {
      ...part(parsed, 'scaling'),
      target: parsed.target ?? defaultTarget(parsed.concurrency),
      scaleToZeroGraceMs: parsed.scaleToZeroGraceMs ?? defaultGraceMs(parsed),
    },
  };
  return { name, spec, settings: settingsIn(parsed, where), traffic, tag };
}

/**
 * Adds the runtime and the artifact of a container image. Its artifact is the digest of its manifest, which
 * is required because only a digest always names the same code.
 */
function withImage(document: unknown, where: string): unknown {
  if (document === null || typeof document !== 'object' || !('image' in document)) return document;
  const { image } = document;
  if (typeof image !== 'string') return document;
  const name = parseImageName(image);
  if (name?.digest === undefined)
    throw invalidField(
      `${where}image`,
      name === undefined ? `${JSON.stringify(image.slice(0, 80))} is not an image name` : 'has no digest',
      'write REPOSITORY@sha256:DIGEST; baton deploy and baton apply find the digest of a tag',
    );
  const { repository, digest } = name;
  return { runtime: 'image', artifact: digest, ...document, image: pinnedImage(repository, digest) };
}

/** @throws BatonError `unsupported` for a key of a planned feature */
export function refuseLater(document: object, where: string): void {
  for (const key of Object.keys(document)) {
    const feature = Object.hasOwn(LATER, key) ? LATER[key] : undefined;
    if (feature === undefined) continue;
    throw new BatonError('unsupported', `${where}${key}: ${feature} are not supported yet`, {
      fields: { path: `${where}${key}` },
      hint: 'omit the key',
    });
  }
}

/** Picks the keys that belong to one part of the specification: `sandbox`, `routing` or `scaling`. */
function part<Part extends SpecPart>(
  parsed: ParsedKeys,
  name: Part,
): Pick<ParsedKeys, keyof FunctionSpec[Part] & keyof ParsedKeys> {
  const picked: Record<string, unknown> = {};
  for (const key of KEYS_OF_PART[name]) picked[key] = parsed[key as keyof ParsedKeys];
  return picked as never;
}

type Problem = readonly [path: string, message: string, hint: string];

/** Checks the general rules that involve several keys, and the total sizes of lists. */
function problemOf(parsed: ParsedKeys): Problem | undefined {
  const { runtime, image, entry, command, min, max, env, selector } = parsed;
  if (runtime === 'javascript' && entry === '' && parsed.web !== false)
    return [
      'entry',
      'a javascript function needs an entry module',
      'name a file of the artifact, such as index.mjs',
    ];
  if (entry.startsWith('/') || entry.split('/').includes('..'))
    return ['entry', 'must stay inside the artifact', 'give a relative path without ".."'];
  if (parsed.interpreter !== undefined && runtime !== 'javascript')
    return ['interpreter', 'applies only to a handler', 'remove it, and name the interpreter in the command'];
  if (runtime === 'program' && command.length === 0 && parsed.web !== false)
    return ['command', 'a program needs a command', 'give argv, such as ["python3", "main.py"]'];
  if (image !== undefined && (runtime !== 'image' || !image.endsWith(`:${parsed.artifact}`)))
    return [
      'image',
      `conflicts with this ${runtime === 'image' ? 'artifact' : 'runtime'}`,
      `omit the ${runtime === 'image' ? 'artifact' : 'runtime'}`,
    ];
  if (parsed.affinityHeader !== undefined && parsed.loadBalancing === 'cookie')
    return ['affinityHeader', 'cannot be combined with loadBalancing: cookie', 'remove one of the two'];
  if (max > 0 && max < min)
    return ['max', `${max} is below min ${min}`, 'raise max, lower min, or omit max (0: no limit)'];
  if (env.length > limits.envVars)
    return ['env', `more than ${limits.envVars} variables`, 'pass a file in the artifact'];
  // Sizes allow for three bytes of UTF-8 per character, here and below.
  if (env.reduce((sum, { name: key, value }) => sum + key.length + 3 * value.length, 0) > limits.envBytes)
    return ['env', `more than ${limits.envBytes} bytes`, 'pass a file in the artifact'];
  if (command.reduce((sum, word) => sum + 3 * word.length, 0) > limits.commandLineBytes)
    return ['command', `more than ${limits.commandLineBytes} bytes`, 'put it into a file of the artifact'];
  return selector.length > limits.labels
    ? ['selector', `more than ${limits.labels} labels`, 'use fewer labels']
    : undefined;
}

/**
 * Checks the keys that conflict with `stopFirst`, which stops a function's only sandbox before the next
 * starts.
 */
function stopFirstProblemOf({
  stopFirst,
  min,
  max,
  keepPausedMs = 0,
  clone,
  web,
}: ParsedKeys): Problem | undefined {
  if (stopFirst !== true) return undefined;
  if (web === false)
    return [
      'stopFirst',
      'applies to requests, and web is false',
      'omit it; a process always stops before its replacement starts',
    ];
  if (min > 1 || max > 1)
    return [min > 1 ? 'min' : 'max', 'stopFirst allows only one sandbox', 'set it to 1, or omit stopFirst'];
  if (keepPausedMs > 0)
    return [
      'keepPausedMs',
      'cannot be combined with stopFirst: a paused sandbox keeps its locks',
      'remove one of the two',
    ];
  return clone === true
    ? [
        'clone',
        'cannot be combined with stopFirst: the template is a second instance',
        'remove one of the two',
      ]
    : undefined;
}

/** Checks `parts`, the digests of the archives that make up the artifact. */
function partsProblemOf({ parts, artifact, image }: ParsedKeys): Problem | undefined {
  if (parts === undefined) return undefined;
  if (image !== undefined) return ['parts', 'an image in a registry has none', 'omit them'];
  if (new Set(parts).size < parts.length) return ['parts', 'a digest is listed twice', 'list each part once'];
  const expected = digestOfParts(parts);
  return artifact === expected
    ? undefined
    : ['artifact', 'does not match the parts', `set it to ${expected}`];
}

/** Checks that the keys about starting a sandbox fit its runtime and its limits. */
function startProblemOf(parsed: ParsedKeys): Problem | undefined {
  const { runtime, port, command, args, scratchMiB = 0 } = parsed;
  if (runtime === 'javascript' && port !== undefined)
    return [
      'port',
      'a javascript function does not listen on a port',
      'omit it, or deploy a program that listens',
    ];
  if (runtime === 'javascript' && parsed.signalChildren === true && parsed.processes === undefined)
    return ['signalChildren', 'a handler stops its own children', 'omit it, or deploy a program'];
  if (runtime !== 'image' && args !== undefined)
    return ['args', 'only an image takes args', 'omit it, and add the arguments to the command'];
  if (runtime !== 'image' && parsed.user !== undefined) return ['user', 'only an image has users', 'omit it'];
  if ([...command, ...(args ?? [])].reduce((sum, word) => sum + 3 * word.length, 0) > limits.commandLineBytes)
    return ['args', `more than ${limits.commandLineBytes} bytes`, 'put them into a file of the image'];
  const memoryLimitMiB = memoryLimitOf(parsed);
  if (scratchMiB <= memoryLimitMiB) return undefined;
  return [
    'scratchMiB',
    `${scratchMiB} is above memoryLimitMiB ${memoryLimitMiB}`,
    'raise memoryLimitMiB: files in a jail count as memory',
  ];
}

function secretsProblemOf({ secrets = [], env }: ParsedKeys): Problem | undefined {
  for (const key of secrets) {
    const problem = secretKeyProblem(key);
    if (problem !== undefined) return ['secrets', 'list only the names of secrets', problem];
    if (env.some(({ name }) => name === key))
      return [
        `env.${key}`,
        'is also listed in secrets',
        'remove the variable: its value would be stored in clear',
      ];
  }
  return undefined;
}

/**
 * Converts a specification back to a document that {@link parseFunctionDocument} accepts, so the output of
 * `get -o yaml` can be applied again.
 */
export function toFunctionDocument(
  of: Pick<FunctionDeployment, 'name' | 'spec'> &
    DeploymentKeys & { readonly settings?: FunctionSettings | undefined },
): FunctionDocument {
  const { name, spec: stored, settings, ...deployment } = of;
  const spec = asDeclared(stored);
  // The parts (the artifact's archives) are omitted, because the leader finds them by `artifact`. A client
  // that does not know the key would leave it unchanged when it deploys other code. `volumeIds` and `setKeys`
  // are the cluster's own records.
  const { parts: _parts, volumeIds: _ids, setKeys: _set, ...shown } = spec.sandbox;
  const document: Record<string, unknown> = {
    name,
    ...shown,
    ...spec.routing,
    ...spec.scaling,
    ...(settings && asDeployed(settings)),
    ...deployment,
  };
  for (const key of MAP_KEYS) {
    const pairs = document[key] as readonly EnvVar[];
    document[key] = Object.fromEntries(pairs.map(({ name: label, value }) => [label, value]));
  }
  return document as unknown as FunctionDocument;
}
