/** A key that packaging adds by default must not make a deployment fail, so it is omitted while a replica could not store it. */
import { obstacleTo, type ApiClient, type FunctionMessage } from '../../api/client/client.ts';
import type { WsgiDefaults } from '../../packaging/python/wsgi.ts';
import type { Context } from '../context.ts';
import { tellNotices } from './answers.ts';
import { currentFunction } from './current.ts';

/** Returns the document with the defaults, or without them and with a warning. */
export async function withUsableDefaults(
  context: Context,
  client: ApiClient,
  document: Readonly<Record<string, unknown>>,
  defaults: WsgiDefaults,
): Promise<Readonly<Record<string, unknown>>> {
  if (defaults.bufferBodyMiB === undefined) return document;
  const name = String(document['name']);
  const current = await currentFunction(client, name);
  // The leader accepts a key that the function has already.
  const isStored = current?.spec?.bufferBodyMib !== undefined;
  const obstacle = isStored
    ? undefined
    : obstacleTo('bufferedBodies', await client.call('getStatus', { brief: true, quick: true }));
  if (obstacle === undefined) {
    if (current !== undefined && !isStored)
      tellNotices(context, name, [
        `this WSGI application now gets bufferBodyMiB=${defaults.bufferBodyMiB}, so chunked request bodies are read in full first; set bufferBodyMiB=0 to stream them as before`,
      ]);
    return { ...document, ...defaults };
  }
  tellNotices(context, name, [
    `warning: bufferBodyMiB is not set because ${obstacle}, so chunked request bodies get no Content-Length; deploy again later`,
  ]);
  const { bufferBodyMiB: _omitted, ...rest } = document;
  return rest;
}

/** The new code may be a WSGI application that is not recognized, such as an image with a start script. */
export function removalNotices(
  current: FunctionMessage | undefined,
  document: Readonly<Record<string, unknown>>,
): string[] {
  const before = current?.spec?.bufferBodyMib;
  if (before === undefined || document['bufferBodyMiB'] !== undefined) return [];
  return [`bufferBodyMiB is no longer set; if this is still a WSGI application, set bufferBodyMiB=${before}`];
}
