/**
 * A cluster's directory may lie where jails see it: below /usr, or below a directory on the PATH. Their users
 * are other users of the host.
 */
import { spawnSync } from 'node:child_process';
import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { JAIL_USERS } from '../../src/sandbox/jail/jail-users.ts';
import { ROOT } from '../integration/drivers/harness.ts';
import { temporaryDirectory } from '../unit/sandbox/fixtures.ts';

const { canIsolate } = await examineHost({ runtime: 'crun' });

test.runIf(canIsolate)(
  "the users of jails can read no function's code or variables in a cluster's directory",
  () => {
    const directory = temporaryDirectory();
    chmodSync(directory, 0o755);
    const baton = (...words: readonly string[]): number | null =>
      spawnSync(process.execPath, [join(ROOT, 'dist/src/bin/baton.js'), ...words, '--dir', directory]).status;
    try {
      expect(baton('up', '--detach', '--replicas', '1', '--data-planes', '1', '--workers', '1')).toBe(0);
      expect(baton('deploy', join(ROOT, 'examples/hello.ts'), '--env', 'SECRET=1')).toBe(0);
      const user = { uid: JAIL_USERS.first, gid: JAIL_USERS.first };
      const found = spawnSync('find', ['.', '-type', 'f', '-readable'], {
        ...user,
        cwd: directory,
        encoding: 'utf8',
      });
      expect(found.stdout).toBe('./.gitignore\n');
    } finally {
      baton('down');
    }
  },
);
