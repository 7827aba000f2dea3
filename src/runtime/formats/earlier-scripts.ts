/**
 * A page that was opened before a deployment loads scripts of its own build later. A site passes such a
 * request on to its previous revision. That is a call between functions, so it reaches a revision without
 * traffic.
 */
import { logError } from '../log-error.ts';
import { AbortSignal, Buffer, process, URL } from '../node-globals.ts';
import type { Field, SiteRequest, SiteResponse } from './site-response.ts';

/** The adapter is loaded before the function, which may replace it. */
const { fetch } = globalThis;

const HOPS_HEADER = 'x-site-revisions-back';
/** Each may cost a cold start. */
const MAX_HOPS = 3;
const TIMEOUT_MS = 10_000;

/** @returns undefined unless an earlier revision has this file, with a hashed name */
export async function earlierScript({
  method,
  url,
  headers,
}: SiteRequest): Promise<SiteResponse | undefined> {
  const { BATON_URL: relay, BATON_FUNCTION: name, BATON_REVISION: revision } = process.env;
  const hops = headers.get(HOPS_HEADER) ?? '';
  if (relay === undefined || !(Number(revision) > 1) || hops.length >= MAX_HOPS) return undefined;
  try {
    const response = await fetch(
      `${relay}/function/${name}--${Number(revision) - 1}${new URL(url).pathname}`,
      {
        method,
        // One character for each hop, so that no value from a caller allows more.
        headers: { [HOPS_HEADER]: `${hops}1`, 'accept-encoding': 'identity' },
        redirect: 'manual',
        signal: AbortSignal.timeout(TIMEOUT_MS),
      },
    );
    const cacheControl = response.headers.get('cache-control') ?? '';
    if (response.status === 200 && cacheControl.includes('immutable')) {
      const type = response.headers.get('content-type') ?? '';
      const body = Buffer.from(await response.arrayBuffer());
      const own: Field[] = [
        ['cache-control', cacheControl],
        ['content-type', type],
      ];
      if (method !== 'HEAD') own.push(['content-length', `${body.length}`]);
      return { status: 200, headers: own, body };
    }
    await response.body?.cancel();
  } catch (error) {
    logError(`cannot ask revision ${Number(revision) - 1} for a script: ${(error as Error).message}`);
  }
  return undefined;
}
