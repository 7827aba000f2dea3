/** Under `baton dev`, the previous version serves from the work copy while the next one is built. */
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { finished } from './finished.ts';
import { folder, project } from './served.ts';

it('a failed build deletes no earlier output, and the next good one does', async () => {
  vi.stubEnv('BATON_BUILD_CACHE', folder());
  onTestFinished(() => void vi.unstubAllEnvs());
  const path = project({ 'src/main.js': '', 'src/page.html': '' });
  const build = 'rm -rf dist && sh src/main.js && cp -R src dist';
  const packaged = (): ReturnType<typeof finished> =>
    finished(path, { command: ['node', 'dist/main.js'], build, isInPlace: true });
  const output = join((await packaged()).directory ?? '', 'dist');

  rmSync(join(path, 'src/page.html'));
  writeFileSync(join(path, 'src/main.js'), 'exit 1');
  await expect(packaged()).rejects.toThrow(/failed with exit code 1/);
  expect(readdirSync(output)).toEqual(['main.js', 'page.html']);

  writeFileSync(join(path, 'src/main.js'), '');
  await packaged();
  expect(readdirSync(output)).toEqual(['main.js']);
});
