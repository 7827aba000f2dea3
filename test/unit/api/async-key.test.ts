import { expect, it } from 'vitest';
import { parseFunctionDocument } from '../../../src/api/resources/documents/spec.ts';

const parsed = (async: unknown): unknown =>
  parseFunctionDocument({ name: 'a', artifact: 'a'.repeat(64), entry: 'index.mjs', async }).settings.async;

it('the key async takes numbers as text and durations with units, and accepts its own output', () => {
  const canonical = { attempts: 3, backoffMs: 500, keepResultsMs: 604_800_000, onFailure: 'alert' };
  expect(parsed({ attempts: '3', backoff: '500ms', keepResults: '7d', onFailure: 'alert' })).toEqual(
    canonical,
  );
  expect(parsed(canonical)).toEqual(canonical);
});

it('async: false is short for external: false', () => {
  for (const written of [false, 'false', { external: 'false' }])
    expect(parsed(written)).toEqual({ external: false });
  expect(parsed({ external: true, attempts: 2 })).toEqual({ attempts: 2 });
});

it.each([
  [{ external: 'never' }, /async\.external.*true or false/],
  [true, /async.*write a map/],
  [{ attempts: 0 }, /async\.attempts.*from 1 to 1000/],
  [{ retries: 3 }, /async\.retries.*write attempts/],
  [{ backoff: 5 }, /async\.backoff.*with a unit/],
  [{ maxAge: '31d' }, /async\.maxAge.*30d/],
  [{ backoff: '1m', maxBackoff: '1s' }, /async\.maxBackoff.*shorter than backoff/],
  [{ onSuccess: 'https://example.com' }, /async\.onSuccess.*name of a function/],
])('async: %j is refused by name', (async, message) => expect(() => parsed(async)).toThrow(message));
