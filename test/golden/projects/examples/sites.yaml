site:
  runsAsIn: '0.4'
  files:
    index.html: &page <h1>Hello</h1>
    style.css: 'h1 { color: teal }'
    .env: KEY=private
site-in-public:
  runsAsIn: '0.4'
  files:
    public/index.html: *page
    README.md: A site.
site-whose-page-loads-the-first-module:
  runsAsIn: '0.4'
  files:
    index.html: <script src="main.js"></script>
    main.js: document.title = 'Hello';
site-by-a-build-command:
  keys: { build: mkdir _site && cp page.txt _site/index.html }
  isBuilt: true
  files:
    page.txt: *page
vite:
  runsAsIn: '0.4'
  isBuilt: true
  files:
    package.json:
      scripts: { dev: vite, build: mkdir -p dist && cp index.html dist/ }
      devDependencies: { vite: 'file:vendor/vite' }
    vendor/vite/package.json: { name: vite, version: 6.0.0 }
    index.html: *page
    src/main.js: export default mount();
vite-built-with-its-own-server:
  files:
    package.json: { scripts: { build: vite build, start: serve dist }, devDependencies: { vite: '6' } }
    index.html: *page
    dist/index.html: *page
    node_modules/.bin/serve: '#!/bin/sh'
create-react-app:
  files:
    package.json:
      scripts: { start: react-scripts start, build: react-scripts build }
      dependencies: { react-scripts: '5' }
    public/index.html: *page
    src/index.js: import './App.js';
    src/App.js: ''
webpack:
  files:
    package.json: { scripts: { build: webpack, start: webpack serve }, devDependencies: { webpack: '5' } }
    src/index.html: *page
    src/index.js: document.title = 'Hello';
eleventy:
  files:
    package.json:
      scripts: { build: eleventy, start: eleventy --serve }
      devDependencies: { '@11ty/eleventy': '3' }
    index.md: '# Hello'
next:
  files:
    package.json: &next { scripts: { build: next build, start: next start }, dependencies: { next: '15' } }
    app/page.jsx: export default () => <h1>Hello</h1>;
next-built:
  files:
    package.json: *next
    .next/BUILD_ID: one
    node_modules/.bin/next: '#!/bin/sh'
next-with-a-procfile:
  files:
    package.json: *next
    Procfile: 'web: npm start'
    app/page.jsx: export default () => <h1>Hello</h1>;
nuxt:
  files:
    package.json: { scripts: { build: nuxt build }, dependencies: { nuxt: '3' } }
    app.vue: <template>Hello</template>
sveltekit:
  files:
    package.json: { scripts: { build: vite build }, devDependencies: { '@sveltejs/kit': '2', vite: '6' } }
    svelte.config.js: export default {};
    src/routes/+page.svelte: *page
sveltekit-output-without-sources:
  runsAsIn: '0.3'
  files:
    package.json:
      scripts: { build: vite build, start: node build }
      devDependencies: { '@sveltejs/kit': '2', '@sveltejs/adapter-node': '5' }
    build/index.js: require('node:http').createServer(require('./handler.js')).listen(process.env.PORT);
    build/handler.js: module.exports = (_, response) => response.end();
astro:
  files:
    package.json: { scripts: { build: astro build, start: astro dev }, dependencies: { astro: '5' } }
    src/pages/index.astro: *page
astro-for-vercel:
  files:
    package.json: { dependencies: { astro: '5', '@astrojs/vercel': '8' } }
