/** An installation is repeated after a change of a file that an install script reads. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { create } from 'tar';
import { expect, it, onTestFinished, vi } from 'vitest';
import { finished } from './finished.ts';
import { folder, project } from './served.ts';

it.each([false, true])(
  'only a package’s own configuration causes one (in place: %s)',
  { timeout: 60_000 },
  async (isInPlace) => {
    vi.stubEnv('BATON_BUILD_CACHE', folder());
    onTestFinished(() => void vi.unstubAllEnvs());
    const cwd = project({
      'package/package.json': '{"name":"driver","version":"1.0.0","scripts":{"postinstall":"true"}}',
      'package/install.js': "read(process.env.INIT_CWD + '/targets.json', 'main.js');",
    });
    const path = project({ 'package.json': '{"dependencies":{"driver":"file:driver.tgz"}}', 'main.js': '' });
    create({ sync: true, gzip: true, cwd, file: join(path, 'driver.tgz') }, ['package']);
    const installsAfter = async (...written: string[]): Promise<boolean> => {
      for (const name of written) writeFileSync(join(path, name), '{}');
      const lines: string[] = [];
      await finished(path, {
        command: ['node', 'main.js'],
        build: true,
        isInPlace,
        onLine: (line) => lines.push(line),
      });
      return lines.some((line) => line.startsWith('running npm install'));
    };
    expect(await installsAfter()).toBe(true);
    expect(await installsAfter('.driverrc.cjs')).toBe(true);
    expect(await installsAfter('.driverrc.cjs', 'main.js', '.env', 'vite.config.js')).toBe(false);
    expect(await installsAfter('targets.json')).toBe(true);
    rmSync(join(path, '.driverrc.cjs'));
    expect(await installsAfter()).toBe(true);
  },
);
