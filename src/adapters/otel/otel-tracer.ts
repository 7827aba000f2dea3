/**
 * The tracer port on OpenTelemetry's SDK. Spans are handed to it after their request has ended, with the ids that were already sent on.
 * The SDK is loaded by `require`, so that it is not part of a prebuilt process, and costs nothing while tracing is off.
 */
import { createRequire } from 'node:module';
import type * as Api from '@opentelemetry/api';
import type * as Grpc from '@opentelemetry/exporter-trace-otlp-grpc';
import type * as Json from '@opentelemetry/exporter-trace-otlp-http';
import type * as Protobuf from '@opentelemetry/exporter-trace-otlp-proto';
import type * as Resources from '@opentelemetry/resources';
import type * as Sdk from '@opentelemetry/sdk-trace-base';
import type { Span } from '../../core/requests/spans.ts';
import type { TraceParent } from '../../core/requests/trace-context.ts';
import { explain } from '../../lib/errors.ts';
import type { Logger } from '../../ports/system.ts';
import type { Tracer } from '../../ports/tracer.ts';

/** The SDK's default of 5 s is long for someone who waits for a trace. */
const EXPORT_EVERY_MS = 1_000;
const CLOSE_MS = 1_000;
const WARN_EVERY_MS = 60_000;

interface OtelOptions {
  readonly protocol: 'http/protobuf' | 'http/json' | 'grpc';
  readonly url: string | undefined;
  readonly sampleRatio: number;
  readonly followsParent: boolean;
}

const load = (name: string): unknown => createRequire(import.meta.url)(`@opentelemetry/${name}`);
const EXPORTERS = { 'http/protobuf': 'proto', 'http/json': 'http', grpc: 'grpc' } as const;

/** @param options undefined: tracing is off; a text: it is off for this reason */
export function otelTracer(
  options: OtelOptions | string | undefined,
  instance: string,
  logger: Logger,
): Tracer | undefined {
  if (typeof options === 'string') logger.warn({ error: options }, 'tracing is off');
  if (typeof options !== 'object') return undefined;
  try {
    const tracer = new OtelTracer(options, instance, logger);
    logger.info({ protocol: options.protocol, sampleRatio: options.sampleRatio }, 'tracing is on');
    return tracer;
  } catch (error) {
    // The SDK throws for some values of the variables that it reads itself.
    return otelTracer(`check the OTEL_* variables: ${explain(error)}`, instance, logger);
  }
}

export class OtelTracer implements Tracer {
  readonly #api = load('api') as typeof Api;
  readonly #sdk = load('sdk-trace-base') as typeof Sdk;
  readonly #ids: Sdk.IdGenerator = new this.#sdk.RandomIdGenerator();
  readonly #followsParent: boolean;
  readonly #sampler: Sdk.Sampler;
  readonly #provider: Sdk.BasicTracerProvider;
  readonly #tracer: Api.Tracer;
  /** The span that the SDK is creating. */
  #current: Span | undefined;

  /** @param instance the id of this data plane */
  constructor(options: OtelOptions, instance: string, logger: Logger) {
    const sdk = this.#sdk;
    const { resourceFromAttributes, detectResources, envDetector } = load('resources') as typeof Resources;
    const own = resourceFromAttributes({ 'service.name': 'baton', 'service.instance.id': instance });
    const batches = process.env['OTEL_BSP_SCHEDULE_DELAY'] ? {} : { scheduledDelayMillis: EXPORT_EVERY_MS };
    this.#followsParent = options.followsParent;
    this.#sampler = new sdk.TraceIdRatioBasedSampler(options.sampleRatio);
    this.#provider = new sdk.BasicTracerProvider({
      resource: own.merge(detectResources({ detectors: [envDetector] })),
      sampler: new sdk.AlwaysOnSampler(),
      idGenerator: {
        generateTraceId: () => this.#current?.traceId ?? '',
        generateSpanId: () => this.#current?.spanId ?? '',
      },
      spanProcessors: [new sdk.BatchSpanProcessor(exporterOf(options, logger), batches)],
    });
    this.#tracer = this.#provider.getTracer('baton');
  }

  newTraceId(): string {
    return this.#ids.generateTraceId();
  }

  newSpanId(): string {
    return this.#ids.generateSpanId();
  }

  isSampled(traceId: string, parent: TraceParent | undefined): boolean {
    if (parent !== undefined && this.#followsParent) return parent.isSampled;
    const { ROOT_CONTEXT, SpanKind } = this.#api;
    const { decision } = this.#sampler.shouldSample(ROOT_CONTEXT, traceId, '', SpanKind.SERVER, {}, []);
    return decision === this.#sdk.SamplingDecision.RECORD_AND_SAMPLED;
  }

  export(spans: readonly Span[]): void {
    const { ROOT_CONTEXT, SpanKind, SpanStatusCode, TraceFlags, trace } = this.#api;
    const { SERVER: server, CLIENT: client, CONSUMER: consumer, INTERNAL: internal } = SpanKind;
    const kinds = { server, client, consumer, internal };
    for (const span of spans) {
      const { traceId, parentId: spanId, attributes, error } = span;
      const parent =
        spanId === undefined
          ? ROOT_CONTEXT
          : trace.setSpanContext(ROOT_CONTEXT, { traceId, spanId, traceFlags: TraceFlags.SAMPLED });
      this.#current = span;
      const made = this.#tracer.startSpan(
        span.name,
        { kind: kinds[span.kind], attributes, startTime: timeOf(span.startMs) },
        parent,
      );
      if (error !== undefined) made.setStatus({ code: SpanStatusCode.ERROR, message: error });
      made.end(timeOf(span.endMs));
    }
  }

  async close(): Promise<void> {
    const late = new Promise((resolve) => setTimeout(resolve, CLOSE_MS).unref());
    await Promise.race([this.#provider.shutdown().catch(() => undefined), late]);
  }
}

function timeOf(wallMs: number): Api.HrTime {
  return [Math.floor(wallMs / 1_000), Math.floor((wallMs % 1_000) * 1e6)];
}

function exporterOf({ protocol, url }: OtelOptions, logger: Logger): Sdk.SpanExporter {
  const module = load(`exporter-trace-otlp-${EXPORTERS[protocol]}`) as
    typeof Protobuf | typeof Json | typeof Grpc;
  const exporter = new module.OTLPTraceExporter(url === undefined ? {} : { url });
  let quietUntilMs = 0;
  return {
    export: (spans, done) =>
      exporter.export(spans, (result) => {
        if (result.error !== undefined && performance.now() >= quietUntilMs) {
          quietUntilMs = performance.now() + WARN_EVERY_MS;
          logger.warn({ error: explain(result.error) }, 'cannot export spans; dropping them');
        }
        done(result);
      }),
    shutdown: () => exporter.shutdown(),
  };
}
