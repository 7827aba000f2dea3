/** The texts that workers search for must not exclude a line that the user's search matches. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { searchablePart } from '../../../src/api/resources/call-aliases.ts';
import { grepOf, type Grep } from '../../../src/cli/logs/grep.ts';
import { limits } from '../../../src/lib/limits.ts';

type Sampled = readonly [pattern: string, text: string];

const ATOMS: readonly Sampled[] = [
  ...['a', 'b', 'ab', 'ba', '1', ' ', '😀', '{', '}', ']', 'a{,2}'].map((text): Sampled => [text, text]),
  ['.', 'c'],
  ['[ab]', 'b'],
  ['[^a]', 'é'],
  ['[a-c|)]', ')'],
  ['[\\d-]', '-'],
  ['[\\]]', ']'],
  ['[😀]', '😀'],
  ['\\d', '7'],
  ['\\w', 'w'],
  ['\\b', ''],
  ['^', ''],
  ['$', ''],
  ['\\.', '.'],
  ['\\(', '('],
  ['\\|', '|'],
  ['\\x61', 'a'],
  ['\\u0062', 'b'],
  ['\\u{2}', 'uu'],
  ['\\t', '\t'],
  ['\\cI', '\t'],
  ['\\c', '\\c'],
  ['\\141', 'a'],
  ['(a)\\1', 'aa'],
  ['(?<n>b)\\k<n>', 'bb'],
  ['\\k<a>', 'k<a>'],
  ['\\p{L}', 'p{L}'],
];
/** With a count that they allow. */
const QUANTIFIERS: readonly (readonly [string, number])[] = [
  ...Array.from({ length: 10 }, () => ['', 1] as const),
  ['?', 0],
  ['??', 1],
  ['*', 0],
  ['*', 2],
  ['+', 1],
  ['+?', 3],
  ['{0}', 0],
  ['{2}', 2],
  ['{1,2}', 1],
  ['{2,}', 2],
  ['{2,}', 3],
];

const isSent = ({ contains, containsAny }: Grep, line: string): boolean =>
  line.includes(contains) && (containsAny.length === 0 || containsAny.some((text) => line.includes(text)));

const joined = (maxLength: number, ...parts: string[]): fc.Arbitrary<string> =>
  fc.array(fc.constantFrom(...parts), { maxLength }).map((chosen) => chosen.join(''));

it('names a plain text for each alternative of a simple pattern', () => {
  expect(grepOf('time.?out|^refused \\d+').containsAny).toEqual(['time', 'refused ']);
  expect(grepOf('total (net').contains).toBe('total (net');
});

it.each([
  'order (777|888)"',
  'order (?:777|888)"',
  '(?<kind>order) (7(77|78)|888)"',
  'order [78]{3}"',
  'order (77+|8{2,})\\b',
  'order (no\\. )?777"',
  '(order )+777"',
  '(?<=order )777"(?!x)',
  '\\x6frder 777\\u0022',
  '"message":"handled order \\d*(777|888)"',
  '^(?=.*"level":"info")(?=.*order 777")',
  `order (${Array.from({ length: 40 }, (_, i) => 777_00 + i).join('|')}|777)"`,
])('workers send few of 10,000 lines for %s', (pattern) => {
  const lines = Array.from({ length: 10_000 }, (_, i) =>
    JSON.stringify({ level: 'info', message: `handled order ${i}` }),
  );
  const grep = grepOf(pattern);
  const sent = lines.filter((line) => isSent(grep, line));
  expect(sent.filter(grep.matches)).toEqual(lines.filter(grep.matches));
  expect(sent.length).toBeGreaterThan(0);
  expect(sent.length).toBeLessThan(300);
});

/** Patterns, each with a text that it is likely to match. */
const { alternatives: sampled } = fc.letrec<Record<'alternatives' | 'sequence' | 'atom', Sampled>>((tie) => ({
  alternatives: fc
    .tuple(fc.array(tie('sequence'), { minLength: 1, maxLength: 3 }), fc.nat())
    .map(([all, i]): Sampled => [all.map(([one]) => one).join('|'), all[i % all.length]?.[1] ?? '']),
  sequence: fc
    .array(fc.tuple(tie('atom'), fc.constantFrom(...QUANTIFIERS)), { minLength: 1, maxLength: 4 })
    .map((all): Sampled => [
      all.map(([[one], [quantifier]]) => one + quantifier).join(''),
      all.map(([[, text], [, count]]) => text.repeat(count)).join(''),
    ]),
  atom: fc.oneof(
    { maxDepth: 2 },
    { weight: 3, arbitrary: fc.constantFrom(...ATOMS) },
    {
      weight: 1,
      arbitrary: fc
        .tuple(fc.constantFrom('(', '(', '(?:', '(?=', '(?!', '(?<=', '(?<!'), tie('alternatives'))
        .map(([opening, [inner, text]]): Sampled => [
          `${opening}${inner})`,
          opening.endsWith('!') ? '' : text,
        ]),
    },
  ),
}));

it('an expanded pattern finds exactly the lines of the plain one, within the limits of the API', async () => {
  let matched = 0;
  const property = fc.property(sampled, joined(3, 'a', 'b', '1', ' '), ([pattern, sample], other) => {
    const grep = grepOf(pattern);
    // Random patterns can take exponential time on long lines.
    const lines = [sample, other + sample + other, other].filter(({ length }) => length <= 14);
    const found = lines.filter(grep.matches);
    matched += found.length;
    expect([...found, pattern].filter((line) => !isSent(grep, line))).toEqual([]);
    expect(grep.containsAny.length).toBeLessThanOrEqual(limits.logSearchTexts);
    expect([grep.contains, ...grep.containsAny].join(' ')).not.toMatch(/\p{Surrogate}/u);
  });
  await fc.assert(property, { seed: 1, numRuns: 1_500 });
  expect(matched).toBeGreaterThan(1_000);
});

it('excludes no matching line', async () => {
  const patterns = joined(
    6,
    'a',
    'b',
    'ab',
    '|',
    '*',
    '?',
    '+',
    '.',
    '^',
    '$',
    '[',
    ']',
    '\\',
    'd',
    '(',
    ')',
  );
  const property = fc.property(
    patterns,
    joined(4, 'a', 'b', 'ab', '1', '.', '|', ']', 'd'),
    (pattern, other) => {
      const { contains, containsAny, matches } = grepOf(pattern);
      for (const line of [other, pattern].filter(matches)) {
        expect(line).toContain(contains);
        expect(containsAny.length === 0 || containsAny.some((text) => line.includes(text))).toBe(true);
      }
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 3_000 });
});

it('for a view token, workers get no part that could lie in the random part of a call id', () => {
  expect(['0af3', 'fn-0af3', '0af3 failed', 'ledger does'].map(searchablePart)).toEqual([
    '',
    'n',
    ' failed',
    'ger does',
  ]);
});
