/**
 * A Django project on a real PostgreSQL, as in docs/functions/data.md#a-database-server. The tests run in
 * order.
 */
import { cpSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { chromiumPath, launchBrowser } from '../dashboard/browser.ts';
import { POSTGRES_BIN, startPostgres, type Postgres } from '../fixtures/postgres.ts';
import { Folder } from '../unit/cli/folder.ts';
import { atTerminal } from './attached.ts';
import { responsesDuring, until, type Ran } from './harness.ts';
import { sharedCluster } from './shared.ts';

const FIXTURES = fileURLToPath(new URL('../fixtures', import.meta.url));
const PASSWORD = 'typed-at-the-terminal';
const LOGIN_MS = 60_000;

const canRun = POSTGRES_BIN !== undefined && chromiumPath !== undefined;

describe.runIf(canRun)('a Django project with Debian’s postgresql', { timeout: 300_000 }, () => {
  const cluster = sharedCluster();
  let folder: Folder;
  let postgres: Postgres;
  let first: string;

  function deploy(): Promise<Ran> {
    vi.stubEnv('BATON_BUILD_CACHE', folder.at('cache'));
    return cluster.run('deploy', folder.at('notes'));
  }

  beforeAll(async () => {
    folder = new Folder();
    postgres = await startPostgres();
    cpSync(`${FIXTURES}/django`, folder.at('notes'), { recursive: true });
    folder.write({ 'secrets.env': `DATABASE_URL=${postgres.url}\nSECRET_KEY=key-of-the-test\n` });
    await cluster.json('secret', 'set', 'notes', '--from-env-file', folder.at('secrets.env'));
  });
  afterAll(async () => {
    await cluster.run('delete', 'notes');
    await postgres.close();
    folder.remove();
  });

  it('is migrated by its release command', async () => {
    const { code, stdout, stderr } = await deploy();
    expect(code, stderr).toBe(0);
    expect(stderr).toContain('Applying notes.0001_initial... OK');
    expect(await postgres.query('select count(*) from notes_note')).toBe('0');
    [first = ''] = /http\S+/.exec(stdout) ?? [];
  });

  it('gets its administrator at a terminal, which does not show the password', async () => {
    const run = ['run', 'notes', '--dir', cluster.dir, '--', 'python', 'manage.py', 'createsuperuser'];
    const session = await atTerminal(run, [
      { after: 'Username', keys: 'ada\r' },
      { after: 'Email address: ', keys: 'ada@example.com\r' },
      { after: 'Password: ', keys: `${PASSWORD}\r` },
      { after: 'Password (again): ', keys: `${PASSWORD}\r` },
    ]);
    expect(session, session.output).toMatchObject({ code: 0, stepsLeft: 0 });
    expect(session.output).not.toContain(PASSWORD);
    expect(await postgres.query('select username from auth_user where is_superuser')).toBe('ada');
  });

  it('lets the administrator log in with Chromium, at the first URL that was printed', async () => {
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const logIn = async (): Promise<string | undefined> => {
      const page = await browser.newPage();
      // Chromium aborts its connects whenever a jail on this host gets an address. Only that is tried again.
      let hasNetworkChanged = false;
      page.on('requestfailed', (request) => {
        hasNetworkChanged ||= request.failure()?.errorText === 'net::ERR_NETWORK_CHANGED';
      });
      try {
        await page.goto(new URL('/admin/', first).href);
        await page.getByLabel('Username').fill('ada');
        await page.getByLabel('Password').fill(PASSWORD);
        await page.getByRole('button', { name: 'Log in' }).click();
        await page.waitForLoadState();
        return (await page.locator('#user-tools strong').textContent({ timeout: 10_000 })) ?? '';
      } catch (error) {
        if (hasNetworkChanged || String(error).includes('ERR_NETWORK_CHANGED')) return undefined;
        throw error;
      }
    };
    expect(await until('the login', logIn, LOGIN_MS)).toBe('ada');
  });

  it('keeps serving every request with the old revision when a migration fails', async () => {
    cpSync(`${FIXTURES}/django-broken-migration.py`, folder.at('notes/notes/migrations/0002_broken.py'));
    const urls = cluster.view.dataPlanes.map(({ url }) => `${url}/function/notes/`);
    const { result, responses } = await responsesDuring(urls, deploy);
    expect(result.code).toBe(1);
    expect(result.stderr).toContain('column "colour" of relation "notes_note" does not exist');
    expect(new Set(responses)).toEqual(new Set(['200 revision 1 has 0 notes']));
    expect(responses.length).toBeGreaterThan(20);
    expect(await cluster.json('describe', 'notes')).toMatchObject({ traffic: { 1: 100 } });
  });
});
