/** The owner and mode of secret files. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { writeSecretFiles } from '../../../src/sandbox/process/commands/secrets.ts';
import { startRequest, temporaryDirectory } from './fixtures.ts';

// A container's user may be missing from /etc/passwd, where `userInfo()` throws.
const uid = process.getuid!();
const gid = process.getgid!();

test.each([
  ['TLS_KEY', undefined, 0o400],
  ['TLS_KEY', { uid, gid, mayChange: false }, 0o400],
  ['TLS_KEY', { uid, gid, mayChange: true }, 0o444],
  ['PGPASSFILE', { uid, gid, mayChange: true }, 0o400],
])('%s for the user %j', (key, owner, mode) => {
  const directory = join(temporaryDirectory(), 'secrets');
  const secrets = [{ key, asFile: true, value: Buffer.from('value') }];
  writeSecretFiles({ ...startRequest('a'), secrets }, directory, owner);
  expect(statSync(join(directory, key)).mode & 0o777).toBe(mode);
});

test.each([
  ['PGSSLKEY', '/run/secrets/DB_KEY', 0o400],
  ['DATABASE_URL', 'postgres://db/shop?sslmode=require&sslkey=/run/secrets/DB_KEY&x=1', 0o400],
  ['DSN', "host=db passfile = '/run/secrets/DB_KEY'", 0o400],
  ['DSN', 'sslkey=/run/secrets/DB_KEY_2 sslcert=/run/secrets/DB_KEY', 0o444],
])('a file is private for libpq or not, with %s=%s', (name, value, mode) => {
  const directory = join(temporaryDirectory(), 'secrets');
  const secrets = [{ key: 'DB_KEY', asFile: true, value: Buffer.from('value') }];
  const request = { ...startRequest('a', { env: [{ name, value }] }), secrets };
  writeSecretFiles(request, directory, { uid, gid, mayChange: true });
  expect(statSync(join(directory, 'DB_KEY')).mode & 0o777).toBe(mode);
});
