/**
 * Builds the response header `Server-Timing` (W3C), for callers that ask for it with `X-Baton-Timing: 1`. It
 * shows how long the request waited, and how long the function took. reply.ts adds it, in the data plane that
 * has sent the request to the sandbox.
 */
import type { ColdStart } from '../../core/model/messages/timing.ts';
import { stagesOf } from '../../core/timing/cold-start.ts';
import type { HeaderList } from '../../ports/http-front.ts';
import { headerOf } from './headers.ts';

const WISH = 'x-baton-timing';

export function wantsTiming(headers: HeaderList): boolean {
  return headerOf(headers, WISH) === '1';
}

/**
 * Returns the header that repeats the caller's request for timing, for a request that is forwarded to another
 * data plane.
 */
export function timingWish(headers: HeaderList): HeaderList {
  return wantsTiming(headers) ? [[WISH, '1']] : [];
}

/**
 * Returns the header's value. Its entries add up to the time from the request's arrival to the response head.
 * @param waitMs the time from the arrival to the dispatch
 * @param functionMs the time from then to the response head
 * @param coldStart the stages of the wait, or undefined if it was no cold start
 */
export function serverTiming(waitMs: number, functionMs: number, coldStart: ColdStart | undefined): string {
  const stages: readonly (readonly [string, number])[] =
    coldStart === undefined
      ? [['queue', waitMs]]
      : stagesOf(coldStart).map(([stage, micros]) => [stage, micros / 1_000]);
  return [...stages, ['function', functionMs] as const]
    .map(([name, ms]) => `${name};dur=${Number(ms.toFixed(3))}`)
    .join(', ');
}
