handler-beside-a-dockerfile:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "module: index.js is the first module; it needs no installation and no build"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
dockerfile-beside-a-handler:
  "0.3":
    refused: "no such key: dockerfile"
  "0.4":
    plan:
      - "Dockerfile: Dockerfile is asked for"
      - "  for      PLATFORM"
      - "  build    docker build --platform PLATFORM -f Dockerfile ."
      - "  output   a local image"
      - "  start    the image’s command"
handler-beside-a-start-script:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "module: index.js is the first module; it needs no installation and no build"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
handler-beside-a-procfile:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "module: index.js is the first module; it needs no installation and no build"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
handler-beside-a-page:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "module: index.js is the first module; it needs no installation and no build"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
handler-with-a-manual:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "VitePress: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    vitepress build docs"
      - "  output   the built site"
      - "  start    baton’s server for static files"
handler-with-the-functions-framework-for-development:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "Functions Framework: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  output   the directory"
      - "  start    functions-framework"
handler-beside-a-worker:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "Cloudflare Worker: it has a wrangler.toml; it needs no installation and no build"
      - "  output   edge/proxy.js, bundled with its imports"
      - "  start    its fetch and scheduled handlers"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
procfile-beside-vite:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec python3 backend/run.py
    files:
      - Procfile
      - backend/run.py
      - index.html
      - package.json
  "0.4":
    plan:
      - "Vite: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   the built site"
      - "  start    baton’s server for static files"
shell-script-beside-vite:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec ./serve.sh
    files:
      - index.html
      - package.json
      - serve.sh
  "0.4":
    plan:
      - "Vite: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   the built site"
      - "  start    baton’s server for static files"
executable-beside-vite:
  "0.3":
    runs: program ./serve
    files:
      - index.html
      - package.json
      - serve
  "0.4":
    plan:
      - "Vite: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   the built site"
      - "  start    baton’s server for static files"
server-beside-vite:
  "0.3":
    runs: program node server.js
    files:
      - index.html
      - package.json
      - server.js
  "0.4":
    plan:
      - "Node application: server.js listens on a port; it needs no installation and no build"
      - "  output   the directory"
      - "  start    node server.js"
    runs: program node server.js
    files:
      - index.html
      - package.json
      - server.js
    notices: []
flask-beside-vite:
  "0.3":
    runs: program sh -c exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"
    files:
      - app.py
      - index.html
      - package.json
      - requirements.txt
  "0.4":
    plan:
      - "Python application: app.py has the application"
      - "  for      PLATFORM"
      - "  install  uv pip install -r requirements.txt, for Python 3.11"
      - "  install  uv pip install gunicorn"
      - "  output   the directory"
      - "  start    python -m gunicorn --timeout 0 --bind \"$HOST:$PORT\" 'app:app'"
server-beside-pages:
  "0.3":
    runs: program node server.js
    files:
      - server.js
      - wrangler.toml
      - www/index.html
  "0.4":
    plan:
      - "Cloudflare Worker: it has a wrangler.toml; it needs no installation and no build"
      - "  output   the assets"
      - "  start    a static site"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/index.html
    notices:
      - single-page application of 1 file; open it by its host name, where links that start with / work
flask-beside-pages:
  "0.3":
    runs: program sh -c exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"
    files:
      - app.py
      - wrangler.toml
      - www/index.html
  "0.4":
    plan:
      - "Cloudflare Worker: it has a wrangler.toml; it needs no installation and no build"
      - "  output   the assets"
      - "  start    a static site"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/index.html
    notices:
      - single-page application of 1 file; open it by its host name, where links that start with / work
python-beside-a-start-script:
  "0.3":
    runs: program python3 main.py
    files:
      - main.py
      - package.json
      - web.js
  "0.4":
    plan:
      - "Python application: main.py has the application; it needs no installation and no build"
      - "  output   the directory"
      - "  start    python3 main.py"
    runs: program python3 main.py
    files:
      - main.py
      - package.json
      - web.js
    notices: []
flask-beside-a-script-for-styles:
  "0.3":
    runs: program sh -c exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"
    files:
      - app.py
      - package.json
  "0.4":
    plan:
      - "Python application: app.py has the application; it needs no installation and no build"
      - "  output   the directory"
      - '  start    exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"'
    runs: program sh -c exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"
    files:
      - app.py
      - package.json
    notices:
      - "flask not installed; run: python3 -m venv .venv && .venv/bin/pip install flask"
server-beside-other-platforms:
  "0.3":
    runs: program node server.js
    files:
      - Dockerfile
      - fly.toml
      - server.js
      - vercel.json
  "0.4":
    plan:
      - "Node application: server.js listens on a port; it needs no installation and no build"
      - "  output   the directory"
      - "  start    node server.js"
    runs: program node server.js
    files:
      - Dockerfile
      - fly.toml
      - server.js
      - vercel.json
    notices: []
site-beside-server-code:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "static site: it has index.html; it needs no installation and no build"
      - "  output   ./"
      - "  start    baton’s server for static files"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/api/mail.js
      - .baton-adapter/site/index.html
    notices:
      - static site of 2 files; open it by its host name, where links that start with / work
site-beside-a-dockerfile:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "Dockerfile: there is a Dockerfile"
      - "  for      PLATFORM"
      - "  build    docker build --platform PLATFORM -f Dockerfile ."
      - "  output   a local image"
      - "  start    the image’s command"
procfile-with-a-space:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "static site: it has index.html; it needs no installation and no build"
      - "  output   ./"
      - "  start    baton’s server for static files"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/Procfile
      - .baton-adapter/site/backend/web.js
      - .baton-adapter/site/index.html
    notices:
      - static site of 3 files; open it by its host name, where links that start with / work
go-beside-its-executable:
  "0.3":
    runs: program ./hello
    files:
      - go.mod
      - hello
      - main.go
  "0.4":
    plan:
      - "program: hello is the only executable; it needs no installation and no build"
      - "  output   the directory"
      - "  start    ./hello"
    runs: program ./hello
    files:
      - go.mod
      - hello
      - main.go
    notices: []
procfile-beside-vite-with-a-script:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "Vite: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   the built site"
      - "  start    baton’s server for static files"
procfile-that-serves-vite:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec npm start
    files:
      - Procfile
      - index.html
      - package.json
  "0.4":
    plan:
      - "Vite: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   the built site"
      - "  start    baton’s server for static files"
procfile-beside-next:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec python3 api.py
    files:
      - Procfile
      - api.py
      - package.json
  "0.4":
    plan:
      - "Next.js: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   .next/standalone/"
      - "  start    node server.js"
procfile-beside-a-library:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "module: index.js is the first module; it needs no installation and no build"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
procfile-beside-a-page-with-a-script:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "static site: it has index.html; it needs no installation and no build"
      - "  output   ./"
      - "  start    baton’s server for static files"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/Procfile
      - .baton-adapter/site/index.html
      - .baton-adapter/site/main.js
      - .baton-adapter/site/web.js
    notices:
      - single-page application of 4 files; open it by its host name, where links that start with / work
handler-in-main-beside-vite:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "Vite: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   the built site"
      - "  start    baton’s server for static files"
pages-of-a-generator-in-go:
  "0.3":
    refused: "app: nothing to run in this directory (build it first: go build -o app . && baton deploy app)"
  "0.4":
    plan:
      - "Cloudflare Worker: it has a wrangler.toml; it needs no installation and no build"
      - "  output   the assets"
      - "  start    a static site"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/index.html
    notices:
      - single-page application of 1 file; open it by its host name, where links that start with / work
site-asked-beside-a-server:
  "0.3":
    refused: "no such key: kind"
  "0.4":
    plan:
      - "Node application: server.js listens on a port; it needs no installation and no build"
      - "  output   the directory"
      - "  start    node server.js"
    runs: program node server.js
    files:
      - public/index.html
      - server.js
    notices: []
procfile-asked-beside-a-handler:
  "0.3":
    refused: "no such key: kind"
  "0.4":
    plan:
      - "module: index.js is the first module; it needs no installation and no build"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
module-asked-beside-a-worker:
  "0.3":
    refused: "no such key: kind"
  "0.4":
    refused: "app/wrangler.toml: main names edge/proxy.js, which does not exist (correct it, or build the project first)"
python-asked-beside-a-handler:
  "0.3":
    refused: "no such key: kind"
  "0.4":
    plan:
      - "module: index.js is the first module; it needs no installation and no build"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
go-asked-without-a-module:
  "0.3":
    refused: "no such key: kind"
  "0.4":
    plan:
      - "module: index.js is the first module; it needs no installation and no build"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
kind-asked-with-a-command:
  "0.3":
    refused: "no such key: kind"
  "0.4":
    plan:
      - "program: a command is given; it needs no installation and no build"
      - "  output   the directory"
      - "  start    node local.js"
    runs: program node local.js
    files:
      - local.js
    notices: []
handler:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "module: index.ts is the first module; it needs no installation and no build"
      - "  output   index.ts, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
handler-with-imports:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "module: src/index.js is the first module; it needs no installation and no build"
      - "  output   src/index.js, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
handler-named-by-main:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "module: lib/api.js is the first module; it needs no installation and no build"
      - "  output   lib/api.js, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
handler-fresh-clone:
  "0.3":
    refused: 'app: Could not resolve "greeting" (index.js:1:18) (if it is a package, install it: npm install greeting)'
  "0.4":
    plan:
      - "module: index.js is the first module; package-lock.json selects npm"
      - "  for      PLATFORM"
      - "  install  npm ci --no-audit --no-fund --omit=dev"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
handler-installed:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "module: index.js is the first module; it needs no installation and no build"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
handler-with-assets:
  "0.3":
    refused: "no such key: assets"
  "0.4":
    plan:
      - "module: index.js is the first module; it needs no installation and no build"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript .baton-adapter/main-assets.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main-assets.mjs
      - .baton-adapter/site/logo.svg
      - index.mjs
    notices: []
server:
  "0.3":
    runs: program node server.js
    files:
      - server.js
  "0.4":
    plan:
      - "Node application: server.js listens on a port; it needs no installation and no build"
      - "  output   the directory"
      - "  start    node server.js"
    runs: program node server.js
    files:
      - server.js
    notices: []
server-on-a-fixed-port:
  "0.3":
    runs: program node --import data:text/javascript,import{Server}from"node:net";const{listen}=Server.prototype;Server.prototype.listen=function(at,...rest){Server.prototype.listen=listen;const port=process.env.PORT;if(at&&at.port)at={...at,port};else if(Number(at))at=port;return listen.call(this,at,...rest)} app.js
    files:
      - app.js
  "0.4":
    plan:
      - "Node application: app.js listens on a port; it needs no installation and no build"
      - "  output   the directory"
      - "  start    node app.js"
    runs: program node --import data:text/javascript,import{Server}from"node:net";const{listen}=Server.prototype;Server.prototype.listen=function(at,...rest){Server.prototype.listen=listen;const port=process.env.PORT;if(at&&at.port)at={...at,port};else if(Number(at))at=port;return listen.call(this,at,...rest)} app.js
    files:
      - app.js
    notices: []
server-in-typescript:
  "0.3":
    runs: program node src/server.ts
    files:
      - src/server.ts
  "0.4":
    plan:
      - "Node application: src/server.ts listens on a port; it needs no installation and no build"
      - "  output   the directory"
      - "  start    node src/server.ts"
    runs: program node src/server.ts
    files:
      - src/server.ts
    notices: []
server-module-that-exports:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "module: app.js is the first module; it needs no installation and no build"
      - "  output   app.js, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
start-script:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node bin/www.js
    files:
      - bin/jobs.js
      - bin/www.js
      - package.json
  "0.4":
    plan:
      - "Node application: package.json has a start script; it needs no installation and no build"
      - "  output   the directory"
      - "  start    node bin/www.js"
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node bin/www.js
    files:
      - bin/jobs.js
      - bin/www.js
      - package.json
    notices: []
start-script-fresh-clone:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node web.js
    files:
      - package.json
      - web.js
  "0.4":
    plan:
      - "Node application: package.json has a start script; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --omit=dev"
      - "  output   the directory"
      - "  start    node web.js"
start-script-installed:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node web.js
    files:
      - node_modules/greeting/index.js
      - node_modules/greeting/package.json
      - package.json
      - web.js
  "0.4":
    plan:
      - "Node application: package.json has a start script; it needs no installation and no build"
      - "  output   the directory"
      - "  start    node web.js"
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node web.js
    files:
      - node_modules/greeting/index.js
      - node_modules/greeting/package.json
      - package.json
      - web.js
    notices: []
start-script-compiled:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node dist/web.js
    files:
      - lib/web.js
      - package.json
  "0.4":
    plan:
      - "Node application: package.json has a start script; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   the directory"
      - "  start    node dist/web.js"
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node dist/web.js
    files:
      - dist/web.js
      - lib/web.js
      - package-lock.json
      - package.json
    notices: []
start-script-with-earlier-output:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node dist/web.js
    files:
      - dist/web.js
      - lib/web.js
      - package.json
  "0.4":
    plan:
      - "Node application: package.json has a start script; it needs no installation and no build"
      - "  output   the directory"
      - "  start    node dist/web.js"
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node dist/web.js
    files:
      - dist/web.js
      - lib/web.js
      - package.json
    notices: []
start-script-for-production:
  "0.3":
    refused: 'app: Could not resolve "@nestjs/core" (main.ts:1:29) (if it is a package, install it: npm install @nestjs/core)'
  "0.4":
    plan:
      - "Node application: package.json has a start script; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   the directory"
      - "  start    node dist/main"
start-script-with-a-prestart:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node web.js
    files:
      - package.json
      - setup.js
      - web.js
  "0.4":
    plan:
      - "Node application: package.json has a start script; it needs no installation and no build"
      - "  output   the directory"
      - "  start    node web.js"
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node web.js
    files:
      - package.json
      - setup.js
      - web.js
    notices: []
start-script-of-two-commands-on-a-newer-node:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; node seed.js && node web.js
    files:
      - package.json
      - seed.js
      - web.js
  "0.4":
    refused: 'app: package.json needs Node >=98, and the workers have Node 20.19.0 (run the workers with that Node, lower "engines.node", or write a Dockerfile and add --dockerfile)'
newer-node-fresh-clone:
  "0.3":
    refused: 'app: Could not resolve "greeting" (index.js:1:18) (if it is a package, install it: npm install greeting)'
  "0.4":
    refused: 'app: package.json needs Node >=98, and the workers have Node 20.19.0 (run the workers with that Node, lower "engines.node", or write a Dockerfile and add --dockerfile)'
package-that-is-built:
  "0.3":
    refused: 'app: "main" in package.json names "out/api.js", which does not exist (correct it, or add an index.js)'
  "0.4":
    plan:
      - "Node package: package.json has a build script; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   the directory"
      - "  start    detected after the build"
    runs: javascript index.mjs
    files:
      - index.mjs
    notices: []
pnpm:
  "0.3":
    refused: 'app: Could not resolve "greeting" (index.js:1:18) (if it is a package, install it: npm install greeting)'
  "0.4":
    plan:
      - "module: index.js is the first module; pnpm-lock.yaml selects pnpm"
      - "  for      PLATFORM"
      - "  install  npx --yes --prefer-offline --package=pnpm@10 -- pnpm install --frozen-lockfile"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
yarn:
  "0.3":
    refused: 'app: Could not resolve "greeting" (index.js:1:18) (if it is a package, install it: npm install greeting)'
  "0.4":
    plan:
      - "module: index.js is the first module; yarn.lock selects yarn"
      - "  for      PLATFORM"
      - "  install  npx --yes --prefer-offline --package=@yarnpkg/cli-dist@4.5.0 -- yarn install --immutable"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
bun:
  "0.3":
    refused: 'app: Could not resolve "greeting" (index.js:1:18) (if it is a package, install it: npm install greeting)'
  "0.4":
    plan:
      - "module: index.js is the first module; bun.lock selects bun"
      - "  for      PLATFORM"
      - "  install  npx --yes --prefer-offline --package=bun@1 -- bun install --frozen-lockfile"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
workspace-member:
  "0.3":
    refused: 'app: Could not resolve "greeting" (index.js:1:18) (if it is a package, install it: npm install greeting)'
  "0.4":
    plan:
      - "module: index.js is the first module; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev --include-workspace-root --workspace=greeting --workspace=api"
      - "  build    npm run build, in ../greeting"
      - "  output   index.js, bundled with its imports"
      - "  start    the handler or server in it"
server-with-migrations:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node run.js
    files:
      - package.json
      - run.js
  "0.4":
    plan:
      - "Node application: package.json has a start script; it needs no installation and no build"
      - "  output   the directory"
      - "  start    node run.js"
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node run.js
    files:
      - package.json
      - run.js
    notices: []
workspace-root:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "start" script, a Procfile or a Dockerfile, or give the start command after "--")'
workspace-root-whose-build-leaves-pages:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "Node package: package.json has a build script; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   the directory"
      - "  start    detected after the build"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/index.html
    notices:
      - static site of 1 file; open it by its host name, where links that start with / work
worker:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "Cloudflare Worker: it has a wrangler.toml; it needs no installation and no build"
      - "  output   src/worker.js, bundled with its imports"
      - "  start    its fetch and scheduled handlers"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - index.mjs
    notices: []
worker-with-assets:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "Cloudflare Worker: it has a wrangler.jsonc; it needs no installation and no build"
      - "  output   src/index.js, bundled with its imports, and the assets"
      - "  start    its fetch and scheduled handlers"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/index.html
      - index.mjs
    notices: []
pages:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "Cloudflare Worker: it has a wrangler.toml; it needs no installation and no build"
      - "  output   the assets"
      - "  start    a static site"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/index.html
    notices:
      - single-page application of 1 file; open it by its host name, where links that start with / work
lambda-in-node:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "module: index.mjs is the first module; it needs no installation and no build"
      - "  output   index.mjs, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - index.mjs
    notices:
      - AWS Lambda handler index.handler, with API Gateway’s payload format 2.0
lambda-named:
  "0.3":
    refused: "no such key: lambda"
  "0.4":
    plan:
      - "AWS Lambda handler: lambda.handler names it; it needs no installation and no build"
      - "  output   the directory"
      - "  start    orders.handler"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - index.mjs
    notices:
      - AWS Lambda handler orders.handler, with API Gateway’s payload format 2.0
lambda-in-python:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "AWS Lambda handler: lambda_function.py has a handler; it needs no installation and no build"
      - "  output   the directory"
      - "  start    lambda_function.lambda_handler"
    runs: program python3 .baton-adapter/lambda.py lambda_function.lambda_handler 2.0 10485760
    files:
      - .baton-adapter/lambda.py
      - lambda_function.py
    notices:
      - AWS Lambda handler lambda_function.lambda_handler, with API Gateway’s payload format 2.0
lambda-in-python-with-a-local-test:
  "0.3":
    runs: program python3 app.py
    files:
      - app.py
  "0.4":
    plan:
      - "AWS Lambda handler: app.py has a handler; it needs no installation and no build"
      - "  output   the directory"
      - "  start    app.handler"
    runs: program python3 .baton-adapter/lambda.py app.handler 2.0 10485760
    files:
      - .baton-adapter/lambda.py
      - app.py
    notices:
      - AWS Lambda handler app.handler, with API Gateway’s payload format 2.0
lambda-with-a-serverless-file:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "module: handler.mjs is the first module; it needs no installation and no build"
      - "  output   handler.mjs, bundled with its imports"
      - "  start    the handler or server in it"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - index.mjs
    notices:
      - AWS Lambda handler handler.handler, with API Gateway’s payload format 2.0
fastapi-with-mangum:
  "0.3":
    runs: program sh -c exec python3 -m uvicorn --host "$HOST" --port "$PORT" main:app
    files:
      - main.py
      - requirements.txt
  "0.4":
    plan:
      - "Python application: main.py has the application"
      - "  for      PLATFORM"
      - "  install  uv pip install -r requirements.txt, for Python 3.11"
      - "  install  uv pip install uvicorn"
      - "  output   the directory"
      - '  start    python -m uvicorn --host "$HOST" --port "$PORT" main:app'
functions-framework-in-node:
  "0.3":
    refused: 'app: Could not resolve "@google-cloud/functions-framework" (index.js:1:9) (if it is a package, install it: npm install @google-cloud/functions-framework)'
  "0.4":
    plan:
      - "Functions Framework: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  output   the directory"
      - "  start    functions-framework"
functions-framework-in-python:
  "0.3":
    runs: program python3 main.py
    files:
      - main.py
      - requirements.txt
  "0.4":
    plan:
      - "Functions Framework: requirements.txt lists it"
      - "  for      PLATFORM"
      - "  install  uv pip install -r requirements.txt, for Python 3.11"
      - "  output   the directory"
      - "  start    functions-framework, with the function in main.py"
go:
  "0.3":
    refused: "app: nothing to run in this directory (build it first: go build -o app . && baton deploy app)"
  "0.4":
    plan:
      - "Go: there is a go.mod"
      - "  for      PLATFORM"
      - "  build    go build -o bin/server ."
      - "  output   the directory"
      - "  start    bin/server"
go-with-a-procfile:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec bin/api -v
    files:
      - Procfile
      - cmd/api/main.go
      - cmd/seed/main.go
      - go.mod
  "0.4":
    plan:
      - "Go: there is a go.mod"
      - "  for      PLATFORM"
      - "  build    go build -o bin/api ./cmd/api"
      - "  output   the directory"
      - "  start    bin/api -v"
executable:
  "0.3":
    runs: program ./serve
    files:
      - notes.txt
      - serve
  "0.4":
    plan:
      - "program: serve is the only executable; it needs no installation and no build"
      - "  output   the directory"
      - "  start    ./serve"
    runs: program ./serve
    files:
      - notes.txt
      - serve
    notices: []
given-command:
  "0.3":
    runs: program ./run.sh --quiet
    files:
      - run.sh
  "0.4":
    plan:
      - "program: a command is given; it needs no installation and no build"
      - "  output   the directory"
      - "  start    ./run.sh --quiet"
    runs: program ./run.sh --quiet
    files:
      - run.sh
    notices: []
procfile:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec ./run.sh
    files:
      - Procfile
      - run.sh
  "0.4":
    plan:
      - "program: the Procfile has a web process; it needs no installation and no build"
      - "  output   the directory"
      - "  start    ./run.sh"
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec ./run.sh
    files:
      - Procfile
      - run.sh
    notices: []
dockerfile:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "Dockerfile: there is a Dockerfile"
      - "  for      PLATFORM"
      - "  build    docker build --platform PLATFORM -f Dockerfile ."
      - "  output   a local image"
      - "  start    the image’s command"
maven:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec java -jar target/app.jar
    files:
      - Procfile
      - pom.xml
  "0.4":
    plan:
      - "program: the Procfile has a web process; it needs no installation and no build"
      - "  output   the directory"
      - "  start    java -jar target/app.jar"
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec java -jar target/app.jar
    files:
      - Procfile
      - pom.xml
    notices: []
rust:
  "0.3":
    refused: "app: nothing to run in this directory (build it first: cargo build --release && baton deploy target/release/NAME)"
  "0.4":
    refused: "app: nothing to run in this directory (add --build-command 'CARGO_TARGET_DIR=../target cargo install --path . --root . && mv bin/* .')"
nothing:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "start" script, a Procfile or a Dockerfile, or give the start command after "--")'
python-script:
  "0.3":
    runs: program python3 main.py
    files:
      - main.py
  "0.4":
    plan:
      - "Python application: main.py has the application; it needs no installation and no build"
      - "  output   the directory"
      - "  start    python3 main.py"
    runs: program python3 main.py
    files:
      - main.py
    notices: []
python-script-with-a-signal-handler:
  "0.3":
    runs: program python3 main.py
    files:
      - config.py
      - main.py
  "0.4":
    plan:
      - "AWS Lambda handler: main.py has a handler; it needs no installation and no build"
      - "  output   the directory"
      - "  start    main.handler"
    runs: program python3 .baton-adapter/lambda.py main.handler 2.0 10485760
    files:
      - .baton-adapter/lambda.py
      - config.py
      - main.py
    notices:
      - AWS Lambda handler main.handler, with API Gateway’s payload format 2.0
python-script-with-an-optional-import:
  "0.3":
    runs: program python3 main.py
    files:
      - .python-version
      - main.py
      - requirements.txt
  "0.4":
    refused: "app: .python-version asks for Python 3.98, and the workers have 3.11 (put python3.98 on the workers’ PATH and restart them, lower the version in .python-version, or write a Dockerfile and add --dockerfile)"
flask:
  "0.3":
    runs: program sh -c exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"
    files:
      - app.py
      - requirements.txt
  "0.4":
    plan:
      - "Python application: app.py has the application"
      - "  for      PLATFORM"
      - "  install  uv pip install -r requirements.txt, for Python 3.11"
      - "  install  uv pip install gunicorn"
      - "  output   the directory"
      - "  start    python -m gunicorn --timeout 0 --bind \"$HOST:$PORT\" 'app:app'"
flask-without-requirements:
  "0.3":
    runs: program sh -c exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"
    files:
      - app.py
  "0.4":
    plan:
      - "Python application: app.py has the application; it needs no installation and no build"
      - "  output   the directory"
      - '  start    exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"'
    runs: program sh -c exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"
    files:
      - app.py
    notices:
      - "flask not installed; run: python3 -m venv .venv && .venv/bin/pip install flask"
flask-factory:
  "0.3":
    runs: program sh -c exec python3 -m flask --app notes:create_app run --host "$HOST" --port "$PORT"
    files:
      - notes/__init__.py
      - pyproject.toml
  "0.4":
    plan:
      - "Python application: notes/__init__.py has the application"
      - "  for      PLATFORM"
      - "  install  uv pip install the packages of pyproject.toml, for Python 3.11"
      - "  install  uv pip install gunicorn"
      - "  output   the directory"
      - "  start    python -m gunicorn --timeout 0 --bind \"$HOST:$PORT\" 'notes:create_app()'"
flask-with-misleading-comments:
  "0.3":
    runs: program sh -c exec python3 -m uvicorn --host "$HOST" --port "$PORT" app:app
    files:
      - app.py
      - requirements.txt
  "0.4":
    plan:
      - "Python application: app.py has the application"
      - "  for      PLATFORM"
      - "  install  uv pip install -r requirements.txt, for Python 3.11"
      - "  install  uv pip install uvicorn"
      - "  output   the directory"
      - '  start    python -m uvicorn --host "$HOST" --port "$PORT" app:app'
flask-that-mentions-the-port:
  "0.3":
    runs: program python3 app.py
    files:
      - app.py
      - requirements.txt
  "0.4":
    plan:
      - "Python application: app.py has the application"
      - "  for      PLATFORM"
      - "  install  uv pip install -r requirements.txt, for Python 3.11"
      - "  output   the directory"
      - "  start    python app.py"
flask-that-starts-itself:
  "0.3":
    runs: program python3 app.py
    files:
      - app.py
      - requirements.txt
  "0.4":
    plan:
      - "Python application: app.py has the application"
      - "  for      PLATFORM"
      - "  install  uv pip install -r requirements.txt, for Python 3.11"
      - "  output   the directory"
      - "  start    python app.py"
flask-installed:
  "0.3":
    runs: program sh -c exec .venv/bin/python -m gunicorn --timeout 0 --bind "$HOST:$PORT" 'app:app'
    files:
      - .venv/bin/python
      - .venv/lib/python3.11/site-packages/flask-3.1.0.dist-info/METADATA
      - .venv/lib/python3.11/site-packages/gunicorn-23.0.0.dist-info/METADATA
      - .venv/pyvenv.cfg
      - app.py
      - requirements.txt
  "0.4":
    plan:
      - "Python application: app.py has the application; it needs no installation and no build"
      - "  output   the directory"
      - "  start    exec .venv/bin/python -m gunicorn --timeout 0 --bind \"$HOST:$PORT\" 'app:app'"
    runs: program sh -c exec .venv/bin/python -m gunicorn --timeout 0 --bind "$HOST:$PORT" 'app:app'
    files:
      - .venv/bin/python
      - .venv/lib/python3.11/site-packages/flask-3.1.0.dist-info/METADATA
      - .venv/lib/python3.11/site-packages/gunicorn-23.0.0.dist-info/METADATA
      - .venv/pyvenv.cfg
      - app.py
      - requirements.txt
    notices: []
fastapi-with-uv:
  "0.3":
    runs: program sh -c exec python3 -m uvicorn --host "$HOST" --port "$PORT" app.main:app
    files:
      - app/__init__.py
      - app/main.py
      - pyproject.toml
      - uv.lock
  "0.4":
    plan:
      - "Python application: app/main.py has the application"
      - "  for      PLATFORM"
      - "  install  uv pip install the packages of uv.lock, for Python 3.11"
      - "  install  uv pip install uvicorn"
      - "  output   the directory"
      - '  start    python -m uvicorn --host "$HOST" --port "$PORT" app.main:app'
fastapi-with-poetry:
  "0.3":
    runs: program sh -c exec python3 -m uvicorn --host "$HOST" --port "$PORT" main:app
    files:
      - main.py
      - poetry.lock
      - pyproject.toml
  "0.4":
    plan:
      - "Python application: main.py has the application"
      - "  for      PLATFORM"
      - "  install  uv pip install the packages of poetry.lock, for Python 3.11"
      - "  install  uv pip install uvicorn"
      - "  output   the directory"
      - '  start    python -m uvicorn --host "$HOST" --port "$PORT" main:app'
flask-with-pipenv:
  "0.3":
    runs: program sh -c exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"
    files:
      - Pipfile
      - Pipfile.lock
      - app.py
  "0.4":
    plan:
      - "Python application: app.py has the application"
      - "  for      PLATFORM"
      - "  install  uv pip install the packages of Pipfile.lock, for Python 3.11"
      - "  install  uv pip install gunicorn"
      - "  output   the directory"
      - "  start    python -m gunicorn --timeout 0 --bind \"$HOST:$PORT\" 'app:app'"
flask-on-a-newer-python:
  "0.3":
    runs: program sh -c exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"
    files:
      - .python-version
      - app.py
      - requirements.txt
  "0.4":
    refused: "app: .python-version asks for Python 3.98, and the workers have 3.11 (put python3.98 on the workers’ PATH and restart them, lower the version in .python-version, or write a Dockerfile and add --dockerfile)"
django:
  "0.3":
    runs: program sh -c exec python3 manage.py runserver --noreload "$HOST:$PORT"
    files:
      - library/__init__.py
      - library/settings.py
      - library/wsgi.py
      - manage.py
      - requirements.txt
  "0.4":
    plan:
      - "Django: library/wsgi.py has the application"
      - "  for      PLATFORM"
      - "  install  uv pip install -r requirements.txt, for Python 3.11"
      - "  install  uv pip install gunicorn whitenoise"
      - "  build    python manage.py collectstatic"
      - "  output   the directory"
      - "  start    python -m gunicorn --timeout 0 --bind \"$HOST:$PORT\" 'library.wsgi:application'"
python-with-a-procfile:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec gunicorn app:app
    files:
      - Procfile
      - app.py
      - requirements.txt
  "0.4":
    plan:
      - "program: the Procfile has a web process"
      - "  for      PLATFORM"
      - "  install  uv pip install -r requirements.txt, for Python 3.11"
      - "  output   the directory"
      - "  start    gunicorn app:app"
python-single-file:
  "0.3":
    runs: program python3 main.py
    files:
      - main.py
  "0.4":
    plan:
      - "program: it is a single file"
      - "  output   the file and those that it names"
      - "  start    python3 main.py"
    runs: program python3 main.py
    files:
      - main.py
    notices: []
python-script-whose-server-is-imported:
  "0.3":
    runs: program python3 main.py
    files:
      - main.py
      - web.py
  "0.4":
    plan:
      - "AWS Lambda handler: main.py has a handler; it needs no installation and no build"
      - "  output   the directory"
      - "  start    main.handler"
    runs: program python3 .baton-adapter/lambda.py main.handler 2.0 10485760
    files:
      - .baton-adapter/lambda.py
      - main.py
      - web.py
    notices:
      - AWS Lambda handler main.handler, with API Gateway’s payload format 2.0
flask-from-a-factory-call:
  "0.3":
    runs: program sh -c exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"
    files:
      - app.py
      - requirements.txt
      - shop.py
  "0.4":
    plan:
      - "Python application: app.py has the application"
      - "  for      PLATFORM"
      - "  install  uv pip install -r requirements.txt, for Python 3.11"
      - "  install  uv pip install gunicorn"
      - "  output   the directory"
      - "  start    python -m gunicorn --timeout 0 --bind \"$HOST:$PORT\" 'app:app'"
fastapi-in-newer-syntax:
  "0.3":
    runs: program sh -c exec python3 -m uvicorn --host "$HOST" --port "$PORT" main:app
    files:
      - main.py
      - requirements.txt
  "0.4":
    plan:
      - "Python application: main.py has the application"
      - "  for      PLATFORM"
      - "  install  uv pip install -r requirements.txt, for Python 3.11"
      - "  install  uv pip install uvicorn"
      - "  output   the directory"
      - '  start    python -m uvicorn --host "$HOST" --port "$PORT" main:app'
wsgi-function:
  "0.3":
    runs: program python3 app.py
    files:
      - app.py
  "0.4":
    plan:
      - "Python application: app.py has the application; it needs no installation and no build"
      - "  output   the directory"
      - "  start    python3 app.py"
    runs: program python3 app.py
    files:
      - app.py
    notices: []
wsgi-function-with-requirements:
  "0.3":
    runs: program sh -c exec python3 -m flask --app wsgi:application run --host "$HOST" --port "$PORT"
    files:
      - requirements.txt
      - runtime.txt
      - wsgi.py
  "0.4":
    plan:
      - "Python application: wsgi.py has the application"
      - "  for      PLATFORM"
      - "  install  uv pip install -r requirements.txt, for Python 3.11"
      - "  install  uv pip install gunicorn"
      - "  output   the directory"
      - "  start    python -m gunicorn --timeout 0 --bind \"$HOST:$PORT\" 'wsgi:application'"
asgi-function:
  "0.3":
    runs: program python3 main.py
    files:
      - main.py
      - requirements.txt
  "0.4":
    plan:
      - "Python application: main.py has the application; it needs no installation and no build"
      - "  output   the directory"
      - "  start    python3 main.py"
    runs: program python3 main.py
    files:
      - main.py
      - requirements.txt
    notices:
      - "uvicorn not installed; add --build, or run: python3 -m venv .venv && .venv/bin/pip install -r requirements.txt"
wsgi-function-given-to-an-unknown-server:
  "0.3":
    runs: program python3 main.py
    files:
      - main.py
  "0.4":
    plan:
      - "Python application: main.py has the application; it needs no installation and no build"
      - "  output   the directory"
      - "  start    python3 main.py"
    runs: program python3 main.py
    files:
      - main.py
    notices: []
wsgi-function-named-in-a-command:
  "0.3":
    runs: program python3 main.py
    files:
      - main.py
  "0.4":
    plan:
      - "Python application: main.py has the application; it needs no installation and no build"
      - "  output   the directory"
      - "  start    python3 main.py"
    runs: program python3 main.py
    files:
      - main.py
    notices: []
wsgi-function-beside-a-page:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "static site: it has index.html; it needs no installation and no build"
      - "  output   ./"
      - "  start    baton’s server for static files"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/index.html
      - .baton-adapter/site/server.py
    notices:
      - static site of 2 files; open it by its host name, where links that start with / work
wsgi-function-beside-a-start-script:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node run.js
    files:
      - package.json
      - run.js
      - wsgi.py
  "0.4":
    plan:
      - "Node application: package.json has a start script; it needs no installation and no build"
      - "  output   the directory"
      - "  start    node run.js"
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node run.js
    files:
      - package.json
      - run.js
      - wsgi.py
    notices: []
flask-with-migrations:
  "0.3":
    runs: program sh -c exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"
    files:
      - alembic.ini
      - app.py
  "0.4":
    plan:
      - "Python application: app.py has the application; it needs no installation and no build"
      - "  output   the directory"
      - '  start    exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"'
    runs: program sh -c exec python3 -m flask --app app:app run --host "$HOST" --port "$PORT"
    files:
      - alembic.ini
      - app.py
    notices:
      - "flask not installed; run: python3 -m venv .venv && .venv/bin/pip install flask"
site:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "static site: it has index.html; it needs no installation and no build"
      - "  output   ./"
      - "  start    baton’s server for static files"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/index.html
      - .baton-adapter/site/style.css
    notices:
      - static site of 2 files; open it by its host name, where links that start with / work
site-in-public:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "static site: it has public/index.html; it needs no installation and no build"
      - "  output   public/"
      - "  start    baton’s server for static files"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/index.html
    notices:
      - static site of 1 file; open it by its host name, where links that start with / work
site-whose-page-loads-the-first-module:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "static site: it has index.html; it needs no installation and no build"
      - "  output   ./"
      - "  start    baton’s server for static files"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/index.html
      - .baton-adapter/site/main.js
    notices:
      - single-page application of 2 files; open it by its host name, where links that start with / work
site-by-a-build-command:
  "0.3":
    refused: "no such key: build"
  "0.4":
    plan:
      - "custom build: a build command is given"
      - "  for      PLATFORM"
      - "  build    mkdir _site && cp page.txt _site/index.html"
      - "  output   the directory"
      - "  start    detected after the build"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/index.html
    notices:
      - static site of 1 file; open it by its host name, where links that start with / work
vite:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "Vite: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   the built site"
      - "  start    baton’s server for static files"
    runs: javascript .baton-adapter/main.mjs
    files:
      - .baton-adapter/formats.cjs
      - .baton-adapter/main.mjs
      - .baton-adapter/site/index.html
    notices:
      - static site of 1 file; open it by its host name, where links that start with / work
vite-built-with-its-own-server:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec serve dist
    files:
      - dist/index.html
      - index.html
      - node_modules/.bin/serve
      - package.json
  "0.4":
    plan:
      - "Node application: package.json has a start script; it needs no installation and no build"
      - "  output   the directory"
      - "  start    serve dist"
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec serve dist
    files:
      - dist/index.html
      - index.html
      - node_modules/.bin/serve
      - package.json
    notices: []
create-react-app:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "Create React App: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   the built site"
      - "  start    baton’s server for static files"
webpack:
  "0.3":
    runs: javascript index.mjs
    files:
      - index.mjs
  "0.4":
    plan:
      - "site: package.json lists webpack, and there is no server; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   the built site"
      - "  start    baton’s server for static files"
eleventy:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "Eleventy: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   the built site"
      - "  start    baton’s server for static files"
next:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "Next.js: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   .next/standalone/"
      - "  start    node server.js"
next-built:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec next start
    files:
      - .next/BUILD_ID
      - node_modules/.bin/next
      - package.json
  "0.4":
    plan:
      - "Node application: package.json has a start script; it needs no installation and no build"
      - "  output   the directory"
      - "  start    next start"
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec next start
    files:
      - .next/BUILD_ID
      - node_modules/.bin/next
      - package.json
    notices: []
next-with-a-procfile:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec npm start
    files:
      - Procfile
      - app/page.jsx
      - package.json
  "0.4":
    plan:
      - "Next.js: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   .next/standalone/"
      - "  start    node server.js"
nuxt:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "Nuxt: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   .output/"
      - "  start    node server/index.mjs"
sveltekit:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "SvelteKit: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   build/, with the dependencies"
      - "  start    node build"
sveltekit-output-without-sources:
  "0.3":
    runs: program sh -c PATH="$PWD/node_modules/.bin:$PWD/.venv/bin:$PATH"; export PATH; exec node build
    files:
      - build/handler.js
      - build/index.js
      - package.json
  "0.4":
    plan:
      - "SvelteKit: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   build/, with the dependencies"
      - "  start    node build"
astro:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    plan:
      - "Astro: package.json lists it; there is no lock file"
      - "  for      PLATFORM"
      - "  install  npm install --no-audit --no-fund --include=dev"
      - "  build    npm run build"
      - "  output   dist/"
      - "  start    its server, or static files"
astro-for-vercel:
  "0.3":
    refused: 'app: nothing to run in this directory (add an index.ts, index.js or main.py, a "main" in package.json, or give the start command after "--")'
  "0.4":
    refused: "app: @astrojs/vercel builds for another platform (pages that are rendered on demand need Node's adapter: run npm install @astrojs/node, and write import node from '@astrojs/node' and adapter: node({ mode: 'standalone' }) in astro.config.mjs)"
