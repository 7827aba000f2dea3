/**
 * A packaged file's time is a hash of its content, or 0 (packaging/artifact/archive.ts). Such times have no order, but servers respond with
 * 304 unless the file is later than `If-Modified-Since`. So a sandbox does not get that condition, and the data plane compares for equality.
 */
import type { ByteSink } from '../../ports/byte-stream.ts';

/** In January 2004. */
const LAST_PACKAGED_MS = 2 ** 30 * 1_000;
/** Builders of reproducible images give all files one time: Nix and Jib the first second, and buildpacks that of 1980. */
const FIXED_TIMES_MS: ReadonlySet<number> = new Set([1_000, Date.UTC(1980, 0, 1, 0, 0, 1)]);
const TIME_ZERO = new Date(0).toUTCString();
/** The time comes first in nginx and Flask, and after the size in Express and Apache. Starlette sends the MD5 of both. */
const TAG_OF_TIME_ZERO = /^(?:W\/)?"?(?:0(?:\.0)?-|[\da-f]+-0\b|[\da-f]{32}\b)/;
/** Those of Express and Flask, which their form alone identifies. */
const PLAIN_TAG_OF_TIME_ZERO = /W\/"[\da-f]+-0"|"0\.0-\d+-\d+"/;

export const DISCARD: ByteSink = { write: () => true, end: () => undefined, fail: () => undefined };

/** @param since the value of `If-Modified-Since`. @returns the names of the request's headers that could cause a wrong 304 */
export function misleadingConditions(since: string): readonly string[] {
  const timeMs = Date.parse(since);
  // An ETag that is made of the size and the time 0 does not follow the content either.
  if (timeMs === 0) return ['if-modified-since', 'if-none-match'];
  return timeMs > 0 && timeMs < LAST_PACKAGED_MS ? ['if-modified-since'] : [];
}

export function isSamePackagedTime(since: string, lastModified: string | undefined): boolean {
  const timeMs = Date.parse(since);
  if (FIXED_TIMES_MS.has(timeMs)) return false;
  return timeMs > 0 && timeMs < LAST_PACKAGED_MS && timeMs === Date.parse(lastModified ?? '');
}

/** Whether a response's ETag would stay the same after an edit that keeps the file's size. Callers do not get such a tag. */
export function isMisleadingTag(etag: string, lastModified: string | undefined): boolean {
  return lastModified === TIME_ZERO && TAG_OF_TIME_ZERO.test(etag);
}

/** A caller may have such a tag all the same, if the response had no `Last-Modified`. A sandbox does not get that condition. */
export function namesMisleadingTag(name: string, value: string): boolean {
  return name === 'if-none-match' && PLAIN_TAG_OF_TIME_ZERO.test(value);
}
