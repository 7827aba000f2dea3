/** Builds metadata commands for tests. Each gets a new request id, unless the test passes one. */
import type { FunctionSpecOfFormat1 } from '../../../src/core/model/functions/format-1.ts';
import type {
  DeleteFunction,
  Deployment,
  MetadataCommand,
  PutFunction,
  PutFunctionOfFormat1,
  RequestId,
  RouteFunction,
} from '../../../src/core/model/metadata.ts';
import { digest, functionName } from '../../../src/lib/ids.ts';
import { oldFunctionSpec } from '../../fixtures/functions.ts';

export type Mutation = Exclude<MetadataCommand, { kind: 'no-op' }>;

export interface CommandOptions {
  readonly request?: readonly [base: number, nonce: string];
  readonly ifGeneration?: number | undefined;
}

export interface VersionOptions extends CommandOptions {
  /** The version of the code. Commands with equal versions have equal specifications. */
  readonly version?: number;
}

export interface PutOptions extends VersionOptions, Partial<Deployment> {
  readonly percent?: number;
  readonly tag?: string;
}

let issued = 0;

/** The default request id has a base far ahead of the log, so that it never expires. */
function commonOf({
  request,
  ifGeneration,
}: CommandOptions): Pick<PutFunction, 'requestId' | 'ifGeneration'> {
  const [base, nonce] = request ?? [1_000_000, `own-${++issued}`];
  const requestId: RequestId = { base, nonce };
  return { requestId, ifGeneration };
}

/** Returns the digest of this version of the code. */
export const artifactOf = (version: number): ReturnType<typeof digest> =>
  digest(version.toString(16).padStart(64, '0'));

export function put(name: string, options: PutOptions = {}): PutFunction {
  const { version = 1, percent = 100, tag = '', epoch = 0, createdMs = 0, keep = 10 } = options;
  return {
    kind: 'put-function',
    ...commonOf(options),
    name: functionName(name),
    spec: oldFunctionSpec({ sandbox: { artifact: artifactOf(version) } }),
    origin: '',
    percent,
    tag,
    deployment: { epoch, createdMs, keep },
  };
}

export interface RouteOptions extends CommandOptions {
  /** The percentages, by revision number. */
  readonly routes?: 'back' | Readonly<Record<number, number>>;
  /** The revision numbers, by tag. The number 0 removes the tag. */
  readonly tags?: Readonly<Record<string, number>>;
}

export function route(name: string, { routes, tags = {}, ...options }: RouteOptions): RouteFunction {
  const percentages = Object.entries(typeof routes === 'object' ? routes : {});
  return {
    kind: 'route-function',
    ...commonOf(options),
    name: functionName(name),
    routes:
      typeof routes === 'object'
        ? percentages.map(([number, percent]) => ({ number: Number(number), percent }))
        : (routes ?? 'keep'),
    tags: Object.entries(tags).map(([tag, number]) => ({ name: tag, number })),
  };
}

export function remove(name: string, options: CommandOptions = {}): DeleteFunction {
  return { kind: 'delete-function', ...commonOf(options), name: functionName(name) };
}

export function putOfFormat1(name: string, options: VersionOptions = {}): PutFunctionOfFormat1 {
  const { routing, sandbox, scaling: all } = put(name, options).spec;
  const { placement, selector, ...scaling } = all;
  const { concurrency: containerConcurrency, ...routed } = routing;
  // The samples use only values that format 1 had.
  const spec = {
    name: functionName(name),
    ...sandbox,
    ...routed,
    containerConcurrency,
    scaling,
    placement,
    selector,
  } as FunctionSpecOfFormat1;
  return { kind: 'put-function-1', ...commonOf(options), spec };
}
