/** Puppeteer and Playwright need a browser, which their packages lack. */
import { expect, it } from 'vitest';
import { finished } from './finished.ts';
import { project } from './served.ts';

const using = (name: string, call = 'launch()') => ({
  'package.json': JSON.stringify({ dependencies: { [name]: '*' } }),
  'main.js': `require('${name}').${call};`,
});

async function warningOf(files: Record<string, string>, env = {}): Promise<string | undefined> {
  const { notices } = await finished(project(files), { command: ['true'], build: false, env });
  return notices.find((line) => line.includes('without a browser'));
}

it.each([
  ['--env PUPPETEER_EXECUTABLE_PATH=', using('puppeteer')],
  [
    '--env PUPPETEER_EXECUTABLE_PATH=',
    using('puppeteer', 'launch({ executablePath: process.env.PUPPETEER_EXECUTABLE_PATH })'),
  ],
  ['executablePath: ', using('playwright')],
  ['executable_path=', { 'lib/site-packages/playwright/a': '', 'main.py': 'import playwright' }],
])('the warning names %s', async (step, files) => {
  expect(await warningOf(files)).toContain(step);
});

it.each([
  ['a packaged browser', { ...using('puppeteer'), '.cache/chrome-linux64/chrome': '' }, {}],
  ['a path in a variable', using('puppeteer'), { PUPPETEER_EXECUTABLE_PATH: '/usr/bin/chromium' }],
  ['a path in the code', using('playwright', 'launch({ executablePath })'), {}],
  ['a remote browser', using('puppeteer', 'connect({ browserWSEndpoint })'), {}],
  [
    'a use only in tests',
    { ...using('playwright'), 'main.js': '', 'a.test.js': "require('playwright')" },
    {},
  ],
])('there is none with %s', async (_, files, env) => {
  expect(await warningOf(files, env)).toBeUndefined();
});
