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

type CorsKey = 'origins' | 'methods' | 'headers' | 'exposeHeaders' | 'credentials' | 'maxAgeSeconds';

/** @param origins the default. @returns undefined if the origins are unknown */
export function corsOf(fields: Partial<Record<CorsKey, Field>>, origins?: string): object | undefined {
  const { credentials, ...lists } = fields;
  const known = [fields.origins, ...(fields.origins?.children ?? [])].every((one) => one?.isUnknown !== true);
  if (!known || (origins === undefined && fields.origins?.exists !== true)) return undefined;
  // A REST API takes the values of the headers, in quotes of their own.
  const written = Object.entries(lists).map(([key, one]) => [key, one.takeList().join().replaceAll("'", '')]);
  const rule = { origins, ...Object.fromEntries(written.filter(([, text]) => text !== '')) } as {
    origins?: string;
  };
  if (rule.origins === undefined) return undefined;
  // baton refuses credentials for all origins, as browsers do.
  const isForAll = rule.origins.split(',').includes('*');
  return isForAll || credentials?.take() !== 'true' ? rule : { ...rule, credentials: true };
}
