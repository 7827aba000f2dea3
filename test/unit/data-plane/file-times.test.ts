/** Conditional requests for packaged files, whose times have no order. */
import { expect, it } from 'vitest';
import { isUnchangedFile, requestHeaders, responseHeaders } from '../../../src/data-plane/http/headers.ts';

const CALLER = { client: '', host: '', proto: 'http', port: '', prefix: '' } as const;
const inYear = (year: number): string => new Date(Date.UTC(year, 0)).toUTCString();

it.each([
  [1970, []],
  [1999, ['if-none-match']],
  [2024, ['if-modified-since', 'if-none-match']],
])('for a time in %i, a sandbox gets the conditions %j', (year, conditions) => {
  const headers = Object.entries({ 'if-modified-since': inYear(year), 'if-none-match': '"a"' });
  const names = requestHeaders(headers, CALLER, '').map(([name]) => name);
  expect(names.filter((name) => name.startsWith('if-'))).toEqual(conditions);
});

it.each([
  ['the same time', 1999, 1999, {}, true],
  ['an earlier time', 1999, 1985, {}, false],
  ['the time 0', 1970, 1970, {}, false],
  ['a real time, which the program has compared', 2024, 2024, {}, false],
  ['another ETag', 1999, 1999, { 'if-none-match': '"a"' }, false],
])('decides on 304 for a file with %s', (_title, cached, present, more, isUnchanged) => {
  const headers = Object.entries({ 'if-modified-since': inYear(cached), ...more });
  const response = Object.entries({ 'last-modified': inYear(present), 'content-length': '1' });
  expect(isUnchangedFile({ method: 'GET', headers }, 200, response)).toBe(isUnchanged);
});

it.each([
  ['Express', 'W/"1a-0"', 1970, false],
  ['nginx', '"0-1a"', 1970, false],
  ['Flask', '"0.0-26-1234"', 1970, false],
  ['Starlette', `"${'5f'.repeat(16)}"`, 1970, false],
  ['Starlette', `"${'5f'.repeat(16)}"`, 1999, true],
  ['a record’s version', '"0"', 1970, true],
  ['a SHA-256', `"${'5f'.repeat(32)}"`, 1970, true],
])('the ETag of %s, %s, with a time in %i, reaches the caller: %s', (_source, etag, year, isKept) => {
  const headers = responseHeaders(Object.entries({ etag, 'last-modified': inYear(year) }), '', false);
  expect(Object.fromEntries(headers)['etag']).toBe(isKept ? etag : undefined);
});

it.each([
  ['W/"1a-0"', false],
  ['"a", "0.0-26-1234"', false],
  ['W/"1a-0f"', true],
  [`"${'5f'.repeat(16)}"`, true],
])('an If-None-Match of %s alone reaches the sandbox: %s', (tag, isKept) => {
  const headers = requestHeaders([['if-none-match', tag]], CALLER, '');
  expect(Object.fromEntries(headers)['if-none-match']).toBe(isKept ? tag : undefined);
});

it('gives no 304 for the one time of all files of a reproducible image', () => {
  const time = 'Tue, 01 Jan 1980 00:00:01 GMT';
  const response = Object.entries({ 'last-modified': time, 'content-length': '1' });
  expect(isUnchangedFile({ method: 'GET', headers: [['if-modified-since', time]] }, 200, response)).toBe(
    false,
  );
});
