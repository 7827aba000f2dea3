/**
 * Where traces or logs go, from a key and OpenTelemetry's variables
 * (https://opentelemetry.io/docs/specs/otel/configuration/sdk-environment-variables/). The SDK reads the
 * other `OTEL_*` variables itself.
 */
import * as z from 'zod';
import { orUndefined } from './common.ts';

const PROTOCOLS = ['http/protobuf', 'http/json', 'grpc'] as const;
type Protocol = (typeof PROTOCOLS)[number];

export interface OtlpKey {
  readonly endpoint: string;
  readonly protocol: Protocol | undefined;
}

export interface OtlpTarget {
  readonly protocol: Protocol;
  /** Undefined: the SDK reads it from the variables. */
  readonly url: string | undefined;
}

export type Variables = Readonly<Record<string, string | undefined>>;

const isUrl = (text: string): boolean => /^https?:\/\//.test(text) && URL.canParse(text);

export const otlpFields: { readonly [Key in keyof OtlpKey]: z.ZodType<OtlpKey[Key]> } = {
  endpoint: z.string().refine(isUrl, 'not a URL such as http://collector:4318'),
  protocol: orUndefined(z.enum(PROTOCOLS)),
};

export const otelVariable = (variables: Variables, name: string): string | undefined =>
  variables[`OTEL_${name}`]?.trim() || undefined;

/**
 * The key overrides the variables. They may be meant for other programs, so a value that baton cannot use
 * must not stop it.
 * @returns undefined: off; a text: off, for this reason
 */
export function otlpTargetOf(
  signal: 'traces' | 'logs',
  key: OtlpKey | undefined,
  variables: Variables,
): OtlpTarget | string | undefined {
  const own = signal.toUpperCase();
  const read = (name: string): string | undefined => otelVariable(variables, name);
  const ofExporter = (name: string): string | undefined =>
    read(`EXPORTER_OTLP_${own}_${name}`) ?? read(`EXPORTER_OTLP_${name}`);
  const exporters = key === undefined ? read(`${own}_EXPORTER`)?.toLowerCase() : 'otlp';
  const endpoint = key?.endpoint ?? ofExporter('ENDPOINT');
  if (read('SDK_DISABLED')?.toLowerCase() === 'true' || exporters === 'none') return undefined;
  if (exporters === undefined && endpoint === undefined) return undefined;
  if (exporters?.split(/\s*,\s*/).includes('otlp') === false) return `OTEL_${own}_EXPORTER: use otlp or none`;
  const named = key?.protocol ?? ofExporter('PROTOCOL') ?? 'http/protobuf';
  const protocol = PROTOCOLS.find((known) => known === named);
  if (protocol === undefined) return `OTEL_EXPORTER_OTLP_PROTOCOL: use ${PROTOCOLS.join(', ')}`;
  if (endpoint !== undefined && protocol !== 'grpc' && !isUrl(endpoint))
    return 'OTEL_EXPORTER_OTLP_ENDPOINT: use a URL such as http://collector:4318';
  const path = new RegExp(`(?:/v1/${signal})?/?$`);
  return {
    protocol,
    url: protocol === 'grpc' ? key?.endpoint : key?.endpoint.replace(path, `/v1/${signal}`),
  };
}
