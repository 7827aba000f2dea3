/** The README's SvelteKit project, generated from the registry, deployed, and used in Chromium. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Locator } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { chromiumPath, launchBrowser } from '../dashboard/browser.ts';
import { readmeProjectArguments } from '../setup/manual.ts';
import { Folder } from '../unit/cli/folder.ts';
import { TestCluster } from './harness.ts';

const run = promisify(execFile);
/** The generator of the README's project. The test knows the pages of this version. */
const GENERATOR = 'sv@0.17.1';
const WAIT_MS = 40_000;

it.skipIf(chromiumPath === undefined)(
  'the dashboard shows the first URL of the README’s project, where its assets, links and form work',
  { timeout: 300_000 },
  async () => {
    const cluster = new TestCluster();
    onTestFinished(() => cluster.close());
    // Without jails: each adds an address to the host, and Chromium then aborts its connects.
    const { dataPlanes } = await cluster.up('--workers', '1', '--data-planes', '1', '--isolation', 'none');
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const page = await browser.newPage();
    page.setDefaultTimeout(WAIT_MS);
    const link = (name: string): Locator => page.getByRole('link', { name, exact: true }).first();
    const problems: string[] = [];
    page.on('pageerror', ({ message }) => problems.push(message));
    page.on('console', (line) => /Content Security|Trusted/.test(line.text()) && problems.push(line.text()));

    const folder = new Folder();
    onTestFinished(() => folder.remove());
    const options = { cwd: folder.path, env: { ...process.env, BATON_BUILD_CACHE: folder.at('cache') } };
    await run('npx', ['--yes', GENERATOR, ...readmeProjectArguments(), 'store'], options);
    const { stdout } = await run(
      process.execPath,
      [batonProgram(), 'deploy', 'store', '--dir', cluster.dir],
      options,
    );
    const [first = ''] = /http\S+/.exec(stdout) ?? [];
    expect(first).toBe(`http://store.baton.localhost:${new URL(dataPlanes[0]?.url ?? '').port}`);
    await page.goto(cluster.dashboard('functions/store'));
    await page.locator('.page-head').getByText(first).first().waitFor();

    await page.goto('about:blank');
    const loaded = new Set<string>();
    page.on('requestfailed', (request) => {
      // The page itself cancels the streams of data that it has read.
      const isCanceled =
        request.resourceType() === 'fetch' && request.failure()?.errorText === 'net::ERR_ABORTED';
      if (request.url().startsWith(first) && !isCanceled) problems.push(request.url());
    });
    page.on('response', (one) =>
      one.status() < 400 ? loaded.add(one.request().resourceType()) : problems.push(one.url()),
    );
    await page.goto(first, { waitUntil: 'networkidle' });
    expect([...loaded]).toEqual(expect.arrayContaining(['document', 'stylesheet', 'script', 'image']));
    await link('About').click();
    await page.getByRole('heading', { name: 'About this app' }).waitFor();
    await link('Sverdle').click();
    for (const letter of 'crane') await page.locator(`button[data-key=${letter}]`).click();
    const posted = page.waitForResponse((one) => one.request().method() === 'POST');
    await page.getByRole('button', { name: 'enter', exact: true }).click();
    expect(await (await posted).json()).toMatchObject({ type: 'success' });
    await page.waitForLoadState('networkidle');
    expect(problems).toEqual([]);
  },
);
