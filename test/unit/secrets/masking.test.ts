import { expect, it } from 'vitest';
import { maskOf } from '../../../src/sandbox/process/commands/masking.ts';

const masked = (text: string, ...values: string[]): string =>
  maskOf(values.map((value) => ({ key: 'A', asFile: false, value: Buffer.from(value) })))(text);

const VALUE = 'p@ss "word"/é';

it.each([
  ['text', VALUE],
  ['JSON', JSON.stringify(VALUE).slice(1, -1)],
  ['a URL', encodeURIComponent(VALUE)],
  ['base64', Buffer.from(VALUE).toString('base64url')],
  ['hexadecimal', Buffer.from(VALUE).toString('hex')],
])('masks a value as %s', (_form, text) => {
  expect(masked(`${text} and ${text}.`, VALUE)).toBe('*** and ***.');
});

it('masks each line of a value, except those that ordinary output has too', () => {
  const value = '{\r\n  "key": "abcdefgh"\r\n}';
  expect(['{', '  "key": "abcdefgh"', '}'].map((line) => masked(line, value))).toEqual(['{', '  ***', '}']);
});

it('masks overlapping values as one', () => {
  expect(masked('<abcdefgh>', 'abcde', 'defgh')).toBe('<***>');
});

it('masks the part of a long value that a truncated line holds', () => {
  const value = Array.from({ length: 2_000 }, (_, i) => i).join('-');
  expect(masked(value.slice(64, 3_200), value)).toBe('***');
});

it('leaves output alone for empty and very short values', () => {
  expect(masked('a on    b', '', 'on', '    ')).toBe('a on    b');
});

it('leaves common words alone, and a short number inside a longer one', () => {
  const line = '{"order":154321,"paid":true,"note":"sent to production"}';
  expect(masked(line, '5432', 'true', 'production\n')).toBe(line);
  expect(masked('pin 5432.', '5432')).toBe('pin ***.');
});
