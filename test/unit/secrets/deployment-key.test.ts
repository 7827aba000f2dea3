/** `baton generate` creates the key file, also for the directory of an earlier release. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { makeFiles } from '../../setup/generated-files.ts';
import { readKeyFile } from '../../../src/config/key-file.ts';

it.each([
  [
    ['hosts', 'a', 'b', 'c', 'd'],
    ['a/keys/secrets.key', 'b/keys/secrets.key', 'c/keys/secrets.key'],
  ],
  [['compose'], []],
  [['kubernetes'], ['secrets-key.yaml']],
])('%j: keeps an existing key, and puts a new one before it', async (layout, copies) => {
  const parent = mkdtempSync(join(tmpdir(), 'baton-deployment-'));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const out = join(parent, 'out');
  const written = ['keys/secrets.key', ...copies];
  const ids = (): string[] => readKeyFile(join(out, 'keys/secrets.key')).map(({ id }) => id);
  await makeFiles([...layout, '--isolation', 'none', '--no-tls', '--out', out]);
  for (const file of written) rmSync(join(out, file));

  expect((await makeFiles(['key', '--out', out])).files).toEqual(written);
  const [first] = ids();
  await makeFiles(['key', '--out', out]);
  await makeFiles(['key', '--new', '--out', out]);
  expect(ids()).toEqual([expect.any(String), first]);
  for (const file of copies)
    for (const id of ids()) expect(readFileSync(join(out, file), 'utf8')).toContain(id);
});
