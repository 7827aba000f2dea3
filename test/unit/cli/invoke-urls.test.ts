import { expect, it } from 'vitest';
import { firstAnswer, listedUrls } from '../../../src/cli/invoke-urls.ts';

const SHARED = 'https://fn.example';
const PLANES = [
  { id: 'dp1', url: SHARED, internalUrl: 'https://a:8080' },
  { id: 'dp2', url: SHARED, internalUrl: 'https://b:8080' },
  { id: 'dp3', url: 'https://c:8080' },
];

it('tries each advertised URL once, and then the internal ones', () => {
  expect(listedUrls(PLANES, undefined, false)).toEqual([
    SHARED,
    'https://c:8080',
    'https://a:8080',
    'https://b:8080',
  ]);
});

it('tries the internal URL first on a host of the cluster', () => {
  expect(listedUrls(PLANES.slice(0, 1), undefined, true)).toEqual(['https://a:8080', SHARED]);
});

it('calls one data plane only at a URL that no other has', () => {
  expect(listedUrls(PLANES, 'dp2', false)).toEqual(['https://b:8080']);
});

const failure = (code: string, syscall: string): Error => Object.assign(new Error(code), { code, syscall });
const FAILURES: Readonly<Record<string, Error>> = {
  unresolved: failure('EAI_AGAIN', 'getaddrinfo'),
  refused: new AggregateError([failure('ECONNREFUSED', 'connect'), failure('ENETUNREACH', 'connect')]),
  reset: failure('ECONNRESET', 'read'),
};
const ask = (base: string): Promise<string> =>
  FAILURES[base] ? Promise.reject(FAILURES[base]) : Promise.resolve(base);

it('moves on only while no data plane can have seen the request', async () => {
  expect(await firstAnswer(['unresolved', 'refused', 'good'], ask)).toBe('good');
  await expect(firstAnswer(['reset', 'good'], ask)).rejects.toThrow(
    'no response from the data plane at reset',
  );
});

it('names the flag and the variable if no URL connects', async () => {
  await expect(firstAnswer(['unresolved', 'refused'], ask)).rejects.toMatchObject({
    message: 'no response from the data plane at unresolved',
    hint: expect.stringContaining('--url URL or set BATON_INVOKE_URL') as string,
  });
});
