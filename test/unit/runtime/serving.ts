/** A server around a handler, as the shim has it, and a caller. */
import { createServer, request, type IncomingMessage, type RequestOptions } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';
import { installClasses } from '../../../src/runtime/deferred/globals.ts';
import { toRequest } from '../../../src/runtime/server/to-request.ts';
import { sendFailure, sendResponse } from '../../../src/runtime/web-handler.ts';

installClasses(process.env);

export type Fetch = (request: Request) => unknown;

/** @returns the port of a server around the handler */
export async function serving(
  handler: Fetch,
  onError: (error: unknown) => void = () => undefined,
): Promise<number> {
  const server = createServer((incoming, response) => {
    const answer = async (): Promise<void> => {
      try {
        await sendResponse(await handler(toRequest(incoming, response)), response);
      } catch (error) {
        onError(error);
        sendFailure(error, response);
      }
    };
    void answer();
  });
  await new Promise<void>((ready) => server.listen(0, '127.0.0.1', ready));
  onTestFinished(() => {
    server.close();
    server.closeAllConnections();
  });
  return (server.address() as AddressInfo).port;
}

export interface Answer {
  readonly head: IncomingMessage;
  readonly body: string;
}

export function head(options: RequestOptions, body?: Buffer | string): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request({ host: '127.0.0.1', ...options }, resolve)
      .once('error', reject)
      .end(body);
  });
}

export async function call(options: RequestOptions, body?: Buffer | string): Promise<Answer> {
  const answer = await head(options, body);
  const chunks: Buffer[] = [];
  for await (const chunk of answer) chunks.push(chunk as Buffer);
  return { head: answer, body: Buffer.concat(chunks).toString() };
}
