x-env: &env { STORE_NAME: Corner Store }

# Functions are deployed in this order, so the migrations have run before the jobs get new code.
functions:
  - name: store-web
    path: . # a server: baton installs the packages, and runs the start script
    routes: [store.example.com]
    env: *env
    secrets: [DATABASE_URL, ADMIN_TOKEN]
    release: node migrate.js
    ready: /healthz
    max: 4 # each sandbox opens up to five connections to the database
    async: false # outsiders cannot queue requests; the server can still queue jobs

  - name: store-jobs
    path: jobs.js # a handler: baton bundles it with its imports
    access: internal # outsiders get 404; `baton invoke` and the schedule still reach it
    callers: [store-web]
    env: *env
    secrets: [DATABASE_URL]
    timeout: 5m
    async: { concurrency: 5 }
    triggers:
      - { cron: '0 3 * * *', timeZone: Europe/Berlin, path: /nightly }
