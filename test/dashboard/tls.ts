/** Part of test/e2e/dashboard.alone.test.ts: a second cluster, which has TLS. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readAuthority } from '../../src/hosting/tls/directories.ts';
import { issue, newAuthority } from '../../src/tls/authority.ts';
import { TestCluster } from '../e2e/harness.ts';
import { holder } from '../fixtures/certificates.ts';
import { browser, SMALL, WAIT_MS } from './stage.ts';

export function describeTls(): void {
  it('signs in over TLS with a client certificate and a token, and reads the certificates', async () => {
    const cluster = new TestCluster();
    onTestFinished(() => cluster.close());
    await cluster.up('--tls', '--replicas', '1', ...SMALL);
    const company = await newAuthority('company');
    const site = await issue(company, holder('www', 'data-plane', ['www.example.com']));
    writeFileSync(join(cluster.dir, 'www.pem'), site.key + site.cert + company.cert);
    await cluster.json('cert', 'set', '--cert', join(cluster.dir, 'www.pem'));
    const origin = cluster.view.replicas[0]?.http ?? '';
    const own = await issue(readAuthority(join(cluster.dir, 'tls', 'authority')), holder('ann', 'client'));
    const context = await browser.newContext({
      // Playwright cannot add the cluster's CA to those that the browser trusts.
      ignoreHTTPSErrors: true,
      clientCertificates: [{ origin, cert: Buffer.from(own.cert), key: Buffer.from(own.key) }],
    });
    onTestFinished(() => context.close());
    const page = await context.newPage();
    page.setDefaultTimeout(WAIT_MS);
    await page.goto(`${origin}/dashboard/cluster`);
    expect(page.url()).toMatch(/^https:/);
    await page.getByLabel('API token').fill(cluster.token ?? '');
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByText(/certificate .*expires on/).waitFor();
    const certificates = page.getByRole('region', { name: 'Certificates' });
    expect(await certificates.getByRole('row', { name: /www\.example\.com/ }).innerText()).toMatch(
      /company.*\d{4}, \d\d:\d\d/s,
    );
  });
}
