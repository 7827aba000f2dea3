/** The projects that the frameworks' generators and documentation make, with nothing installed. */
import type { Framework } from './framework.ts';
import { INITIALIZED } from './initialized.ts';

/** Lists packages and locks their versions, without installing them. */
const NPM = 'npm install --package-lock-only --no-audit --no-fund --silent';

const hono: Framework = {
  name: 'hono',
  documentation: 'https://hono.dev/docs/getting-started/nodejs',
  tools: ['npm'],
  files: {
    'package.json': '{"name": "my-app", "type": "module"}',
    'src/index.ts': `import { serve } from '@hono/node-server'
import { Hono } from 'hono'

const app = new Hono()

app.get('/', (c) => {
  return c.text('Hello Hono!')
})

serve({ fetch: app.fetch, port: 3000 }, (info) => {
  console.log(\`Server is running on http://localhost:\${info.port}\`)
})
`,
  },
  make: `${NPM} hono @hono/node-server`,
  expected: 'Hello Hono!',
};

const express: Framework = {
  name: 'express',
  documentation: 'https://expressjs.com/en/starter/hello-world.html',
  tools: ['npm'],
  files: {
    'package.json': '{"name": "myapp", "version": "1.0.0", "main": "app.js"}',
    'app.js': `const express = require('express')
const app = express()
const port = 3000

app.get('/', (req, res) => {
  res.send('Hello World!')
})

app.listen(port, () => {
  console.log(\`Example app listening on port \${port}\`)
})
`,
  },
  make: `${NPM} express`,
  expected: 'Hello World!',
};

const next: Framework = {
  name: 'Next.js',
  documentation: 'https://nextjs.org/docs/app/getting-started/installation',
  tools: ['npm'],
  files: {
    'package.json':
      '{"name": "my-next", "scripts": {"dev": "next dev", "build": "next build", "start": "next start"}}',
    'app/layout.js':
      'export default function Layout({ children }) { return <html lang="en"><body>{children}</body></html> }\n',
    'app/page.js': 'export default function Page() { return <h1>Hello, Next.js!</h1> }\n',
  },
  make: `${NPM} next@latest react@latest react-dom@latest`,
  expected: 'Hello, Next.js!',
};

const vite: Framework = {
  name: 'Vite',
  documentation: 'https://vite.dev/guide/',
  tools: ['npm'],
  files: {},
  make: 'npx --yes create-vite . --template vanilla --no-interactive',
  request: '/index.html',
  expected: '/assets/index-',
};

/** Only vite.config.js names the plugin, and only the page imports React. */
const viteMiddleware: Framework = {
  name: 'Vite, as middleware',
  documentation: 'https://vite.dev/guide/ssr#setting-up-the-dev-server',
  tools: ['npm'],
  files: {
    'package.json': '{"name": "pages", "type": "module", "scripts": {"start": "node server.js"}}',
    'vite.config.js': `import react from '@vitejs/plugin-react';

export default { plugins: [react()], cacheDir: '/tmp/vite' };
`,
    'page.tsx': 'export const { props } = <h1>Hello, Vite!</h1>;\n',
    'server.js': `import express from 'express';
import { createServer } from 'vite';

const server = { middlewareMode: true, hmr: false };
const vite = await createServer({ server, appType: 'custom', configLoader: 'native' });
express()
  .get('/', async (_, response) => response.send((await vite.ssrLoadModule('/page.tsx')).props.children))
  .listen(process.env.PORT);
`,
  },
  make: `${NPM} express && ${NPM} --save-dev vite@6 @vitejs/plugin-react@4 react`,
  expected: 'Hello, Vite!',
};

const svelteKit: Framework = {
  name: 'SvelteKit',
  documentation: 'https://svelte.dev/docs/kit/creating-a-project',
  tools: ['npm'],
  files: {},
  make: 'npx --yes sv create --template demo --types ts --no-add-ons --no-install .',
  request: '/sverdle',
  expected: 'Sverdle',
};

const nuxt: Framework = {
  name: 'Nuxt',
  documentation: 'https://nuxt.com/docs/getting-started/installation',
  tools: ['npm'],
  files: {
    'package.json': '{"name": "my-nuxt", "type": "module", "scripts": {"build": "nuxt build"}}',
    'app.vue': '<template><h1>Hello, Nuxt!</h1></template>\n',
  },
  make: `${NPM} nuxt`,
  expected: 'Hello, Nuxt!',
};

const astro: Framework = {
  name: 'Astro',
  documentation: 'https://docs.astro.build/en/guides/on-demand-rendering/',
  tools: ['npm'],
  files: {
    'package.json': '{"name": "my-astro", "type": "module", "scripts": {"build": "astro build"}}',
    'astro.config.mjs': `import node from '@astrojs/node';

export default { output: 'server', adapter: node({ mode: 'standalone' }) };
`,
    'src/pages/index.astro': '<h1>Hello, {Astro.url.searchParams.get("name")}!</h1>\n',
  },
  make: `${NPM} astro @astrojs/node`,
  request: '/?name=Astro',
  expected: 'Hello, Astro!',
};

/** The package managers write their lock files, and the installed packages are removed. */
const managers = Object.entries({
  pnpm: 'npx --yes pnpm@10 add express',
  'pnpm 8': 'npx --yes pnpm@8 add express',
  Yarn: 'touch yarn.lock && npx --yes --package=@yarnpkg/cli-dist@4 -- yarn add express',
  Bun: 'npx --yes bun@1 add express',
}).map(([name, add]): Framework => ({
  ...express,
  name: `express, with ${name}`,
  make: `${add} && rm -rf node_modules .yarn .pnp.*`,
}));

const django: Framework = {
  name: 'Django',
  documentation: 'https://docs.djangoproject.com/en/stable/intro/tutorial01/',
  tools: ['python3'],
  files: { 'requirements.txt': 'django\ngunicorn\n' },
  make: 'python3 -m pip install --quiet --no-compile --target ../django django && PYTHONPATH=../django python3 -m django startproject mysite .',
  request: '/static/admin/css/base.css',
  expected: 'DJANGO Admin styles',
};

const flask: Framework = {
  name: 'Flask',
  documentation: 'https://flask.palletsprojects.com/en/stable/quickstart/',
  tools: ['python3'],
  files: {
    'hello.py': `from flask import Flask

app = Flask(__name__)

@app.route("/")
def hello_world():
    return "<p>Hello, World!</p>"
`,
  },
  make: '(echo Flask; echo gunicorn) > requirements.txt',
  expected: '<p>Hello, World!</p>',
};

const fastapi: Framework = {
  name: 'FastAPI',
  documentation: 'https://fastapi.tiangolo.com/tutorial/first-steps/',
  tools: ['python3'],
  files: {
    'main.py': `from fastapi import FastAPI

app = FastAPI()


@app.get("/")
async def root():
    return {"message": "Hello World"}
`,
  },
  make: 'echo fastapi > requirements.txt',
  expected: '{"message":"Hello World"}',
};

const uv: Framework = {
  ...fastapi,
  name: 'FastAPI, with uv',
  files: {
    ...fastapi.files,
    'pyproject.toml':
      '[project]\nname = "api"\nversion = "1"\nrequires-python = ">=3.10"\ndependencies = ["fastapi"]\n',
  },
  make: 'python3 -m pip install --quiet --target ../uv uv && ../uv/bin/uv lock --no-python-downloads',
};

const go: Framework = {
  name: 'Go',
  documentation: 'https://pkg.go.dev/net/http#ListenAndServe',
  tools: ['go'],
  files: {
    'main.go': `package main

import (
	"io"
	"log"
	"net/http"
	"os"
)

func main() {
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "Hello, world!\\n")
	})
	log.Fatal(http.ListenAndServe(":"+os.Getenv("PORT"), nil))
}
`,
  },
  make: 'go mod init hello',
  expected: 'Hello, world!',
};

const sharp: Framework = {
  name: 'sharp, in a module',
  documentation: 'https://sharp.pixelplumbing.com/',
  tools: ['npm'],
  files: {
    'package.json': '{"name": "thumbnails", "type": "module"}',
    'index.js': `import sharp from 'sharp';

export default async () => {
  const image = sharp({ create: { width: 48, height: 48, channels: 4, background: 'red' } });
  const { format, width } = await sharp(await image.png().toBuffer()).metadata();
  return { format, width };
};
`,
  },
  make: `${NPM} sharp`,
  expected: '{"format":"png","width":48}',
};

const webAssembly: Framework = {
  name: 'a WebAssembly module',
  documentation: 'https://www.assemblyscript.org/getting-started.html',
  tools: ['npm'],
  files: {
    'package.json': '{"name": "adder", "type": "module"}',
    'index.ts': `import add from './build/release.wasm';

const { exports } = await WebAssembly.instantiate(add, { env: {} });

export default () => exports.add(40, 2);
`,
  },
  make: `npx --yes --package=assemblyscript asinit . --yes && npm pkg set scripts.build='npm run asbuild'`,
  expected: '42',
};

/** Like its template, it has a fixed port and only the script `dev`. */
const elysia: Framework = {
  name: 'Elysia, on Bun',
  documentation: 'https://elysiajs.com/quick-start',
  tools: ['npm'],
  files: {
    'package.json': '{"name": "app", "scripts": {"dev": "bun run --watch src/index.ts"}}',
    'src/index.ts': `import { Elysia } from 'elysia';

new Elysia().get('/', () => \`Hello from \${typeof Bun.password.hash}\`).listen(3000);
`,
  },
  make: `${NPM} elysia`,
  expected: 'Hello from function',
};

/** With `--cached-only`, it fails unless the artifact has its imports. */
const deno: Framework = {
  name: 'Hono, on Deno',
  documentation: 'https://hono.dev/docs/getting-started/deno',
  tools: ['npm'],
  files: {
    'deno.json':
      '{"imports": {"hono": "npm:hono"}, "tasks": {"start": "deno run --cached-only --allow-net main.ts"}}',
    'main.ts': `import { Hono } from 'hono';

Deno.serve(new Hono().get('/', (c) => c.text('Hello Deno!')).fetch);
`,
  },
  make: 'true',
  expected: 'Hello Deno!',
};

const djangoInSrc: Framework = {
  ...django,
  name: 'Django, in src',
  make: `mkdir src && ${django.make.replace(/\.$/, 'src')}`,
};

export const FRAMEWORKS: readonly Framework[] = [
  ...[hono, express, ...managers, vite, viteMiddleware, next, svelteKit, nuxt, astro, elysia, deno],
  ...[flask, fastapi, uv, django, djangoInSrc, go, sharp, webAssembly],
  ...INITIALIZED,
];
