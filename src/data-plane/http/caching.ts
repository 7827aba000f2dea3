/**
 * Reads and changes the caching headers of a function's response. affinity.ts and visit.ts need that when
 * they add a cookie, because a shared cache would give one caller's cookie to all.
 */
import type { HeaderList } from '../../ports/http-front.ts';
import { headerOf, valuesOf } from './headers.ts';

/** Matches one directive of `Cache-Control`. A quoted argument may contain commas. */
const DIRECTIVE = /(?:[^,"]|"[^"]*")+/g;
/**
 * Matches the directives that may let a shared cache store a response, or part of it (RFC 9111, section
 * 5.2.2).
 */
const SHARING = /^(?:public|private|s-maxage)(?:=|$)/i;
/** Matches the headers that a CDN or nginx obeys instead of `Cache-Control` (RFC 9213, section 2.2). */
const CDN_HEADER = /(?:^|-)cdn-cache-control$|^surrogate-control$|^x-accel-expires$/;
const FORBIDS_REUSE = /^(?:private|no-store|no-cache)$/i;
const LIFETIME = /^(?:max-age|s-maxage|stale-while-revalidate)=(.*)$/i;

export function declaresCaching(response: HeaderList): boolean {
  return response.some(([name]) => name === 'cache-control' || name === 'expires' || CDN_HEADER.test(name));
}

/** Whether the function may have let a shared cache serve this response without asking again. */
export function mayBeShared(status: number, response: HeaderList): boolean {
  if (response.some(([name]) => CDN_HEADER.test(name))) return true;
  const directives = directivesOf(response);
  if (directives.some((directive) => FORBIDS_REUSE.test(directive))) return false;
  const lifetimes = directives.flatMap((directive) => LIFETIME.exec(directive)?.[1] ?? []);
  if (lifetimes.length > 0) return lifetimes.some((seconds) => /[1-9]/.test(seconds));
  const expires = headerOf(response, 'expires');
  // A value that is no date, such as 0, means that it has expired (RFC 9111, section 5.3).
  if (expires !== undefined) return expires.endsWith('GMT');
  // A 304 counts as shared, because many applications do not repeat the stored response's `Cache-Control` in
  // it.
  return status === 304 || directives.some((directive) => directive.toLowerCase() === 'public');
}

/** Forbids shared caches to store the response. `Set-Cookie` alone does not (RFC 9111, section 7.3). */
export function makePrivate(headers: [string, string][]): void {
  const directives = directivesOf(headers).filter((directive) => !SHARING.test(directive));
  const others = headers.filter(([name]) => name !== 'cache-control' && !CDN_HEADER.test(name));
  headers.splice(0, headers.length, ...others, ['cache-control', ['private', ...directives].join(', ')]);
}

function directivesOf(headers: HeaderList): string[] {
  const directives = valuesOf(headers, 'cache-control')?.match(DIRECTIVE) ?? [];
  return directives.map((directive) => directive.trim()).filter((directive) => directive !== '');
}
