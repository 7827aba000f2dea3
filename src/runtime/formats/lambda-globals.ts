/**
 * The variables and globals of AWS's runtime for Node:
 * https://docs.aws.amazon.com/lambda/latest/dg/configuration-envvars.html
 */
import type { LambdaConfig } from '../../lib/formats.ts';
import { process } from '../node-globals.ts';
import { awslambda } from './lambda-stream.ts';

/** By rising level, with the names of `AWS_LAMBDA_LOG_LEVEL`. */
const CONSOLE_METHODS = {
  TRACE: ['trace'],
  DEBUG: ['debug'],
  INFO: ['info', 'log'],
  WARN: ['warn'],
  ERROR: ['error'],
  FATAL: ['fatal'],
};

/** Call before the module is loaded. */
export function prepareLambda({ handler }: LambdaConfig): void {
  setVariables(handler);
  Object.assign(globalThis, { awslambda });
  const { console } = globalThis;
  Object.assign(console, { fatal: console.error.bind(console) });
  const level = Object.keys(CONSOLE_METHODS).indexOf(
    process.env['AWS_LAMBDA_LOG_LEVEL']?.toUpperCase() ?? '',
  );
  const silenced = Object.values(CONSOLE_METHODS).slice(0, Math.max(0, level));
  for (const method of silenced.flat()) Object.assign(console, { [method]: () => undefined });
}

/** The CLI sets the timeout and the memory size if they differ from baton's defaults. */
function setVariables(handler: string): void {
  const { env } = process;
  env['AWS_LAMBDA_FUNCTION_NAME'] ??= env['BATON_FUNCTION'] ?? '';
  env['AWS_LAMBDA_FUNCTION_VERSION'] ??= '$LATEST';
  env['AWS_LAMBDA_FUNCTION_TIMEOUT'] ??= '60';
  env['AWS_LAMBDA_FUNCTION_MEMORY_SIZE'] ??= '1024';
  env['AWS_LAMBDA_INITIALIZATION_TYPE'] ??= 'on-demand';
  env['AWS_LAMBDA_LOG_GROUP_NAME'] ??= `/aws/lambda/${env['AWS_LAMBDA_FUNCTION_NAME']}`;
  env['AWS_LAMBDA_LOG_STREAM_NAME'] ??= env['BATON_SANDBOX'] ?? '';
  env['LAMBDA_TASK_ROOT'] ??= process.cwd();
  env['_HANDLER'] ??= handler;
  // There is no default: it would send the function's data to a region that the user did not choose.
  const region = env['AWS_REGION'] ?? env['AWS_DEFAULT_REGION'];
  if (region === undefined) return;
  env['AWS_REGION'] ??= region;
  env['AWS_DEFAULT_REGION'] ??= region;
}
