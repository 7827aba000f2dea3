/** A build gets a secret only on request, and its value reaches no artifact unnoticed. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { buildKeysOf } from '../../../src/cli/deploy/project/build-keys.ts';
import { Folder } from '../cli/folder.ts';
import { finished } from './finished.ts';

let folder: Folder;

beforeEach(() => {
  folder = new Folder();
  vi.stubEnv('BATON_BUILD_CACHE', folder.at('cache'));
});
afterEach(() => {
  vi.unstubAllEnvs();
  folder.remove();
});

function built(
  build: string,
  buildSecrets: readonly string[] = [],
  value = 'postgres://shop:a"b@db/shop',
): ReturnType<typeof finished> {
  vi.stubEnv('STORE_URL', value);
  folder.write({ 'app/serve': '#!/bin/sh' });
  return finished(folder.at('app'), {
    command: ['./serve'],
    build,
    buildSecrets,
    secrets: ['MAIL_KEY', 'STORE_URL'],
  });
}

it('names the withheld secret of a failed build, and the flag that passes it', async () => {
  await expect(built(': "${STORE_URL?}"')).rejects.toMatchObject({
    message: expect.stringContaining('baton withheld the secret STORE_URL') as unknown,
    hint: expect.stringMatching(/--build-secret STORE_URL$/) as unknown,
  });
  await expect(built(': "${STORE_URL?}"', ['STORE_URL'])).resolves.toMatchObject({ notices: [] });
});

it('names all withheld secrets if the output names none, and hides the passed values', async () => {
  await expect(built('echo "at $STORE_URL"; false', ['STORE_URL'])).rejects.toMatchObject({
    hint: expect.stringMatching(
      /withheld the secret MAIL_KEY.* --build-secret STORE_URL,MAIL_KEY$/,
    ) as unknown,
    fields: { log: 'at [STORE_URL]' },
  });
});

it.for([
  'echo "$STORE_URL"',
  'node -p "JSON.stringify(process.env)"',
  'printf %s "$STORE_URL" | base64',
  'echo "user:$STORE_URL" | base64',
  'printf "%65550s" "$STORE_URL"',
])('refuses an artifact with the output of %s', async (command) => {
  await expect(built(`${command} > out`, ['STORE_URL'])).rejects.toThrow(
    'out contains the value of the secret STORE_URL',
  );
});

it('names the compressed files, which it does not search', async () => {
  const { notices } = await built('echo "$STORE_URL" | gzip > out.gz; gzip -k serve', ['STORE_URL']);
  expect(notices).toEqual([expect.stringMatching(/not searched.*: out\.gz$/)]);
});

it('only warns of a short value', async () => {
  expect((await built('true', ['STORE_URL'], 'bin')).notices).toEqual([
    expect.stringContaining('serve contains'),
  ]);
});

it('keeps the caches of such a build from later builds', async () => {
  await built('mkdir -p node_modules/.cache && echo "$STORE_URL" > node_modules/.cache/a', ['STORE_URL']);
  await expect(built('test ! -e node_modules/.cache/a')).resolves.toMatchObject({ isBuilt: true });
});

it('refuses a secret that the shell lacks, and a value in the flag', async () => {
  await expect(built('true', ['MAIL_KEY'])).rejects.toThrow('MAIL_KEY is not set in this shell');
  expect(() => buildKeysOf({ buildSecret: ['A=1'] })).toThrow('takes only the names of secrets');
  expect(buildKeysOf({ buildSecret: ['B,A', 'C'] })).toEqual({ buildSecrets: ['A', 'B', 'C'] });
});
