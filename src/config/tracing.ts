/**
 * The settings of tracing, from the key `tracing` and OpenTelemetry's variables
 * (https://opentelemetry.io/docs/specs/otel/configuration/sdk-environment-variables/). The SDK reads the other `OTEL_*` variables itself.
 */
import * as z from 'zod';
import { orUndefined } from './common.ts';

const PROTOCOLS = ['http/protobuf', 'http/json', 'grpc'] as const;

export interface TracingKey {
  readonly endpoint: string;
  readonly protocol: (typeof PROTOCOLS)[number] | undefined;
  readonly sampleRatio: number | undefined;
}

export interface Tracing {
  readonly protocol: (typeof PROTOCOLS)[number];
  /** Undefined: the SDK reads it from the variables. */
  readonly url: string | undefined;
  readonly sampleRatio: number;
  /** The ratio applies only to requests without a `traceparent`. */
  readonly followsParent: boolean;
}

const isUrl = (text: string): boolean => /^https?:\/\//.test(text) && URL.canParse(text);

export const tracingField: z.ZodType<TracingKey | undefined> = orUndefined(
  z.strictObject({
    endpoint: z.string().refine(isUrl, 'not a URL such as http://collector:4318'),
    protocol: orUndefined(z.enum(PROTOCOLS)),
    sampleRatio: orUndefined(z.number().min(0).max(1)),
  }),
);

type Variables = Readonly<Record<string, string | undefined>>;

/**
 * The key overrides the variables. They may be meant for other programs, so a value that baton cannot use must not stop it.
 * @returns undefined: off; a text: off, for this reason
 */
export function tracingOf(key: TracingKey | undefined, variables: Variables): Tracing | string | undefined {
  const read = (name: string): string | undefined => variables[`OTEL_${name}`]?.trim() || undefined;
  const ofExporter = (name: string): string | undefined =>
    read(`EXPORTER_OTLP_TRACES_${name}`) ?? read(`EXPORTER_OTLP_${name}`);
  const exporters = key === undefined ? read('TRACES_EXPORTER')?.toLowerCase() : 'otlp';
  const endpoint = key?.endpoint ?? ofExporter('ENDPOINT');
  if (read('SDK_DISABLED')?.toLowerCase() === 'true' || exporters === 'none') return undefined;
  if (exporters === undefined && endpoint === undefined) return undefined;
  if (exporters?.split(/\s*,\s*/).includes('otlp') === false) return 'OTEL_TRACES_EXPORTER: use otlp or none';
  const named = key?.protocol ?? ofExporter('PROTOCOL') ?? 'http/protobuf';
  const protocol = PROTOCOLS.find((known) => known === named);
  if (protocol === undefined) return `OTEL_EXPORTER_OTLP_PROTOCOL: use ${PROTOCOLS.join(', ')}`;
  if (endpoint !== undefined && protocol !== 'grpc' && !isUrl(endpoint))
    return 'OTEL_EXPORTER_OTLP_ENDPOINT: use a URL such as http://collector:4318';
  const sampler =
    key?.sampleRatio === undefined
      ? samplerOf(read('TRACES_SAMPLER'), read('TRACES_SAMPLER_ARG'))
      : { sampleRatio: key.sampleRatio, followsParent: true };
  if (typeof sampler === 'string') return sampler;
  const url =
    protocol === 'grpc' ? key?.endpoint : key?.endpoint.replace(/(?:\/v1\/traces)?\/?$/, '/v1/traces');
  return { protocol, url, ...sampler };
}

function samplerOf(
  name = 'parentbased_always_on',
  argument = '1',
): Pick<Tracing, 'sampleRatio' | 'followsParent'> | string {
  const [, parent, kind] =
    /^(parentbased_)?(always_on|always_off|traceidratio)$/.exec(name.toLowerCase()) ?? [];
  if (kind === undefined)
    return 'OTEL_TRACES_SAMPLER: use always_on, always_off or traceidratio, with or without parentbased_';
  const sampleRatio = kind === 'traceidratio' ? Number(argument) : Number(kind === 'always_on');
  if (!(sampleRatio >= 0 && sampleRatio <= 1)) return 'OTEL_TRACES_SAMPLER_ARG: use a number from 0 to 1';
  return { sampleRatio, followsParent: parent !== undefined };
}
