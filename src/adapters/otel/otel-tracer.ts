/**
 * The tracer port on OpenTelemetry's SDK. Spans are handed to it after their request has ended, with the ids
 * that were already sent on. The SDK takes long to load, so import this module only when tracing is on
 * ({@link ./start-tracer.ts}).
 */
import * as api from '@opentelemetry/api';
import * as grpc from '@opentelemetry/exporter-trace-otlp-grpc';
import * as json from '@opentelemetry/exporter-trace-otlp-http';
import * as protobuf from '@opentelemetry/exporter-trace-otlp-proto';
import {
  defaultResource,
  detectResources,
  envDetector,
  resourceFromAttributes,
} from '@opentelemetry/resources';
import * as sdk from '@opentelemetry/sdk-trace';
import type { Span } from '../../core/requests/spans.ts';
import type { TraceParent } from '../../core/requests/trace-context.ts';
import { explain } from '../../lib/errors.ts';
import { within } from '../../lib/waiting.ts';
import type { Logger } from '../../ports/system.ts';
import type { Tracer } from '../../ports/tracer.ts';
import { backgroundClock } from '../../os/clock.ts';

/** The SDK's default of 5 s is long for someone who waits for a trace. */
const EXPORT_EVERY_MS = 1_000;
const CLOSE_MS = 1_000;
const WARN_EVERY_MS = 60_000;

export interface OtelOptions {
  readonly protocol: 'http/protobuf' | 'http/json' | 'grpc';
  readonly url: string | undefined;
  readonly sampleRatio: number;
  readonly followsParent: boolean;
}

const EXPORTERS = { 'http/protobuf': protobuf, 'http/json': json, grpc } as const;

export class OtelTracer implements Tracer {
  readonly #ids: sdk.IdGenerator = new sdk.RandomIdGenerator();
  readonly #followsParent: boolean;
  readonly #sampler: sdk.Sampler;
  readonly #provider: sdk.TracerProvider;
  readonly #tracer: api.Tracer;
  /** The span that the SDK is creating. */
  #current: Span | undefined;

  /** @param instance the id of this data plane */
  constructor(options: OtelOptions, instance: string, logger: Logger) {
    const own = resourceFromAttributes({ 'service.name': 'baton', 'service.instance.id': instance });
    this.#followsParent = options.followsParent;
    this.#sampler = new sdk.TraceIdRatioBasedSampler(options.sampleRatio);
    this.#provider = new sdk.TracerProvider({
      resource: defaultResource()
        .merge(own)
        .merge(detectResources({ detectors: [envDetector] })),
      sampler: new sdk.AlwaysOnSampler(),
      idGenerator: {
        generateTraceId: () => this.#current?.traceId ?? '',
        generateSpanId: () => this.#current?.spanId ?? '',
      },
      spanProcessors: [batchesTo(exporterOf(options, logger))],
      spanLimits: spanLimits(),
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
    const { ROOT_CONTEXT, SpanKind } = api;
    const { decision } = this.#sampler.shouldSample(ROOT_CONTEXT, traceId, '', SpanKind.SERVER, {}, []);
    return decision === sdk.SamplingDecision.RECORD_AND_SAMPLED;
  }

  export(spans: readonly Span[]): void {
    const { ROOT_CONTEXT, SpanKind, SpanStatusCode, TraceFlags, trace } = api;
    const { SERVER: server, CLIENT: client, CONSUMER: consumer, INTERNAL: internal } = SpanKind;
    const kinds = { server, client, consumer, internal };
    for (const span of spans) {
      const { traceId, parentId: spanId, attributes, error } = span;
      const traceState = api.createTraceState(span.traceState);
      const parent =
        spanId === undefined
          ? ROOT_CONTEXT
          : trace.setSpanContext(ROOT_CONTEXT, {
              traceId,
              spanId,
              traceState,
              traceFlags: TraceFlags.SAMPLED,
            });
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
    await within(
      backgroundClock,
      CLOSE_MS,
      this.#provider.shutdown().catch(() => undefined),
    );
  }
}

/**
 * The SDK reads no variables for batches and limits. Their names and defaults are those of
 * https://opentelemetry.io/docs/specs/otel/configuration/sdk-environment-variables/.
 * @returns undefined if the variable is not set, or is not a number
 */
function numberOf(name: string): number | undefined {
  const value = Number(process.env[`OTEL_${name}`]?.trim() || Number.NaN);
  return Number.isNaN(value) ? undefined : value;
}

function batchesTo(exporter: sdk.SpanExporter): sdk.SpanProcessor {
  return new sdk.BatchSpanProcessor({
    exporter,
    scheduledDelayMillis: numberOf('BSP_SCHEDULE_DELAY') ?? EXPORT_EVERY_MS,
    exportTimeoutMillis: numberOf('BSP_EXPORT_TIMEOUT') ?? 30_000,
    maxQueueSize: numberOf('BSP_MAX_QUEUE_SIZE') ?? 2_048,
    maxExportBatchSize: numberOf('BSP_MAX_EXPORT_BATCH_SIZE') ?? 512,
  });
}

/** baton's spans have no events and no links, so only the limits of attributes matter. */
function spanLimits(): sdk.SpanLimits {
  const limitOf = (name: string): number | undefined => numberOf(`SPAN_${name}`) ?? numberOf(name);
  return {
    attributeCountLimit: limitOf('ATTRIBUTE_COUNT_LIMIT') ?? 128,
    attributeValueLengthLimit: limitOf('ATTRIBUTE_VALUE_LENGTH_LIMIT') ?? Number.POSITIVE_INFINITY,
  };
}

function timeOf(wallMs: number): api.HrTime {
  return [Math.floor(wallMs / 1_000), Math.floor((wallMs % 1_000) * 1e6)];
}

function exporterOf({ protocol, url }: OtelOptions, logger: Logger): sdk.SpanExporter {
  const exporter = new EXPORTERS[protocol].OTLPTraceExporter(url === undefined ? {} : { url });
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
