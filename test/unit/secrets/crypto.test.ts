/** The key file, and the encryption that depends on it. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { KeyFileCipher, secretOpener } from '../../../src/adapters/secret-crypto/secret-crypto.ts';
import { addKey, readKeyFile, writeKeyFile } from '../../../src/config/key-file.ts';

const VALUE = Buffer.from('hunter2');

function newKeyFile(): string {
  const folder = mkdtempSync(join(tmpdir(), 'baton-key-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  addKey(join(folder, 'secrets.key'));
  return join(folder, 'secrets.key');
}

const cipherOf = (path: string): KeyFileCipher => new KeyFileCipher({ path, read: () => readKeyFile(path) });

it('decrypts a value only in its own context', () => {
  const cipher = cipherOf(newKeyFile());
  const key = cipher.newDataKey(cipher.keyIds()[0] ?? '');
  const ciphertext = cipher.encrypt(key, 'A of api', VALUE);
  expect(cipher.decrypt(key, 'A of api', ciphertext)).toEqual(VALUE);
  expect(cipher.encrypt(key, 'A of api', VALUE)).not.toBe(ciphertext);
  expect(() => cipher.decrypt(key, 'A of other', ciphertext)).toThrow('authentication failed');
});

it('needs only the new key after a rewrap, and names the old one for a data key from before', () => {
  const file = newKeyFile();
  const cipher = cipherOf(file);
  const before = cipher.newDataKey(cipher.keyIds()[0] ?? '');
  const ciphertext = cipher.encrypt(before, '', VALUE);
  addKey(file);
  const after = cipher.rewrap(before, cipher.keyIds()[0] ?? '');
  writeKeyFile(file, readKeyFile(file).slice(0, 1));
  expect(cipherOf(file).decrypt(after, '', ciphertext)).toEqual(VALUE);
  expect(() => cipherOf(file).decrypt(before, '', ciphertext)).toThrow(`need key ${before.wrappedBy}`);
});

it('seals for one worker process and one sandbox', () => {
  const [worker, other] = [secretOpener(), secretOpener()];
  const sealed = cipherOf(newKeyFile()).seal(worker.sealingKey, 'api-1', VALUE);
  expect(worker.open('api-1', sealed)).toEqual(VALUE);
  expect(() => worker.open('api-2', sealed)).toThrow('authentication failed');
  expect(() => other.open('api-1', sealed)).toThrow('authentication failed');
});

it('reads a key file as editors save it, and names a wrong line without quoting it', () => {
  const file = newKeyFile();
  const [keys, text] = [readKeyFile(file), readFileSync(file, 'utf8')];
  writeFileSync(file, `\ufeff# keys\r\n\r\n${text.toUpperCase().replace('\n', '\r\n')}`);
  expect(readKeyFile(file)).toEqual(keys);
  writeFileSync(file, text + text.slice(1));
  expect(() => readKeyFile(file)).toThrow(/, line 2: not a key$/);
});
