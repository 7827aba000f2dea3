/** The functions that a SAM template or a serverless.yml declares, and the readers that both formats share. */
import type { LambdaRoute } from '../../lib/formats.ts';
import type { Field } from './field.ts';

export interface DeclaredRoute extends Omit<LambdaRoute, 'target'> {
  /** In the form of baton's key `cors`. */
  readonly cors?: object | undefined;
}

export interface DeclaredFunction {
  /** Its entry in the file. */
  readonly field: Field;
  /** The directory of its code. */
  readonly directory: string;
  readonly handler: string;
  readonly runtime: string;
  /** The reason why baton cannot deploy it, whatever its code is. */
  readonly obstacle: string | undefined;
  /** SAM's `Metadata`, which describes the build. */
  readonly build?: Field;
  /** By name. Undefined: only AWS knows the value. */
  readonly env: ReadonlyMap<string, string | undefined>;
  readonly timeoutSeconds: number | undefined;
  readonly memoryLimitMiB: number | undefined;
  readonly max: number | undefined;
  readonly routes: readonly DeclaredRoute[];
  /** Its function URL. */
  readonly url: DeclaredRoute | undefined;
  readonly triggers: readonly object[];
}

const METHODS = ['ANY', 'GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'];
const DEFAULT_MEMORY_LIMIT_MIB = 1_024;

/** @throws BatonError `invalid-argument` with the line of `at` */
export function methodAndPath(at: Field, method: string, path: string): Pick<LambdaRoute, 'method' | 'path'> {
  const name = method === '*' ? 'ANY' : method.toUpperCase();
  if (!METHODS.includes(name))
    throw at.error(`${JSON.stringify(method)} is no HTTP method`, `use one of ${METHODS.join(', ')}`);
  if (path === '$default' || path === '*') return { method: name, path: '$default' };
  const segments = path.split('/').filter(Boolean);
  const isValid = (segment: string, i: number): boolean =>
    /^(?:[^{}]+|\{[^{}+]+\})$/.test(segment) ||
    (/^\{[^{}+]+\+\}$/.test(segment) && i === segments.length - 1);
  if (!segments.every(isValid))
    throw at.error(`${JSON.stringify(path)} is no path`, 'write it like /notes/{id} or /files/{path+}');
  return { method: name, path: `/${segments.join('/')}` };
}

/** Later maps override earlier ones. */
export function variablesOf(...maps: readonly Field[]): DeclaredFunction['env'] {
  const all = maps.flatMap((map) => map.children).filter((one) => one.exists);
  return new Map(all.map((one) => [one.key, one.apply().text]));
}

/** A lower limit than baton's default is not applied, because a sandbox also holds baton's adapter. */
export function memoryLimitOf(size: Field): number | undefined {
  return Number(size.text) >= DEFAULT_MEMORY_LIMIT_MIB ? size.takeNumber() : undefined;
}

/** A reserved concurrency of 0 switches a function off, while baton's `max: 0` means no limit. */
export function limitOf(reserved: Field): Pick<DeclaredFunction, 'max' | 'obstacle'> {
  const max = reserved.takeNumber();
  return { max, obstacle: max === 0 ? `${reserved.key} is 0` : undefined };
}

/** @param others a schedule with any of them would run at the wrong times, or with the wrong event */
export function triggersOf(expressions: Field, timeZone: Field, others: readonly Field[]): readonly object[] {
  const all = expressions.children.length > 0 ? expressions.children : [expressions];
  const isRepeated = all.every(({ text = '' }) => /^(?:rate\(.+|cron\(.+ \*)\)$/.test(text));
  if (!isRepeated || timeZone.isUnknown || others.some((one) => one.exists)) return [];
  const zone = timeZone.take();
  return expressions
    .takeList()
    .map((cron) => ({ cron, ...(zone !== undefined && cron.startsWith('cron') && { timeZone: zone }) }));
}

/** baton's keys for CORS, and their names in the REST and HTTP APIs of both formats. */
const CORS_KEYS = {
  origins: ['AllowOrigin', 'AllowOrigins', 'origins', 'origin', 'allowedOrigins'],
  methods: ['AllowMethods', 'allowedMethods'],
  headers: ['AllowHeaders', 'headers', 'allowedHeaders'],
  exposeHeaders: ['ExposeHeaders', 'exposedResponseHeaders'],
  maxAgeSeconds: ['MaxAge', 'maxAge'],
};

/** @param origins the default. @returns undefined if CORS is off, or its origins are unknown */
export function corsOf(cors: Field, origins?: string): object | undefined {
  if (cors.take()?.toLowerCase() === 'true') return { origins: '*' };
  const first = (names: readonly string[]): Field | undefined =>
    names.map((name) => cors.at(name)).find((one) => one.exists);
  // A REST API takes the values of the headers, in quotes of their own.
  const textOf = (one?: Field): string | undefined => one?.takeList().join().replaceAll("'", '') || undefined;
  const listed = cors.text === undefined ? first(CORS_KEYS.origins) : cors;
  if (!cors.isOn || listed?.isUnknown || listed?.children.some((one) => one.isUnknown)) return undefined;
  const allowed = textOf(listed) ?? origins;
  if (allowed === undefined) return undefined;
  const written = Object.entries(CORS_KEYS).map(([key, names]) => [key, textOf(first(names))] as const);
  const rule = { ...Object.fromEntries(written.filter(([, text]) => text !== undefined)), origins: allowed };
  // baton refuses credentials for all origins, as browsers do.
  if (allowed.split(',').includes('*')) return rule;
  return first(['AllowCredentials', 'allowCredentials'])?.take() === 'true'
    ? { ...rule, credentials: true }
    : rule;
}
