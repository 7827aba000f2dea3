/**
 * Canaries of real projects on a host with two data planes, while a few visitors use them in Chromium over
 * HTTPS.
 */
import { execFile } from 'node:child_process';
import { createHash, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { settingsFile } from '../../src/hosting/host/paths.ts';
import { issue, newAuthority } from '../../src/tls/authority.ts';
import type { Canary } from '../../src/wire/gen/baton/api/v1/api.ts';
import { chromiumPath, launchBrowser } from '../dashboard/browser.ts';
import { TestHosts } from '../setup/hosts.ts';
import { readmeProjectArguments } from '../setup/manual.ts';
import { Folder } from '../unit/cli/folder.ts';
import { until } from './harness.ts';

const run = promisify(execFile);
const PORT = 9443;
const VISITORS = 3;
const LONG_MS = 900_000;

/**
 * Unless it says otherwise, its page `/release` has a button that loads one more script, and fails if
 * `BROKEN` is set.
 */
interface Project {
  readonly name: string;
  create(folder: Folder): Promise<unknown>;
  /** The files that differ between releases. */
  filesOf(release: string): Record<string, string>;
}

const svelteKit: Project = {
  name: 'sveltekit',
  create({ path }) {
    return run('npx', ['--yes', 'sv@0.17.1', ...readmeProjectArguments(), '.'], { cwd: path });
  },
  filesOf: (release) => ({
    'src/routes/release/later.js': `export default 'later ${release}';`,
    'src/routes/release/+page.server.js': `export function load() { if (process.env.BROKEN) throw new Error('broken'); }`,
    'src/routes/release/+page.svelte': `<script>
      let text = $state('');
      $effect(() => { text = 'more'; });
    </script>
    <h1>${release}</h1>
    <button onclick={async () => (text = (await import('./later.js')).default)}>{text}</button>`,
  }),
};

const next: Project = {
  name: 'next',
  create(folder) {
    const scripts = { build: 'NEXT_TELEMETRY_DISABLED=1 next build', start: 'next start' };
    folder.write({
      'package.json': JSON.stringify({ scripts }),
      'app/layout.js': 'export default ({ children }) => <html lang="en"><body>{children}</body></html>;',
      'app/page.js': `import Release from './release.js'; export default () => <Release />;`,
      'app/release/page.js': `import Release from '../release.js';
        export const dynamic = 'force-dynamic';
        export default function Page() { if (process.env.BROKEN) throw new Error('broken'); return <Release />; }`,
    });
    const packages = ['next@16', 'react@19', 'react-dom@19'];
    return run('npm', ['install', '--package-lock-only', '--no-audit', ...packages], { cwd: folder.path });
  },
  filesOf: (release) => ({
    'app/later.js': `export default 'later ${release}';`,
    'app/release.js': `'use client';
      import { useEffect, useState } from 'react';
      export default function Release() {
        const [text, setText] = useState('');
        useEffect(() => setText('more'), []);
        return <><h1>${release}</h1><button onClick={async () => setText((await import('./later.js')).default)}>{text}</button></>;
      }`,
  }),
};

/** The first is prerendered, which gives it `s-maxage`. */
const ACTION_PAGES = ['/', '/dynamic'];

/** Its pages have a button for a server action, which fails if `BROKEN` is set. */
const actions: Project = {
  name: 'actions',
  create: (folder) => next.create(folder),
  filesOf: (release) => ({
    'app/dynamic/page.js': `export { default } from '../page.js'; export const dynamic = 'force-dynamic';`,
    'app/save.js': `'use server';
      export async function save_${release}() { if (process.env.BROKEN) throw new Error('broken'); return '${release}'; }`,
    'app/release.js': `'use client';
      import { useEffect, useState } from 'react';
      import { save_${release} as save } from './save.js';
      export default function Release() {
        const [state, setState] = useState('');
        useEffect(() => setState('ready'), []);
        const onClick = () => { setState(''); save().then((by) => setState('saved by ' + by), () => setState('failed')); };
        return <><h1>${release}</h1><button onClick={onClick}>{state}</button></>;
      }`,
  }),
};

const canary = (steps: string): string[] => ['--canary', steps, '--step', '10s', '--no-wait'];

/** @returns the release of the open page, once that has run its action */
async function save(page: Page): Promise<string> {
  const release = await page.locator('h1').innerText();
  const button = page.getByRole('button', { name: /\w/ });
  await button.dispatchEvent('click');
  const state = await page.getByRole('button', { name: /saved|failed/ }).innerText();
  if (state !== `saved by ${release}`) throw new Error(`a page of ${release}: ${state}`);
  return release;
}

/** @returns the release of the open page, once that has loaded its last script */
async function useOpenPage(page: Page): Promise<string> {
  const release = await page.locator('h1').innerText();
  await page.getByRole('button', { name: 'more' }).dispatchEvent('click');
  await page.getByRole('button', { name: `later ${release}` }).waitFor();
  return release;
}

async function load(page: Page, path: string): Promise<void> {
  const status = (await page.goto(path))?.status() ?? 0;
  if (status >= 400) throw new Error(`${path}: ${status}`);
}

describe.skipIf(chromiumPath === undefined)('under visitors', { timeout: LONG_MS }, () => {
  const hosts = new TestHosts();
  const host = hosts.add();

  beforeAll(async () => {
    await host.init('--data-planes', '2');
    writeFileSync(settingsFile(host.paths), `data-plane: { public: { httpsPort: ${PORT}, httpPort: 9080 } }`);
    await host.json('host', 'reload');
    const names = [svelteKit, next, actions].map(({ name }) => `${name}.example.com`);
    const { cert, key } = await issue(await newAuthority('company'), {
      id: 'www',
      role: 'data-plane',
      hosts: names,
    });
    writeFileSync(join(hosts.dir, 'www.pem'), `${cert}\n${key}`);
    await host.json('cert', 'set', '--cert', join(hosts.dir, 'www.pem'));
  }, LONG_MS);
  afterAll(() => hosts.close());

  async function canaryOf(name: string): Promise<Canary> {
    return (await host.json<{ canary: Canary }>('describe', name)).canary;
  }

  /**
   * The visitors browse until the verdict. Faults count while traffic is split.
   * @param browse returns the release that it has seen
   */
  async function visit(name: string, pages: readonly Page[], browse: (page: Page) => Promise<string>) {
    const seen: Record<string, number> = {};
    const faults: string[] = [];
    const latest: string[] = [];
    for (const page of pages)
      page.on('response', (one) => one.status() >= 400 && latest.push(`${one.url()}: ${one.status()}`));
    const count = async (page: Page): Promise<void> => {
      const release = await browse(page);
      seen[release] = (seen[release] ?? 0) + 1;
    };
    const round = async (): Promise<Canary | undefined> => {
      await Promise.all(
        pages.map((page) => count(page).catch((error: unknown) => latest.push(String(error)))),
      );
      const canary = await canaryOf(name);
      if (canary.state !== 'running') return canary;
      faults.push(...latest.splice(0));
      return undefined;
    };
    const { state, reason } = await until('a verdict', round, LONG_MS / 2);
    console.log(name, { state, reason, seen, faults: faults.length });
    return { state, releases: Object.keys(seen).toSorted(), faults };
  }

  /** Deploys the project's first release, and starts a browser for it. */
  async function launch(project: Project) {
    const { name } = project;
    const folder = new Folder();
    onTestFinished(() => folder.remove());
    await project.create(folder);
    const deploy = (release: string, ...flags: string[]): Promise<unknown> => {
      folder.write(project.filesOf(release));
      return host.json(
        'deploy',
        folder.path,
        '--name',
        name,
        '--set',
        `routes=${name}.example.com`,
        ...flags,
      );
    };
    await deploy('one');

    // With a certificate error, Chromium would cache nothing.
    const browser = await launchBrowser(
      `--host-resolver-rules=MAP *.example.com ${host.address}, MAP * ~NOTFOUND`,
      `--ignore-certificate-errors-spki-list=${spkiHashOf(join(hosts.dir, 'www.pem'))}`,
    );
    onTestFinished(() => browser.close());
    const baseURL = `https://${name}.example.com:${PORT}`;
    const newVisitors = (): Promise<Page[]> =>
      Promise.all(Array.from({ length: VISITORS }, () => browser.newPage({ baseURL })));
    return { deploy, newVisitors };
  }

  it.for([next, svelteKit])(
    '$name completes a canary with whole pages, and a broken release is rolled back',
    async (project) => {
      const { name } = project;
      const { deploy, newVisitors } = await launch(project);
      const pages = await newVisitors();
      for (const page of pages) await load(page, '/release');
      const browse = async (page: Page): Promise<string> => {
        await load(page, '/');
        await load(page, '/release');
        return useOpenPage(page);
      };

      await deploy('two', ...canary('10,50'));
      for (const page of pages) expect(await useOpenPage(page)).toBe('one');
      expect(await visit(name, pages, browse)).toEqual({
        state: 'completed',
        releases: ['one', 'two'],
        faults: [],
      });

      await deploy('two', ...canary('50'), '--env', 'BROKEN=1');
      expect((await visit(name, pages, browse)).state).toBe('rolled-back');
      for (const page of pages) await load(page, '/release');
    },
  );

  it('open tabs keep their server actions through two canaries, and a broken action is rolled back', async () => {
    const { deploy, newVisitors } = await launch(actions);
    const [first, second] = [await newVisitors(), await newVisitors()];
    /** The tabs stay open, and the other visitors load a page before each action. */
    async function canaryWith(tabs: readonly Page[], release: string, ...flags: string[]) {
      for (const [i, tab] of tabs.entries()) await load(tab, ACTION_PAGES[i % 2] ?? '');
      await deploy(release, ...canary('30,70'), ...flags);
      let loads = 0;
      return visit(actions.name, [...first, ...second], async (page) => {
        if (!tabs.includes(page)) await load(page, ACTION_PAGES[loads++ % 2] ?? '');
        return save(page);
      });
    }

    expect(await canaryWith(first, 'two')).toEqual({
      state: 'completed',
      releases: ['one', 'two'],
      faults: [],
    });
    expect(await canaryWith(second, 'three')).toEqual({
      state: 'completed',
      releases: ['three', 'two'],
      faults: [],
    });
    expect((await canaryWith(first, 'three', '--env', 'BROKEN=1')).state).toBe('rolled-back');
  });
});

function spkiHashOf(file: string): string {
  const spki = new X509Certificate(readFileSync(file)).publicKey.export({ type: 'spki', format: 'der' });
  return createHash('sha256').update(spki).digest('base64');
}
