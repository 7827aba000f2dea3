/** Repeats a deployment with the port that its trial has opened instead of $PORT. */
import type { ApiClient, PutFunctionReply } from '../../api/client/client.ts';
import { isBatonError } from '../../lib/errors.ts';
import { observedPort } from '../../sandbox/process/port-choice.ts';
import type { Context } from '../context.ts';
import { currentFunction } from './current.ts';

type Document = Readonly<Record<string, unknown>>;

export async function withObservedPort(
  context: Context,
  client: ApiClient,
  document: Document,
  put: (document: Document) => Promise<PutFunctionReply>,
): Promise<PutFunctionReply> {
  try {
    return await put(document);
  } catch (error) {
    const port = isBatonError(error, 'trial-failed') ? observedPort(error.message) : undefined;
    // A second attempt would run the release command again.
    if (port === undefined || document['release'] !== undefined) throw error;
    const name = String(document['name']);
    const current = await currentFunction(client, name);
    // A function that has served on another port is only slow, and this one may be for its metrics.
    if (current !== undefined && current.spec?.port !== port) throw error;
    context.progress(
      `${name}: warning: it listens only on port ${port}, not on $PORT, so it is deployed with --port ${port} (port: ${port} in baton.yaml); if it is only slow, use --set port- --start-timeout 2m`,
    );
    return put({ ...document, port });
  }
}
