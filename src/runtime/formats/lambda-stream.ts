/**
 * Response streams, as behind a function URL:
 * https://docs.aws.amazon.com/lambda/latest/dg/config-rs-write-functions.html
 */
import type { ServerResponse } from 'node:http';
import { Writable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { replyOf, setHead } from './lambda-events.ts';

type StreamingHandler = (event: unknown, responseStream: Writable, context: object) => unknown;

/** AWS's own mark, which libraries such as Middy and Sentry read. */
const STREAMING = Symbol.for('aws.lambda.runtime.handler.streaming');

class ResponseStream extends Writable {
  /** `statusCode`, `headers` and `cookies` */
  metadata: object = {};
  #contentType = 'application/octet-stream';
  readonly #response: ServerResponse;

  constructor(response: ServerResponse) {
    super();
    this.#response = response;
  }

  setContentType(type: string): void {
    this.#contentType = type;
  }

  /** As on AWS, the handler continues if its caller has left. */
  override _write(chunk: Buffer, _encoding: string, done: (error?: Error) => void): void {
    const error = this.#setHead();
    if (error === undefined) this.#response.write(chunk, () => done());
    else done(error);
  }

  override _final(done: (error?: Error) => void): void {
    const error = this.#setHead();
    if (error === undefined) this.#response.end();
    done(error);
  }

  /** @returns the error for invalid metadata */
  #setHead(): Error | undefined {
    if (this.#response.headersSent) return undefined;
    const { headers = {} } = this.metadata as { readonly headers?: object };
    const hasType = Object.keys(headers).some((name) => name.toLowerCase() === 'content-type');
    const type = hasType ? {} : { 'content-type': this.#contentType };
    try {
      const result = { statusCode: 200, ...this.metadata, headers: { ...type, ...headers } };
      setHead(replyOf('2.0', result), this.#response);
      return undefined;
    } catch (error) {
      return error as Error;
    }
  }
}

/** The global of that name. */
export const awslambda: object = {
  streamifyResponse: (handler: StreamingHandler) => Object.assign(handler, { [STREAMING]: 'response' }),
  HttpResponseStream: {
    from: (responseStream: ResponseStream, metadata: object) => Object.assign(responseStream, { metadata }),
  },
};

export function isStreaming(handler: object): handler is StreamingHandler {
  return Reflect.get(handler, STREAMING) === 'response';
}

/** The call lasts until the handler has returned and has ended the stream. */
export async function stream(
  handler: StreamingHandler,
  event: unknown,
  context: object,
  response: ServerResponse,
): Promise<void> {
  const responseStream = new ResponseStream(response);
  const run = async (): Promise<unknown> => handler(event, responseStream, context);
  try {
    await Promise.all([finished(responseStream), run()]);
  } finally {
    responseStream.destroy();
  }
}
