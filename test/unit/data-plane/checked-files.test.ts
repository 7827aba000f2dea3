import { readFileSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { FileTable } from '../../../src/adapters/table-file/file.ts';
import { explain } from '../../../src/lib/errors.ts';
import { Folder } from '../cli/folder.ts';

it('a file of certificates or key sets with a flipped bit is refused', async () => {
  const folder = new Folder();
  onTestFinished(() => folder.remove());
  const path = folder.at('certificates');
  const file = FileTable.synced(path);
  await file.save([Buffer.from('shop.'), Buffer.from('example.com')], 0);
  expect((await file.load())?.bytes).toEqual(Buffer.from('shop.example.com'));
  writeFileSync(path, readFileSync(path, 'utf8').replace('shop', 'shoq'));
  expect(await file.load().catch(explain)).toContain('fails its checksum');
});

it('a removed file loads as none, and can be removed again', async () => {
  const folder = new Folder();
  onTestFinished(() => folder.remove());
  const file = new FileTable(folder.at('tables'));
  await file.save([Buffer.from('tables')], 0);
  await file.remove();
  await file.remove();
  expect(await file.load()).toBeUndefined();
});
