# A shop on one domain. README.md has the commands.
functions:
  - name: shop-web
    path: web.ts
    routes: [shop.example.com]
    secrets: []

  - name: shop-api
    path: api.ts
    routes: [{ route: shop.example.com/api, stripPrefix: true }]
    secrets: [DB_PASSWORD]

  - name: shop-hook
    path: hook.ts
    routes: [{ route: shop.example.com/hooks, stripPrefix: true }]
    secrets: []
    access: key
    rateLimit: 100/s per key
    maxBody: 64Ki
    async: { attempts: 8, backoff: 1s }

  - name: shop-worker
    path: worker.ts
    secrets: []
    access: internal
    triggers:
      - { cron: '0 3 * * *', timeZone: Europe/Berlin, path: /nightly }
