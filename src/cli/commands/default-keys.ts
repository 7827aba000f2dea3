/** A key that packaging adds by default must not make a deployment fail, so it is omitted while a replica could not store it. */
import { obstacleToNewerKeys, type ApiClient } from '../../api/client/client.ts';
import type { WsgiDefaults } from '../../packaging/wsgi.ts';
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
  // The leader accepts a key that the function has already.
  const isStored = (await currentFunction(client, name))?.spec?.bufferBodyMib !== undefined;
  const obstacle = isStored ? undefined : obstacleToNewerKeys(await client.call('getStatus', {}));
  if (obstacle === undefined) return { ...document, ...defaults };
  tellNotices(context, name, [
    `warning: bufferBodyMiB is not set because ${obstacle}, so chunked request bodies get no Content-Length; deploy again later`,
  ]);
  const { bufferBodyMiB: _omitted, ...rest } = document;
  return rest;
}
