# Release commands and background processes.

handler-with-a-release-command:
  files:
    index.mjs: export default () => new Response('up');
    migrate.js: console.log('migrated');
    package.json: { scripts: { migrate: node migrate.js } }
    Procfile: 'release: yarn migrate --latest'

site-with-a-process:
  files:
    public/index.html: <p>news</p>
    crawl.js: setInterval(() => {}, 1000);
    Procfile: 'crawler: node crawl.js'

only-a-process:
  files:
    bot.py: print('polling')
    Procfile: 'worker: python3 bot.py'

process-in-the-first-module:
  files:
    index.js: setInterval(() => {}, 1000);
    package.json: { scripts: { start: node index.js } }
    Procfile: 'worker: npm start'

process-in-a-script-that-listens:
  files:
    main.py: |
      import os
      from bot import run
      run(os.environ["PORT"])
    Procfile: 'worker: python3 main.py'

process-with-a-missing-program:
  files:
    server.js: require('node:http').createServer().listen(process.env.PORT);
    Procfile: |
      web: node server.js
      release: pdm run migrate
      jobs: absent-queue work
      run: node server.js

release-command-that-needs-packages:
  files:
    index.mjs: export default () => new Response('up');
    package.json: { devDependencies: { prisma: '6' }, scripts: { migrate: pnpm exec prisma migrate deploy } }
    Procfile: 'release: pnpm migrate'

go-with-several-programs:
  files:
    go.mod: module example.com/shop
    cmd/server/main.go: package main
    cmd/mailer/main.go: package main
    tools/migrate/main.go: package main
    Procfile: |
      web: bin/server
      release: go run ./tools/migrate up
      mail: mailer --queue out
      reports: bin/server reports

processes-through-poetry:
  files:
    requirements.txt: absent-server
    Procfile: |
      web: poetry run absent-serve app
      release: poetry run python manage.py migrate
      worker: uv run jobs.py
