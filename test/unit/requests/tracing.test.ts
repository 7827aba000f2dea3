/** The settings of tracing, the trace headers, and the export by the real SDK. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { OtelTracer } from '../../../src/adapters/otel/otel-tracer.ts';
import { startTracer } from '../../../src/adapters/otel/start-tracer.ts';
import { tracingOf } from '../../../src/config/tracing.ts';
import { parseTraceparent } from '../../../src/core/requests/trace-context.ts';
import { beginTrace, withTraceparent } from '../../../src/data-plane/requests/tracing.ts';
import { OtlpReceiver } from '../../fixtures/otlp-receiver.ts';
import { quiet } from '../system/quiet-logger.ts';

const ENDPOINT = { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://collector.test:4318' };
const [TRACE, SPAN] = ['a'.repeat(32), 'b'.repeat(16)];

describe('tracing', () => {
  it.each([
    {},
    { OTEL_SERVICE_NAME: 'a' },
    { ...ENDPOINT, OTEL_SDK_DISABLED: 'TRUE' },
    { ...ENDPOINT, OTEL_TRACES_EXPORTER: 'none' },
  ])('is off with %j', (variables) => expect(tracingOf(undefined, variables)).toBeUndefined());

  it('takes its sampler from the variables, unless the key has one', () => {
    const variables = { ...ENDPOINT, OTEL_TRACES_SAMPLER: 'traceidratio', OTEL_TRACES_SAMPLER_ARG: '0.01' };
    expect(tracingOf(undefined, variables)).toMatchObject({ sampleRatio: 0.01, followsParent: false });
    const key = { endpoint: 'http://other.test/', protocol: undefined, sampleRatio: 0.5 };
    expect(tracingOf(key, variables)).toEqual({
      protocol: 'http/protobuf',
      url: 'http://other.test/v1/traces',
      sampleRatio: 0.5,
      followsParent: true,
    });
  });

  it.each([
    'OTEL_TRACES_EXPORTER',
    'OTEL_EXPORTER_OTLP_PROTOCOL',
    'OTEL_TRACES_SAMPLER',
    'OTEL_EXPORTER_OTLP_ENDPOINT',
  ])('names %s if it cannot use the value', (name) =>
    expect(tracingOf(undefined, { ...ENDPOINT, [name]: 'zipkin' })).toMatch(`${name}: use`),
  );
});

it('an endpoint that the SDK rejects turns tracing off, and does not stop the data plane', async () => {
  const options = { protocol: 'grpc', url: 'collector:port', sampleRatio: 1, followsParent: true } as const;
  expect(await startTracer(options, 'dp1', quiet)).toBeUndefined();
});

it.each([
  `ff-${TRACE}-${SPAN}-01`,
  `00-${'0'.repeat(32)}-${SPAN}-01`,
  `00-${TRACE}-${SPAN}-01-more`,
  `00-${TRACE.toUpperCase()}-${SPAN}-01`,
])('the traceparent %s is invalid', (text) => expect(parseTraceparent(text)).toBeUndefined());

async function tracerWith(sampleRatio: number): Promise<{ tracer: OtelTracer; collector: OtlpReceiver }> {
  const collector = new OtlpReceiver();
  const url = `${await collector.listen()}/v1/traces`;
  const tracer = new OtelTracer(
    { protocol: 'http/json', url, sampleRatio, followsParent: true },
    'dp1',
    quiet,
  );
  onTestFinished(() => tracer.close().then(() => collector.close()));
  return { tracer, collector };
}

it('a request follows the sampling decision of its caller, and passes its own on', async () => {
  const { tracer } = await tracerWith(0);
  const sent = (traceparent: string): Record<string, string> => {
    const headers = Object.entries({ traceparent, tracestate: 'a=1' });
    return Object.fromEntries(withTraceparent(headers, beginTrace(headers, tracer)));
  };
  expect(sent(`00-${TRACE}-${SPAN}-01`)['traceparent']).toMatch(
    new RegExp(`^00-${TRACE}-(?!${SPAN}).{16}-01$`),
  );
  expect(sent(`00-${TRACE}-${SPAN}-00`)).toEqual({
    traceparent: `00-${TRACE}-${SPAN}-00`,
    tracestate: 'a=1',
  });
  expect(sent('invalid')).toEqual({ traceparent: expect.stringMatching(/^00-.{32}-.{16}-00$/) as string });
});

it('a collector that hangs makes the tracer drop spans instead of keeping them', async () => {
  const { tracer, collector } = await tracerWith(1);
  const span = {
    traceId: TRACE,
    spanId: SPAN,
    parentId: undefined,
    kind: 'server',
    startMs: 1,
    endMs: 2,
    attributes: {},
    error: undefined,
  } as const;
  collector.hangs = true;
  for (let i = 0; i < 6_000; i++) tracer.export([{ name: 'flood', ...span }]);
  await expect.poll(() => collector.spans.length, { timeout: 20_000 }).toBe(512);
  collector.recover();
  await tracer.close();
  // The SDK's defaults: one batch in flight, and a queue of 2,048.
  await expect.poll(() => collector.spans.length, { timeout: 20_000 }).toBe(512 + 2_048);
});

it('the variables for batches and for the limits of attributes apply', async () => {
  vi.stubEnv('OTEL_BSP_MAX_QUEUE_SIZE', '3');
  vi.stubEnv('OTEL_ATTRIBUTE_VALUE_LENGTH_LIMIT', '4');
  onTestFinished(() => void vi.unstubAllEnvs());
  const { tracer, collector } = await tracerWith(1);
  const span = {
    traceId: TRACE,
    spanId: SPAN,
    parentId: undefined,
    name: 'GET',
    kind: 'server',
    startMs: 1,
    endMs: 2,
    attributes: { 'url.path': '/shortened' },
    error: undefined,
  } as const;
  tracer.export(Array.from({ length: 20 }, () => span));
  await tracer.close();
  // One batch in flight, and a full queue.
  await expect.poll(() => collector.spans.length, { timeout: 20_000 }).toBe(3 + 3);
  expect(collector.spans[0]).toMatchObject({
    attributes: [{ key: 'url.path', value: { stringValue: '/sho' } }],
  });
});

it('spans keep the tracestate of their caller, and name the SDK', async () => {
  const { tracer, collector } = await tracerWith(1);
  const trace = beginTrace(
    Object.entries({ traceparent: `00-${TRACE}-${SPAN}-01`, tracestate: 'a=1' }),
    tracer,
  );
  const rest = {
    name: 'GET',
    kind: 'server',
    startMs: 1,
    endMs: 2,
    attributes: {},
    error: undefined,
  } as const;
  tracer.export([{ ...trace, traceState: trace.state, ...rest }]);
  await tracer.close();
  await expect.poll(() => collector.spans, { timeout: 20_000 }).toMatchObject([{ traceState: 'a=1' }]);
  expect(collector.resourceKeys).toContain('telemetry.sdk.name');
});
