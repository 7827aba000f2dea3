/** The development servers of real frameworks behind `baton dev`, in Chromium. */
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { chromiumPath, launchBrowser } from '../dashboard/browser.ts';
import { Folder } from '../unit/cli/folder.ts';
import { DevProcess } from './dev-process.ts';

const LONG_MS = 600_000;
const VITE = 'npm run dev -- --port $PORT --host $HOST';
const CALL = `fetch('/api').then((response) => response.text())`;

/**
 * Its page has a heading from the edited file, and a button that appends the response of /api to its text.
 */
interface Project {
  readonly name: string;
  readonly script: string;
  readonly dev: string;
  readonly packages: readonly string[];
  readonly edited: string;
  readonly files: Readonly<Record<string, string>>;
}

const PROJECTS: readonly Project[] = [
  {
    name: 'Vite',
    script: 'vite',
    dev: VITE,
    packages: ['vite@8'],
    edited: 'title.js',
    files: {
      'index.html': '<!doctype html><h1></h1><script type="module" src="/main.js"></script>',
      'title.js': `document.querySelector('h1').textContent = 'before'; import.meta.hot.accept();`,
      'main.js': `import './title.js';
        const button = document.body.appendChild(document.createElement('button'));
        button.textContent = '>';
        button.onclick = async () => (button.textContent += await ${CALL});`,
    },
  },
  {
    name: 'Next.js',
    script: 'next dev',
    dev: 'npm run dev',
    packages: ['next@16', 'react@19', 'react-dom@19'],
    edited: 'app/page.js',
    files: {
      'app/layout.js': `export default function Layout({ children }) {
        return <html lang="en"><body>{children}</body></html>;
      }`,
      'app/page.js': `'use client';
        import { useEffect, useState } from 'react';
        export default function Page() {
          const [text, setText] = useState('');
          useEffect(() => setText((known) => known || '>'), []);
          return <main><h1>before</h1><button onClick={async () => setText(text + (await ${CALL}))}>{text}</button></main>;
        }`,
    },
  },
  {
    name: 'SvelteKit',
    script: 'vite dev',
    dev: VITE,
    packages: ['@sveltejs/kit@2', 'svelte@5', '@sveltejs/vite-plugin-svelte@7', 'vite@8'],
    edited: 'src/routes/Title.svelte',
    files: {
      'vite.config.js': `import { sveltekit } from '@sveltejs/kit/vite'; export default { plugins: [sveltekit()] };`,
      'svelte.config.js': 'export default {};',
      'src/app.html':
        '<!doctype html><html><head>%sveltekit.head%</head><body><div>%sveltekit.body%</div></body></html>',
      'src/routes/Title.svelte': '<h1>before</h1>',
      'src/routes/+page.svelte': `<script>
          import { onMount } from 'svelte';
          import Title from './Title.svelte';
          let text = $state('');
          onMount(() => { text = '>'; });
        </script>
        <Title /><button onclick={async () => (text += await ${CALL})}>{text}</button>`,
    },
  },
];

it.skipIf(chromiumPath === undefined).each(PROJECTS)(
  '$name shows an edit and keeps the page’s state, while the page calls a second function',
  async ({ script, dev: command, packages, edited, files }) => {
    const folder = new Folder();
    onTestFinished(() => folder.remove());
    folder.write({
      'baton.yaml': `functions:
        - { name: web, path: web, dev: '${command}', routes: [shop.example.com], env: { NEXT_TELEMETRY_DISABLED: '1' } }
        - { name: api, path: api.js, routes: [shop.example.com/api] }`,
      'api.js': `export default () => 'a';`,
      'web/package.json': JSON.stringify({ type: 'module', scripts: { dev: script } }),
      ...Object.fromEntries(Object.entries(files).map(([path, text]) => [`web/${path}`, text])),
    });
    await promisify(execFile)('npm', ['install', '--no-audit', '--no-fund', ...packages], {
      cwd: folder.at('web'),
    });
    const dev = new DevProcess([], { cwd: folder.path });
    const browser = await launchBrowser();
    onTestFinished(async ({ task }) => {
      if (task.result?.state === 'fail') process.stderr.write(dev.errors);
      await Promise.all([browser.close(), dev.stop()]);
    });
    await dev.urls(2);
    const page = await browser.newPage();
    page.setDefaultTimeout(120_000);
    await page.goto((await dev.line('serving ')).slice('serving '.length));
    const button = (name: string) => page.getByRole('button', { name, exact: true });
    await button('>').click();
    await button('>a').waitFor();

    const file = folder.at(`web/${edited}`);
    writeFileSync(file, readFileSync(file, 'utf8').replace('before', 'after'));
    await page.getByRole('heading', { name: 'after' }).waitFor();
    await button('>a').click();
    await button('>aa').waitFor();
    expect(dev.errors).not.toContain('generation 2');
  },
  LONG_MS,
);
