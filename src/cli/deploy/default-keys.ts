/**
 * Creates the notices for a deployment that adds or drops the key `bufferBodyMiB`. Packaging sets that key by
 * default for a WSGI (synchronous Python) application, so that chunked request bodies are read in full first.
 * put-functions.ts and put-code.ts print the notices.
 *
 * A `document` has the keys of a function as the deployment sends them.
 */
import type { ApiClient, FunctionMessage } from '../../api/client/client.ts';
import { currentFunction } from '../commands/functions/current.ts';

/**
 * Returns a notice if the deployed function does not have `bufferBodyMiB` yet. Call it only for a document to
 * which packaging has added that key.
 */
export async function bufferingNotices(
  client: ApiClient,
  document: Readonly<Record<string, unknown>>,
): Promise<string[]> {
  const current = await currentFunction(client, String(document['name']));
  if (current === undefined || current.spec?.bufferBodyMib !== undefined) return [];
  return [
    `this WSGI application now gets bufferBodyMiB=${String(document['bufferBodyMiB'])}, so chunked request bodies are read in full first; set bufferBodyMiB=0 to stream them as before`,
  ];
}

/**
 * Returns a notice if the deployment drops `bufferBodyMiB`. The new code may still be a WSGI application that
 * is not recognized, such as an image with a start script.
 */
export function removalNotices(
  current: FunctionMessage | undefined,
  document: Readonly<Record<string, unknown>>,
): string[] {
  const before = current?.spec?.bufferBodyMib;
  if (before === undefined || document['bufferBodyMiB'] !== undefined) return [];
  return [`bufferBodyMiB is no longer set; if this is still a WSGI application, set bufferBodyMiB=${before}`];
}
