/**
 * `npm run screenshot` takes the README's picture from a real cluster under load.
 * `npm run screenshot -- DIR` also writes every view there, light, dark and at phone width, and the empty,
 * loading and error states.
 */
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Browser, Page } from 'playwright-core';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { http, TestCluster } from '../e2e/harness.ts';
import { Folder } from '../unit/cli/folder.ts';
import { launchBrowser } from './browser.ts';

const LOAD_MS = 70_000;
const SETTLE_MS = 900;
const HANDLER = `export default async (request, env) => {
  const { pathname } = new URL(request.url);
  await new Promise((resolve) => setTimeout(resolve, env.LATENCY_MS * (0.5 + Math.random() ** 6 * 3)));
  console.log(request.method, pathname);
  if (Math.random() >= (env.FAILURES ?? 0)) return Response.json({ path: pathname, ok: true });
  console.error('payment provider: connection reset');
  return new Response('try again', { status: 500 });
};`;
const PROJECT = `functions:
  - { name: checkout, path: ./app.js, env: { LATENCY_MS: '40' }, routes: [shop.example.com/checkout] }
  - { name: catalog, path: ./app.js, env: { LATENCY_MS: '8' } }
  - { name: search, path: ./app.js, env: { LATENCY_MS: '25' } }
  - { name: thumbnails, path: ./app.js, env: { LATENCY_MS: '180' } }
  - { name: invoices, path: ./app.js, env: { LATENCY_MS: '90', FAILURES: '0.7' }, async: { attempts: 3, backoff: 300ms } }
  - { name: nightly-report, path: ./app.js, triggers: [{ cron: '0 3 * * *' }] }
  - { name: transcode, path: ./app.js, selector: { gpu: 'yes' }, min: 1 }
`;
/** Requests per second. */
const RATES = { checkout: 14, catalog: 22, search: 8, thumbnails: 3 };
const LOOKS = {
  light: { viewport: { width: 1_280, height: 800 }, colorScheme: 'light' },
  dark: { viewport: { width: 1_280, height: 800 }, colorScheme: 'dark' },
  phone: { viewport: { width: 390, height: 800 }, colorScheme: 'light' },
} as const;

const [directory] = process.argv.slice(2);
const cluster = new TestCluster();
const folder = new Folder();
const stopping = new AbortController();
const plane = (): string => cluster.view.dataPlanes[0]?.url ?? '';

async function load(name: string, perSecond: number, phase: number): Promise<void> {
  while (!stopping.signal.aborted) {
    void http(`${plane()}/function/${name}/items/${Math.ceil(Math.random() * 900)}`).catch(() => undefined);
    await delay(1_000 / (perSecond * (1 + 0.45 * Math.sin(phase + performance.now() / 7_000))));
  }
}

async function deploy(): Promise<void> {
  folder.write({ 'app.js': HANDLER, 'baton.yaml': PROJECT });
  await cluster.json('deploy', folder.at('baton.yaml'), '--no-trial');
  const canary = [
    '--env',
    'FAILURES=0.4',
    '--env',
    'LATENCY_MS=70',
    '--traffic',
    '20',
    '-m',
    'Try the new payment provider',
  ];
  await cluster.json('deploy', folder.at('app.js'), '--name', 'checkout', ...canary);
  Object.entries(RATES).forEach(([name, perSecond], at) => void load(name, perSecond, 2 * at));
  for (const delayed of [{}, {}, {}, {}, {}, {}, { 'x-baton-delay': '10m' }])
    await http(`${plane()}/async-function/invoices`, { method: 'POST', headers: delayed });
}

async function visit(page: Page, path: string): Promise<void> {
  // From the same view, an address with a fragment would not load the page again.
  await page.goto('about:blank');
  await page.goto(cluster.dashboard(path));
  await delay(SETTLE_MS);
}

async function shoot(page: Page, name: string): Promise<void> {
  await delay(SETTLE_MS / 3);
  await page.screenshot({ path: join(directory ?? '', `${name}.png`), fullPage: true });
}

async function shootStates(browser: Browser): Promise<void> {
  const page = await browser.newPage(LOOKS.light);
  for (const path of ['functions', 'calls']) await visit(page, path).then(() => shoot(page, `empty-${path}`));
  await page.getByRole('button', { name: 'Sign out' }).click();
  await shoot(page, 'sign-in');
  await page.route('**/v1/**', () => undefined);
  await visit(page, '').then(() => shoot(page, 'loading'));
  await page.route('**/v1/**', (route) => route.abort());
  await visit(page, '').then(() => shoot(page, 'error'));
  await page.close();
}

async function shootViews(browser: Browser, look: keyof typeof LOOKS): Promise<void> {
  const page = await browser.newPage(LOOKS[look]);
  const tabs = ['', '/logs', '/revisions', '/settings', '/test', '/requests?show=failed'];
  for (const path of [
    'functions',
    'cluster',
    'calls',
    ...tabs.map((tab) => `functions/checkout${tab}`),
    'calls?failed=true',
  ]) {
    await visit(page, path);
    if (path.endsWith('test')) await page.getByRole('button', { name: 'Send' }).click();
    if (path.includes('failed'))
      await page
        .getByRole('region', { name: /^Recent/ })
        .locator('tbody a')
        .first()
        .click();
    await shoot(page, `${look}-${path.replaceAll(/\W+/g, '-')}`);
  }
  await page.close();
}

const browser = await launchBrowser();
try {
  await cluster.up();
  if (directory !== undefined) await shootStates(browser);
  await deploy();
  console.error(`sending requests for ${LOAD_MS / 1_000} s`);
  await delay(LOAD_MS);
  const page = await browser.newPage({
    ...LOOKS.light,
    viewport: { width: 1_200, height: 730 },
    deviceScaleFactor: 1.5,
  });
  await visit(page, '');
  await page.getByRole('link', { name: 'checkout' }).waitFor();
  await page.screenshot({ path: join(packageRoot(), 'docs', 'dashboard.png') });
  await page.close();
  if (directory !== undefined)
    for (const look of ['light', 'dark', 'phone'] as const) await shootViews(browser, look);
} finally {
  stopping.abort();
  await browser.close();
  await cluster.close();
  folder.remove();
}
