/** Every run of fast-check has a seed, so that a test gives the same result each time. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const OWN_PATH = 'test/unit/house/seeds.test.ts';

/** Returns the arguments of the call whose opening parenthesis ends at `start`. */
function argumentsAt(text: string, start: number): string {
  let end = start;
  for (let depth = 1; depth > 0 && end < text.length; end++)
    depth += Number(text[end] === '(') - Number(text[end] === ')');
  return text.slice(start, end - 1);
}

/** Returns the line of each run whose last argument is no object with a seed, and no constant with one. */
function unseededLines(text: string): number[] {
  return [...text.matchAll(/\bfc\.(?:assert|sample)\(/g)].flatMap(({ 0: call, index }) => {
    const [, last = ''] = /,\s*(\{[^{}]*\}|\w+),?\s*$/.exec(argumentsAt(text, index + call.length)) ?? [];
    const options = /^\w+$/.test(last) ? new RegExp(`const ${last} = .*`).exec(text)?.[0] : last;
    return /\bseed\b/.test(options ?? '') ? [] : [text.slice(0, index).split('\n').length];
  });
}

test('every run of fast-check has a seed', () => {
  const paths = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .map((path) => join('test', path))
    .filter((path) => path.endsWith('.ts') && !path.startsWith('test/fixtures/') && path !== OWN_PATH);
  expect(paths).toContain('test/property/raft/safety.test.ts');
  const unseeded = paths.flatMap((path) =>
    unseededLines(readFileSync(join(root, path), 'utf8')).map((line) => `${path}:${line}`),
  );
  expect(unseeded, 'pass { seed: 1 } as the last argument').toEqual([]);
});

test.each([
  'fc.assert(property);',
  'fc.assert(property, { numRuns: 5 });',
  'fc.assert(fc.property(fc.nat(), (seed) => play({ seed })));',
  'const RUNS = { numRuns: 5 }; fc.assert(property, RUNS);',
  'fc.sample(values, 5);',
])('the check finds %j', (planted) => {
  expect(unseededLines(planted)).toEqual([1]);
});
