/**
 * Tracks which keys of a revision its user has set. baton fills in a value for some keys, the filled keys,
 * even if the user wrote none. So a revision also stores the list `setKeys`
 * (docs/internals/adr/0089-layers-and-set-keys.md). Any other key is set if it is present. A document is a
 * function's specification as users write it.
 */
import { DEFAULT_TARGET, type RoutingSpec, type SandboxSpec, type ScalingSpec } from '../function.ts';
import { DEFAULT_STABLE_WINDOW_MS, defaultGraceMs } from './grace.ts';
import { DEFAULT_CPU_MILLIS, DEFAULT_MEMORY_MIB } from './resources.ts';

type Document = Readonly<Record<string, unknown>>;

/** The defaults that depend on no other key. */
export const FIXED_DEFAULTS = {
  timeoutMs: 60_000,
  queueTimeoutMs: 30_000,
  concurrency: 0,
  loadBalancing: 'two-choices',
  targetUtilizationPct: 70,
  min: 0,
  max: 0,
  initial: 0,
  activation: 1,
  panicWindowPct: 10,
  panicThresholdPct: 200,
  maxScaleUpRate: 1_000,
  maxScaleDownRate: 2,
  scaleDownDelayMs: 0,
  burstCapacity: 200,
  placement: 'default',
} as const;

/** The keys that baton fills in. Backups refer to them by position, so add new ones at the end. */
export const FILLED_KEYS = [
  'timeoutMs',
  'queueTimeoutMs',
  'concurrency',
  'loadBalancing',
  'bufferBodyMiB',
  'resources.cpuMillis',
  'resources.memoryMiB',
  'target',
  'targetUtilizationPct',
  'min',
  'max',
  'initial',
  'activation',
  'stableWindowMs',
  'panicWindowPct',
  'panicThresholdPct',
  'maxScaleUpRate',
  'maxScaleDownRate',
  'scaleDownDelayMs',
  'scaleToZeroGraceMs',
  'burstCapacity',
  'placement',
] as const;

export type FilledKey = (typeof FILLED_KEYS)[number];

/**
 * Unless the user sets these keys, baton detects, derives or measures them. So setting one has an effect even
 * at its present value.
 */
export const ADAPTIVE_KEYS: readonly FilledKey[] = [
  'queueTimeoutMs',
  'concurrency',
  'bufferBodyMiB',
  'resources.cpuMillis',
  'resources.memoryMiB',
  'target',
  'max',
  'scaleToZeroGraceMs',
];

/**
 * A revision's specification. Two parts are optional, because a worker has only `sandbox`, and asks only
 * about its keys.
 */
interface Parts {
  readonly sandbox: Pick<SandboxSpec, 'resources' | 'setKeys' | 'keepPausedMs'>;
  readonly routing?: RoutingSpec;
  readonly scaling?: ScalingSpec;
}

/**
 * Whether the user set the key. In a revision without the list, a value that equals the default counts as not
 * set.
 */
export function isSet(spec: Parts, key: FilledKey): boolean {
  const { setKeys } = spec.sandbox;
  return setKeys === undefined
    ? differsFromDefault(filledKeysOf(spec), key)
    : setKeys.split(' ').includes(key);
}

/**
 * Returns a part of the specification in the form of a document. It includes the filled keys, and
 * `keepPausedMs`, on which one of their defaults depends.
 */
export function filledKeysOf({ sandbox, routing, scaling }: Parts): Document {
  const { resources, keepPausedMs } = sandbox;
  return { resources, keepPausedMs, ...routing, ...scaling };
}

export function differsFromDefault(document: Document, key: FilledKey): boolean {
  const value = filledValue(document, key);
  return value !== undefined && value !== defaultValue(document, key);
}

export function filledValue(document: Document, key: FilledKey): unknown {
  const [outer = '', inner] = key.split('.');
  return inner === undefined ? document[outer] : (document[outer] as Document | undefined)?.[inner];
}

function defaultValue(document: Document, key: FilledKey): unknown {
  if (key === 'target') return defaultTarget(Number(document['concurrency'] ?? 0));
  if (key === 'scaleToZeroGraceMs') return defaultGraceMs(document);
  if (key === 'stableWindowMs') return DEFAULT_STABLE_WINDOW_MS;
  if (key === 'resources.cpuMillis') return DEFAULT_CPU_MILLIS;
  if (key === 'resources.memoryMiB') return DEFAULT_MEMORY_MIB;
  return key === 'bufferBodyMiB' ? undefined : FIXED_DEFAULTS[key];
}

/**
 * Returns the default of `target`, which is the concurrency limit. Without a limit it is Knative's default.
 */
export function defaultTarget(concurrency: number): number {
  return concurrency > 0 ? concurrency : DEFAULT_TARGET;
}

export function presentKeys(document: Document): readonly FilledKey[] {
  return FILLED_KEYS.filter((key) => filledValue(document, key) !== undefined);
}

/**
 * Guesses whether a document was read from a cluster and not written by hand, because it has about three
 * quarters of the filled keys. Their presence then does not show that the user chose them.
 */
export function isReadBack(present: readonly FilledKey[]): boolean {
  return present.length >= Math.floor(FILLED_KEYS.length * 0.75);
}
