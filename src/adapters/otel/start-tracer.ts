/**
 * Loads OpenTelemetry's SDK if tracing is on. It has a bundle of its own, and costs nothing while tracing is
 * off.
 */
import { explain } from '../../lib/errors.ts';
import type { Logger } from '../../ports/system.ts';
import type { Tracer } from '../../ports/tracer.ts';
import type { OtelOptions } from './otel-tracer.ts';

/** @param options undefined: tracing is off; a text: it is off for this reason */
export async function startTracer(
  options: OtelOptions | string | undefined,
  instance: string,
  logger: Logger,
): Promise<Tracer | undefined> {
  if (typeof options === 'string') logger.warn({ error: options }, 'tracing is off');
  if (typeof options !== 'object') return undefined;
  const { OtelTracer } = await import('./exporters.ts');
  try {
    const tracer = new OtelTracer(options, instance, logger);
    logger.info({ protocol: options.protocol, sampleRatio: options.sampleRatio }, 'tracing is on');
    return tracer;
  } catch (error) {
    // The SDK throws for some values of the variables that it reads itself.
    return startTracer(`check the OTEL_* variables: ${explain(error)}`, instance, logger);
  }
}
