# Copies two volumes to an S3 bucket every hour. README.md has the commands.
name: shop-backup
command: [python3, backup.py]
access: internal
timeout: 50m
max: 1
concurrency: 1
# SQLite's locks need a writable mount.
volumes: [shop-db:/data/db, shop-media:/data/media:ro]
env:
  DATABASE: db.sqlite3
  RESTIC_REPOSITORY: s3:https://s3.example.com/backups/shop-volumes
  RESTIC_CACHE_DIR: /tmp/cache
secrets: [RESTIC_PASSWORD, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY]
async: { attempts: 1 }
triggers: [{ every: 1h }]
