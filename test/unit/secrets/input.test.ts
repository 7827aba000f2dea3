/** Values of secrets and variables that are refused or get a warning. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { ApiClient, Secret } from '../../../src/api/client/client.ts';
import { secretWarnings } from '../../../src/api/resources/secret-warnings.ts';
import { laterSecretWarnings } from '../../../src/cli/warnings/later-secrets.ts';
import { readSecrets, type ValueFlags } from '../../../src/cli/arguments/secret-input.ts';
import { variableWarnings } from '../../../src/api/resources/documents/spec-warnings.ts';
import { functionRecord } from '../../fixtures/functions.ts';
import { temporaryDirectory } from '../sandbox/fixtures.ts';

const KEY = { key: 'KEY', version: 1, updatedMs: 0, asFile: false };
const stored = (asFile: boolean) => [{ ...KEY, name: 'shop', state: 'live', hasValue: true, asFile }];

const read = (key: string | undefined, flags: ValueFlags, secrets: readonly Secret[] = []) =>
  readSecrets(key, flags, secrets, { name: 'shop', variables: () => Promise.resolve(['REGION']) });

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
  expect(await read('KEY', { fromFile }, stored(true))).toEqual([
    { key: 'KEY', asFile: true, value: Buffer.from('key\n') },
  ]);
  expect(await read('KEY', { fromFile, asVariable: true }, stored(true))).toEqual([
    { key: 'KEY', asFile: false, value: Buffer.from('key') },
  ]);
});

it('an empty file or line does not replace a value, and a path does not replace a file', async () => {
  const [fromFile, fromEnvFile] = [fileWith('\n'), fileWith('KEY=')];
  await expect(read('KEY', { fromFile }, stored(true))).rejects.toThrow('empty');
  await expect(read(undefined, { fromEnvFile }, stored(false))).rejects.toThrow('KEY is empty');
  expect(await read(undefined, { fromEnvFile }, [])).toHaveLength(1);
  expect(await read('KEY', { fromFile: '/dev/null' }, stored(false))).toHaveLength(1);
  const path = { fromEnvFile: fileWith('KEY=./tls.key') };
  await expect(read(undefined, path, stored(true))).rejects.toThrow('a path instead of the content');
});

it.each(['null\n', 'undefined', 'None\r\n', '***', '${TOKEN}\n', '$TOKEN', '${{ secrets.TOKEN }}'])(
  'the single secret %j is refused, but passes as a file and in single quotes',
  async (text) => {
    const fromFile = fileWith(text);
    await expect(read('KEY', { fromFile, stage: true })).rejects.toMatchObject({
      code: 'invalid-argument',
      hint: expect.stringMatching(/KEY='TEXT' .* baton secret set shop --from-env-file FILE --stage$/),
    });
    expect(await read('KEY', { fromFile, asFile: true })).toHaveLength(1);
    expect(await read('KEY', { fromFile }, stored(true))).toHaveLength(1);
    expect(await read(undefined, { fromEnvFile: fileWith(`KEY='${text.trim()}'`) })).toEqual([
      { key: 'KEY', asFile: false, value: Buffer.from(text.trim()) },
    ]);
  },
);

it.each(['nullable', 'none', '**', '****', 'pa$REGION', 'Hi ${KEY}', '$2b$10$abc'])(
  'the single secret %j passes',
  async (text) => expect(await read('KEY', { fromFile: fileWith(text) })).toHaveLength(1),
);

it.each([
  ['A=${UNKNOWN}', 'A is only a placeholder'],
  ['A=pg://${B}/db\nB=host', 'A refers to another variable'],
  ['export A="pg://$B/db"\r\nB=host\r\n', 'A refers to another variable'],
  ['A=`${B:-host}:5432`\nB=', 'A refers to another variable'],
  ['A=$A:/opt', 'A refers to another variable'],
  ['A="a\\$B"\nB=1', 'A refers to another variable'],
  ['A=user:${KEY}\nB=s3.$REGION.test', 'A, B refer to other variables'],
  ['A=$B\nB=x-$A', 'A is only a placeholder, and B refers to another variable'],
])('the file of secrets %j is refused, unless they are files', async (text, what) => {
  const fromEnvFile = fileWith(text);
  await expect(read(undefined, { fromEnvFile }, stored(false))).rejects.toMatchObject({
    message: `${fromEnvFile}: ${what}, which baton does not expand`,
  });
  await expect(read(undefined, { fromEnvFile, asFile: true }, stored(false))).resolves.toBeDefined();
});

it.each([
  'A=null\nB=None\nC=undefined\nD=***',
  'A=Hello ${name}, pay $5',
  'A=x$BB\nB=1',
  "A='x-${B}'\nB=1",
  'A=x-${B}\nB=1\nA=later',
  'A=1 # or ${B}\nB=1',
  'DB=1\nA=$2b$10$DB.o8uLOickgx2ZMRZoMyeIjZAgcfl7p92ldGxad68LJZdL17lhWy',
  'm=1\nA="$argon2id$v=19$m=65536,t=3,p=4$c29tZXNhbHQ$RdescudvJCsgt3ub+b+dWRWJTmaaJObG"',
])('the file of secrets %j passes', async (text) => {
  await expect(read(undefined, { fromEnvFile: fileWith(text) })).resolves.toBeDefined();
});

it('a placeholder with a single quote in it is stored by following the hint', async () => {
  const text = "${GREETING:-it's me}";
  const hint = expect.stringContaining(String.raw`KEY='TEXT' (with '\'' for each ' in it)`);
  await expect(read('KEY', { fromFile: fileWith(text) })).rejects.toMatchObject({ hint });
  await expect(read(undefined, { fromEnvFile: fileWith(`KEY="${text}"`) })).rejects.toMatchObject({ hint });
  const fromEnvFile = fileWith(`KEY='${text.replaceAll("'", String.raw`'\''`)}'`);
  expect(await read(undefined, { fromEnvFile })).toMatchObject([{ value: Buffer.from(text) }]);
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
