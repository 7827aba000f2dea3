/**
 * The keys of a revision, by the part of the specification that has them. Version checks, short forms and the
 * optional fields of the codecs are derived from this table. The client and the leader refuse a new key while
 * a replica runs the last release. A new sandbox key keeps the function off such workers, and a new routing
 * key is refused while such a data plane is live.
 *
 * The last release is the one before this one, and a capability names a feature that it lacks. A document is
 * a specification as users write it, and a short form is a key of it that takes a unit, such as `timeout:
 * 30s` for `timeoutMs`.
 *
 * To add a key (`git grep -l scratchMiB` shows an example):
 *
 * 1. Add an `optional` or `repeated` field to its part in proto/baton/v1/common.proto, and to
 *    `FunctionDocument` in proto/baton/api/v1/api.proto. Never reuse a field number. Run `npm run proto`.
 * 2. Add an optional property in function.ts: to `RoutingSpec` (data planes), `SandboxSpec` (workers) or
 *    `ScalingSpec` (the leader). The build now fails until the key has a row and a schema.
 * 3. Add its row here, with a new capability (capabilities.ts) as `since`. `Key` documents the other fields.
 * 4. Add its range and its text for the manual to the same part in api/resources/function-keys, with
 *    `.optional()` and no default, which would change the hashes of stored functions. Apply the default in
 *    the code that reads the key. Refuse conflicts with other keys in api/resources/documents/spec.ts.
 * 5. Read the key in its role. A limit of a jail goes into sandbox/jail/jail.ts, and cgroups.ts or
 *    jail-folder.ts. Clones get their limits separately, in clone-site.ts. Test both, in jail.test.ts and
 *    clones.test.ts of test/integration/jail.
 * 6. Extend the tests that list keys. test/golden/wire/command-versions.txt needs the field with its version.
 *    test/unit/api/spec.test.ts needs a value in the
 *    document that has every key, and test/unit/wire/arbitraries/values.ts a generator of its values.
 * 7. `--set` and baton.yaml need no change. For a flag of its own, such as `--stop-first`, declare it in
 *    cli/deploy/project/setting-flags.ts, and map it to the key in settings.ts beside it. A value that it
 *    implies for another key goes into format-keys.ts there, and that key into this folder's set-keys.ts.
 * 8. Run `npm run docs`, add a line to CHANGELOG.md, and describe its use on the feature's page. A special
 *    written form also needs a line in test/unit/docs/project-schema.ts.
 */
import { versionOfFeatures, type CapabilityName, type Feature } from '../capabilities.ts';
import { EGRESS, type FunctionSpec, type PlacementStrategy, type SandboxSpec } from '../function.ts';

interface Key<Value> {
  /** Whether every revision has the key. All other keys are optional in the codecs. */
  readonly isRequired?: true;
  /** The capability of a key that the last release lacks. */
  readonly since?: CapabilityName;
  /** The values that the last release lacks although it has the key, with their capabilities. */
  readonly laterValues?: { readonly [Name in Value & string]?: CapabilityName | undefined };
  /**
   * The short form that stands for the key in documents, with a value that has a unit. For an object, it maps
   * each short form to its field.
   */
  readonly short?: string | Readonly<Record<string, string>>;
  /** The key's proto field is `repeated`, so an empty list arrives as no list. */
  readonly isList?: true;
  /** The key's proto field is a map of messages, so an empty map arrives as no map. */
  readonly isMap?: true;
  /** The field that is true for an empty list, if that differs from no list. */
  readonly emptyFlag?: string;
  /** The only values that the codec accepts. */
  readonly oneOf?: readonly string[];
}

/** The facts that the codecs need about an optional key of this type. */
type Encoding<Value> = [Value] extends [readonly unknown[]]
  ? { readonly isList: true }
  : [Value] extends [string]
    ? string extends Value
      ? unknown
      : { readonly oneOf: readonly Value[] }
    : [Value] extends [object]
      ? { readonly isMap: true }
      : unknown;

/**
 * The table's rows for one part. Only the keys of the first release are required, because a later key with a
 * default would change the hashes of stored functions.
 */
type Rows<Part> = {
  readonly [Name in keyof Required<Part>]: Key<NonNullable<Part[Name]>> &
    (undefined extends Part[Name]
      ? { readonly isRequired?: never } & Encoding<NonNullable<Part[Name]>>
      : { readonly isRequired: true });
};

export type SpecPart = keyof FunctionSpec;

const REQUIRED = { isRequired: true } as const;

/**
 * The capability of each placement policy, or undefined if every supported release has the policy. Replicas
 * without it could not decode the name, so they cause a refusal of the deployment.
 */
const PLACEMENT_CAPABILITIES: Readonly<Record<PlacementStrategy, CapabilityName | undefined>> = {
  'least-allocated': undefined,
  'bin-packing': undefined,
  random: undefined,
  'round-robin': undefined,
  'artifact-locality': undefined,
};

const TABLE: { readonly [Part in SpecPart]: Rows<FunctionSpec[Part]> } = {
  sandbox: {
    runtime: REQUIRED,
    artifact: REQUIRED,
    artifactBytes: REQUIRED,
    entry: REQUIRED,
    command: REQUIRED,
    env: REQUIRED,
    resources: { ...REQUIRED, short: { memory: 'memoryMiB', cpu: 'cpuMillis' } },
    memoryLimitMiB: { short: 'memoryLimit' },
    ready: {},
    image: {},
    egress: { oneOf: EGRESS },
    port: {},
    args: { isList: true },
    startTimeoutMs: { short: 'startTimeout' },
    scratchMiB: { short: 'scratch' },
    hostPorts: { isList: true, emptyFlag: 'noHostPorts' },
    user: {},
    keepPausedMs: { short: 'keepPaused' },
    clone: {},
    allowSharedRandomness: {},
    signalChildren: {},
    volumes: { isList: true, emptyFlag: 'noVolumes' },
    volumeIds: {},
    setKeys: {},
    parts: { isList: true },
    interpreter: {},
    defaults: {},
    secrets: { isList: true },
    secretsStamp: {},
  },
  routing: {
    timeoutMs: { ...REQUIRED, short: 'timeout' },
    queueTimeoutMs: { ...REQUIRED, short: 'queueTimeout' },
    concurrency: REQUIRED,
    loadBalancing: REQUIRED,
    bufferBodyMiB: { short: 'bufferBody' },
    affinityHeader: {},
    web: {},
    stopFirst: {},
  },
  scaling: {
    target: REQUIRED,
    targetUtilizationPct: REQUIRED,
    min: REQUIRED,
    max: REQUIRED,
    initial: REQUIRED,
    activation: REQUIRED,
    stableWindowMs: { ...REQUIRED, short: 'stableWindow' },
    panicWindowPct: REQUIRED,
    panicThresholdPct: REQUIRED,
    maxScaleUpRate: REQUIRED,
    maxScaleDownRate: REQUIRED,
    scaleDownDelayMs: { ...REQUIRED, short: 'scaleDownDelay' },
    scaleToZeroGraceMs: { ...REQUIRED, short: 'scaleToZeroGrace' },
    burstCapacity: REQUIRED,
    placement: { ...REQUIRED, laterValues: PLACEMENT_CAPABILITIES },
    selector: REQUIRED,
    packaging: {},
    release: {},
    releaseTimeoutMs: { short: 'releaseTimeout' },
    processes: { isMap: true },
  },
};

export interface RevisionKey extends Key<unknown> {
  readonly part: SpecPart;
  readonly name: string;
  /** The key's field in the generated messages, which spell `MiB` as `Mib`. */
  readonly field: string;
}

export const REVISION_KEYS: readonly RevisionKey[] = Object.entries(TABLE).flatMap(([part, rows]) =>
  Object.entries<Key<unknown>>(rows).map(([name, row]) => ({
    part: part as SpecPart,
    name,
    field: name.replace(/MiB$/, 'Mib'),
    ...row,
  })),
);

/** The keys that came after the first release. */
export const OPTIONAL_KEYS: readonly RevisionKey[] = REVISION_KEYS.filter((key) => key.isRequired !== true);

const VERSIONED_KEYS = REVISION_KEYS.filter((key) => (key.since ?? key.laterValues) !== undefined);

export const valueOfKey = (part: object, { name }: RevisionKey): unknown =>
  (part as Readonly<Record<string, unknown>>)[name];

/** Returns the keys and values that these parts of a specification use, and that the last release lacks. */
export function featuresOf(parts: Partial<FunctionSpec>): Feature[] {
  return VERSIONED_KEYS.flatMap((key) => {
    const value = valueOfKey(parts[key.part] ?? {}, key);
    const laterValues: Readonly<Record<string, CapabilityName | undefined>> = key.laterValues ?? {};
    const since = value === undefined ? undefined : (laterValues[value as string] ?? key.since);
    return since === undefined ? [] : [{ name: key.name, since }];
  });
}

/** Returns the lowest version of a worker that can run the sandbox, or 0 if any will do. */
export function workerVersionOf(sandbox: SandboxSpec): number {
  return versionOfFeatures(featuresOf({ sandbox }));
}
