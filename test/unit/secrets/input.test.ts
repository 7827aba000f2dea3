/** Values of secrets and variables that are refused or get a warning. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { ApiClient } from '../../../src/api/client/client.ts';
import { secretWarnings } from '../../../src/api/resources/secret-warnings.ts';
import { laterSecretWarnings } from '../../../src/cli/warnings/later-secrets.ts';
import { readSecrets } from '../../../src/cli/arguments/secret-input.ts';
import { variableWarnings } from '../../../src/api/resources/documents/spec-warnings.ts';
import { functionRecord } from '../../fixtures/functions.ts';
import { temporaryDirectory } from '../sandbox/fixtures.ts';

const KEY = { key: 'KEY', version: 1, updatedMs: 0, asFile: false };
const stored = (asFile: boolean) => [{ ...KEY, name: 'shop', state: 'live', hasValue: true, asFile }];

function fileWith(text: string): string {
  const file = join(temporaryDirectory(), 'input');
  writeFileSync(file, text);
  return file;
}

function warningsOf(text: string, key = 'KEY', asFile = false): string[] {
  const set = [{ key, asFile, value: Buffer.from(text) }];
  return secretWarnings({ set, remove: [] }, [{ ...KEY, bytes: 9, dataKey: '', ciphertext: '' }], undefined);
}

it.each([
  ['null', 'found no value'],
  ['${DB_PASSWORD}', 'not expanded'],
  ['"s3cret-value"', 'in quotes'],
  ['s3cret-value\n\n', 'a line break'],
  [' s3cret-value', 'a space'],
  ['KEY=s3cret-value', 'begins with "KEY="'],
  ['', 'is now empty'],
  ['true', 'too common to be masked'],
  ['5432', 'show as ***'],
])('the secret %j gets a warning', (text, warning) => {
  expect(warningsOf(text)).toEqual([expect.stringContaining(warning)]);
});

it.each(['s3cret-value', 'two words', '-----BEGIN\nabc\n-----END\n', '{"a": "b"}', '$2b$10$abc'])(
  'the secret %j gets none',
  (text) => expect(warningsOf(text)).toEqual([]),
);

it('another case of the name and another form get a warning', () => {
  expect(warningsOf('s3cret-value', 'key')).toEqual([expect.stringContaining('KEY keeps its value')]);
  expect(warningsOf('s3cret-value\n', 'KEY', true)).toEqual([expect.stringContaining('was a variable')]);
});

it('a value that a variable of another name contains gets a warning', () => {
  const record = functionRecord(1, { sandbox: { env: [{ name: 'URL', value: 'pg://a:s3cret-value@db' }] } });
  const set = [{ key: 'KEY', asFile: false, value: Buffer.from('s3cret-value') }];
  expect(secretWarnings({ set, remove: [] }, [], record)).toEqual([
    expect.stringContaining('also occurs in the variable URL'),
  ]);
});

it('a rollback names the secrets that were replaced after its revision', async () => {
  const rows = [
    { key: 'EARLIER', state: 'live', version: 2, updatedMs: 10 },
    { key: 'ADDED', state: 'live', version: 1, updatedMs: 30 },
    { key: 'REPLACED', state: 'live', version: 2, updatedMs: 30 },
  ];
  const call = () => Promise.resolve({ rows, revisions: [{ number: 1, createdMs: 20 }] });
  const client = { call } as unknown as ApiClient;
  expect(await laterSecretWarnings(client, { name: 'shop', traffic: { 1: 100 } })).toEqual([
    expect.stringContaining('REPLACED is newer than revision 1'),
  ]);
});

it('a file stays a file with all its bytes, unless a flag says otherwise', async () => {
  const fromFile = fileWith('key\n');
  expect(await readSecrets('KEY', { fromFile }, stored(true))).toEqual([
    { key: 'KEY', asFile: true, value: Buffer.from('key\n') },
  ]);
  expect(await readSecrets('KEY', { fromFile, asVariable: true }, stored(true))).toEqual([
    { key: 'KEY', asFile: false, value: Buffer.from('key') },
  ]);
});

it('an empty file or line does not replace a value, and a path does not replace a file', async () => {
  const [fromFile, fromEnvFile] = [fileWith('\n'), fileWith('KEY=')];
  await expect(readSecrets('KEY', { fromFile }, stored(true))).rejects.toThrow('empty');
  await expect(readSecrets(undefined, { fromEnvFile }, stored(false))).rejects.toThrow('KEY is empty');
  expect(await readSecrets(undefined, { fromEnvFile }, [])).toHaveLength(1);
  expect(await readSecrets('KEY', { fromFile: '/dev/null' }, stored(false))).toHaveLength(1);
  const path = { fromEnvFile: fileWith('KEY=./tls.key') };
  await expect(readSecrets(undefined, path, stored(true))).rejects.toThrow('a path instead of the content');
});

it.each([
  ['"a"', 1],
  ['a\r', 1],
  ['1,B=2', 1],
  ['CN=a,DC=b', 0],
  ['a\0b', 1],
  ['"a" "b"', 0],
  ['a\nb\n', 0],
])('the variable %j gets %i warnings', (value, count) => {
  expect(variableWarnings({ env: [{ name: 'A', value }], runtime: 'program' })).toHaveLength(count);
});
