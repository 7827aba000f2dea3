/**
 * Chromium for the dashboard's tests and screenshots. playwright-core downloads no browser, so it is the
 * system's.
 */
import { existsSync } from 'node:fs';
import { chromium, type Browser } from 'playwright-core';

const PLACES = [
  process.env['CHROMIUM'] ?? '',
  '/usr/bin/chromium',
  '/usr/bin/google-chrome',
  '/Applications/Google Chrome.app/Contents/MacOS/Google Chrome',
];

export const chromiumPath: string | undefined = PLACES.find((path) => existsSync(path));

export function launchBrowser(...flags: readonly string[]): Promise<Browser> {
  if (chromiumPath === undefined)
    throw new Error('Chromium is missing: install it, or set CHROMIUM to its path');
  return chromium.launch({
    executablePath: chromiumPath,
    args: ['--disable-gpu', '--no-proxy-server', ...flags],
  });
}
