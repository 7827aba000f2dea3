/** Production's file of variables reaches neither the artifact nor the build of a preview. */
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { finishedFiles, type Target } from './finished.ts';
import { project } from './served.ts';

async function packaged(target: Target): Promise<(name: string) => string> {
  const directory = project({ serve: '#!/bin/sh', '.env.production': 'DB=production' });
  symlinkSync('.env.production', join(directory, '.env'));
  const files = [join(directory, '.env.production')];
  const request = { command: ['sh', 'serve'], settingFiles: files, emptiedFiles: files, ...target };
  const unpacked = await finishedFiles(directory, request);
  return (name) => readFileSync(join(unpacked, name), 'utf8');
}

it('is empty in a program’s directory, also through a link', async () => {
  expect(['.env.production', '.env'].map(await packaged({}))).toEqual(['', '']);
});

it('cannot be read by a build, also through a link', async () => {
  const read = await packaged({ build: 'cat .env .env.production > baked || true' });
  expect(read('baked')).toBe('');
});
