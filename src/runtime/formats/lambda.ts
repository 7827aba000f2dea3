/** Runs a handler of AWS Lambda: https://docs.aws.amazon.com/lambda/latest/dg/nodejs-handler.html. `lambda.py` does the same for Python. */
import { randomUUID } from 'node:crypto';
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { TIMEOUT_STATUS, type LambdaConfig } from '../../lib/formats.ts';
import { limits } from '../../lib/limits.ts';
import { logError } from '../log-error.ts';
import { sendFailure } from '../web-handler.ts';
import { eventOf, replyOf, setHead, type Reply } from './lambda-events.ts';
import { resultOf, type LambdaHandler } from './lambda-result.ts';
import { isStreaming, stream } from './lambda-stream.ts';

/** Calls whose handler has not finished. A call is overdue if it is past its timeout, and has no caller. */
const running = new Set<{ isOverdue: boolean }>();

/** @throws TypeError if the module lacks the handler */
export function lambdaListener(
  module: Readonly<Record<string, unknown>>,
  config: LambdaConfig,
): RequestListener {
  const path = config.handler
    .slice(config.handler.lastIndexOf('/') + 1)
    .split('.')
    .slice(1);
  // The exports of a CommonJS module are its default export.
  const handler = [module, module['default']]
    .map((exports) =>
      path.reduce((value: unknown, name) => (Object(value) as Record<string, unknown>)[name], exports),
    )
    .find((found): found is LambdaHandler => typeof found === 'function');
  if (handler === undefined)
    throw new TypeError(`lambda.handler: the module exports no function ${path.join('.')}`);
  return (incoming, response) =>
    void respond(handler, config, incoming, response).catch((error: unknown) => {
      logError(error);
      sendFailure(error, response);
    });
}

async function respond(
  handler: LambdaHandler,
  { event: format }: LambdaConfig,
  incoming: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const id = String(incoming.headers['x-call-id'] ?? randomUUID());
  const { socket } = incoming;
  // The connection must not count as the handler's pending work. The server keeps the process running.
  socket.unref();
  const pieces: Buffer[] = [];
  let bytes = 0;
  // The rest of a large body is read too: a caller that is still sending would not see the response.
  for await (const piece of incoming as AsyncIterable<Buffer>)
    if ((bytes += piece.length) <= limits.lambdaBodyBytes) pieces.push(piece);
  if (bytes > limits.lambdaBodyBytes) return send(refusal(413, 'Request Entity Too Large'), response);
  const event = eventOf(format, incoming, Buffer.concat(pieces), id);
  if (event === undefined) return send(refusal(400, 'The request body is not JSON'), response);
  const timeoutMs = Number(process.env['AWS_LAMBDA_FUNCTION_TIMEOUT']) * 1_000;
  const context = contextOf(id, Date.now() + timeoutMs);
  const finish = watchTimeout(timeoutMs, socket);
  try {
    if (isStreaming(handler)) await stream(handler, event, context, response);
    else send(replyOf(format, await resultOf(handler, event, context)), response);
  } finally {
    finish();
  }
}

/**
 * AWS ends the process of a call that times out. Here that also waits until the data plane has closed the connection, so the caller gets 504
 * and not a crash, and for other calls, which exist only if the user has raised `concurrency`.
 * @returns to be called when the handler has finished
 */
function watchTimeout(timeoutMs: number, socket: Socket): () => void {
  const call = { isOverdue: false };
  const markOverdue = (): void => {
    call.isOverdue = true;
    exitIfAllOverdue();
  };
  const timer = setTimeout(() => {
    if (socket.readableEnded || socket.destroyed) markOverdue();
    else socket.once('end', markOverdue).once('close', markOverdue);
  }, timeoutMs).unref();
  running.add(call);
  return () => {
    clearTimeout(timer);
    socket.off('end', markOverdue).off('close', markOverdue);
    running.delete(call);
    // The response of this call is written first.
    if (running.size > 0) socket.write('', exitIfAllOverdue);
  };
}

function exitIfAllOverdue(): void {
  if (running.size === 0 || [...running].some(({ isOverdue }) => !isOverdue)) return;
  logError(`Task timed out after ${process.env['AWS_LAMBDA_FUNCTION_TIMEOUT']} seconds: the sandbox exits`);
  process.exit(TIMEOUT_STATUS);
}

function refusal(status: number, message: string): Reply {
  return {
    status,
    headers: [['content-type', 'application/json']],
    body: Buffer.from(JSON.stringify({ message })),
  };
}

/** https://docs.aws.amazon.com/lambda/latest/dg/nodejs-context.html */
function contextOf(id: string, deadlineMs: number): object {
  const { env } = process;
  const name = env['AWS_LAMBDA_FUNCTION_NAME'];
  return {
    awsRequestId: id,
    functionName: name,
    functionVersion: env['AWS_LAMBDA_FUNCTION_VERSION'],
    invokedFunctionArn: `arn:aws:lambda:${env['AWS_REGION'] ?? 'us-east-1'}:000000000000:function:${name}`,
    memoryLimitInMB: env['AWS_LAMBDA_FUNCTION_MEMORY_SIZE'],
    logGroupName: env['AWS_LAMBDA_LOG_GROUP_NAME'],
    logStreamName: env['BATON_SANDBOX'],
    callbackWaitsForEmptyEventLoop: true,
    getRemainingTimeInMillis: () => Math.max(0, Math.round(deadlineMs - Date.now())),
  };
}

function send(reply: Reply, response: ServerResponse): void {
  setHead(reply, response);
  response.end(reply.body);
}
