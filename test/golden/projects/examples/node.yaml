handler:
  runsAsIn: '0.3'
  files:
    index.ts: &handler |
      export default () => new Response('hello');
handler-with-imports:
  runsAsIn: '0.3'
  files:
    src/index.js: |
      import { word } from './word.js';
      export default () => new Response(word);
    src/word.js: export const word = 'hello';
    README.md: A handler.
handler-named-by-main:
  runsAsIn: '0.3'
  files:
    package.json: { main: lib/api.js }
    lib/api.js: *handler
handler-fresh-clone:
  files:
    package.json: { dependencies: { greeting: '1.0.0' } }
    package-lock.json: {}
    index.js: &importing |
      import word from 'greeting';
      export default () => new Response(word);
handler-installed:
  runsAsIn: '0.3'
  files:
    package.json: { dependencies: { greeting: '1.0.0' } }
    index.js: *importing
    node_modules/greeting/package.json: &greeting { name: greeting, version: 1.0.0 }
    node_modules/greeting/index.js: module.exports = 'hello';
handler-with-assets:
  keys: { assets: { directory: public } }
  files:
    index.js: *handler
    public/logo.svg: <svg/>
server:
  runsAsIn: '0.3'
  files:
    server.js: &server |
      require('node:http').createServer((_, response) => response.end('hello')).listen(process.env.PORT);
server-on-a-fixed-port:
  files:
    app.js: require('node:http').createServer((_, response) => response.end()).listen(3000);
server-in-typescript:
  files:
    src/server.ts: |
      import { createServer } from 'node:http';
      createServer((_, response) => response.end()).listen(process.env.PORT);
server-module-that-exports:
  runsAsIn: '0.3'
  files:
    app.js: *handler
start-script:
  runsAsIn: '0.3'
  files:
    package.json: { scripts: { start: node bin/www.js, test: node --test, worker: node bin/jobs.js } }
    bin/www.js: *server
    bin/jobs.js: setInterval(() => {}, 1000);
start-script-fresh-clone:
  files:
    package.json: { scripts: { start: node web.js }, dependencies: { greeting: '1.0.0' } }
    web.js: require('greeting');
start-script-installed:
  runsAsIn: '0.3'
  files:
    package.json: { scripts: { start: node web.js }, dependencies: { greeting: '1.0.0' } }
    web.js: require('greeting');
    node_modules/greeting/package.json: *greeting
    node_modules/greeting/index.js: ''
start-script-compiled:
  isBuilt: true
  files:
    package.json:
      &compiled { scripts: { build: mkdir -p dist && cp lib/web.js dist/, start: node dist/web.js } }
    lib/web.js: *server
start-script-with-earlier-output:
  files:
    package.json: *compiled
    lib/web.js: *server
    dist/web.js: *server
start-script-for-production:
  files:
    package.json:
      scripts: { build: nest build, start: nest start, 'start:prod': node dist/main }
      dependencies: { '@nestjs/core': '11' }
    src/main.ts: |
      import { NestFactory } from '@nestjs/core';
      await (await NestFactory.create({})).listen(process.env.PORT);
start-script-with-a-prestart:
  files:
    package.json: { scripts: { prestart: node setup.js, start: node web.js } }
    setup.js: ''
    web.js: *server
start-script-of-two-commands-on-a-newer-node:
  runsAsIn: '0.3'
  files:
    package.json:
      engines: { node: '>=98' }
      scripts: { start: node seed.js && node web.js }
      devDependencies: { eslint: '9' }
    seed.js: ''
    web.js: *server
newer-node-fresh-clone:
  files:
    package.json: { engines: { node: '>=98' }, dependencies: { greeting: '1.0.0' } }
    index.js: *importing
package-that-is-built:
  isBuilt: true
  files:
    package.json: { main: out/api.js, scripts: { build: mkdir -p out && cp lib/api.js out/ } }
    lib/api.js: *handler
pnpm:
  files:
    package.json: { dependencies: { greeting: '1.0.0' } }
    pnpm-lock.yaml: "lockfileVersion: '9.0'"
    index.js: *importing
yarn:
  files:
    package.json: { dependencies: { greeting: '1.0.0' }, packageManager: yarn@4.5.0 }
    yarn.lock: "__metadata:\n  version: 8"
    index.js: *importing
bun:
  files:
    package.json: { dependencies: { greeting: '1.0.0' } }
    bun.lock: '{}'
    index.js: *importing
workspace-member:
  path: api
  files:
    package.json: { workspaces: [api, greeting] }
    api/package.json: { name: api, dependencies: { greeting: '*' } }
    api/index.js: *importing
    greeting/package.json: { name: greeting, scripts: { build: tsc } }
server-with-migrations:
  runsAsIn: '0.4'
  files:
    package.json:
      scripts: { start: node run.js, 'db:migrate': node tables.js, 'migrate:make': node draft.js }
    run.js: require('http').createServer().listen(process.env.PORT);
workspace-root:
  files:
    package.json: { workspaces: [apps/*, libs/*] }
    apps/api/package.json: { scripts: { start: node run.js } }
    apps/web/package.json: { scripts: { start: node run.js } }
    libs/ui/package.json: {}
workspace-root-whose-build-leaves-pages:
  isBuilt: true
  files:
    package.json:
      {
        workspaces: [apps/*],
        scripts: { build: 'mkdir apps/docs/out && cp page.txt apps/docs/out/index.html' },
      }
    page.txt: <h1>Components</h1>
    apps/docs/package.json: { name: docs }
    apps/api/package.json: { name: api, scripts: { start: node run.js } }
