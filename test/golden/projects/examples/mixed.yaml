handler-beside-a-dockerfile:
  runsAsIn: '0.3'
  files:
    Dockerfile: FROM scratch
    index.js: &handler |
      export default () => new Response('hello');
dockerfile-beside-a-handler:
  keys: { dockerfile: true }
  files:
    Dockerfile: FROM scratch
    index.js: *handler
handler-beside-a-start-script:
  runsAsIn: '0.3'
  files:
    package.json: { scripts: { start: node local.js } }
    index.js: *handler
    local.js: &server |
      require('node:http').createServer((_, response) => response.end('hello')).listen(process.env.PORT);
handler-beside-a-procfile:
  files:
    Procfile: 'web: node local.js'
    index.js: *handler
    local.js: *server
handler-beside-a-page:
  runsAsIn: '0.3'
  files:
    index.js: *handler
    index.html: &page <h1>Hello</h1>
handler-with-a-manual:
  files:
    package.json: { scripts: { 'docs:build': vitepress build manual }, devDependencies: { vitepress: '1' } }
    src/main.ts: *handler
    manual/index.md: '# Manual'
handler-with-the-functions-framework-for-development:
  files:
    package.json: { devDependencies: { '@google-cloud/functions-framework': '3' } }
    index.js: *handler
handler-beside-a-worker:
  files:
    wrangler.toml: main = "edge/proxy.js"
    edge/proxy.js: "export default { fetch: () => new Response('edge') };"
    index.js: *handler
procfile-beside-vite:
  files:
    package.json: &vite { scripts: { build: vite build }, devDependencies: { vite: '6' } }
    Procfile: 'web: python3 backend/run.py'
    backend/run.py: import http.server
    index.html: *page
shell-script-beside-vite:
  files:
    package.json: { scripts: { build: vite build, start: ./serve.sh }, devDependencies: { vite: '6' } }
    serve.sh: '#!/bin/sh'
    index.html: *page
executable-beside-vite:
  files:
    package.json: *vite
    serve: "\x7FELF"
    index.html: *page
server-beside-vite:
  runsAsIn: '0.3'
  files:
    package.json: *vite
    server.js: *server
    index.html: *page
flask-beside-vite:
  files:
    package.json: *vite
    requirements.txt: flask
    app.py: &flask |
      from flask import Flask
      app = Flask(__name__)
    index.html: *page
server-beside-pages:
  files:
    wrangler.toml: pages_build_output_dir = "www"
    www/index.html: *page
    server.js: *server
flask-beside-pages:
  files:
    wrangler.toml: pages_build_output_dir = "www"
    www/index.html: *page
    app.py: *flask
python-beside-a-start-script:
  files:
    package.json: { scripts: { start: node web.js } }
    web.js: *server
    main.py: print("a tool")
flask-beside-a-script-for-styles:
  files:
    package.json: { scripts: { start: tailwindcss --watch }, devDependencies: { tailwindcss: '4' } }
    app.py: *flask
server-beside-other-platforms:
  runsAsIn: '0.3'
  files:
    server.js: *server
    Dockerfile: FROM scratch
    fly.toml: app = "hello"
    vercel.json: {}
site-beside-server-code:
  files:
    index.html: *page
    api/mail.js: export default (request, response) => response.end();
site-beside-a-dockerfile:
  files:
    index.html: *page
    Dockerfile: FROM scratch
procfile-with-a-space:
  files:
    Procfile: 'web : node backend/web.js'
    backend/web.js: *server
    index.html: *page
go-beside-its-executable:
  runsAsIn: '0.3'
  files:
    go.mod: module example.com/hello
    main.go: package main
    hello: "\x7FELF"
