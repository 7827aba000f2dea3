/**
 * examples/volume-backup copies a database under writes to MinIO. A new cluster then serves the copy. The
 * tests build on each other.
 */
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { commandsOf, type Heading } from '../setup/manual.ts';
import { fromCondaForge, Minio, S3_KEY } from '../upkeep/servers.ts';
import { gistOf, Webhook } from '../upkeep/webhook.ts';
import { TestCluster } from './harness.ts';

const EXAMPLE = 'examples/volume-backup';
const PATIENCE = { timeout: 180_000, interval: 500 };
const SERVER = `import http.server, json, os, sqlite3
db = sqlite3.connect('db.sqlite3', isolation_level=None, timeout=30)
db.executescript('pragma journal_mode=wal; create table if not exists t (x)')
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        db.execute('insert into t values (randomblob(3000))')
        if not os.path.exists('media/photo'):
            with open('media/photo', 'w') as file: file.write('photo')
        self.do_GET()
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        facts = [db.execute(query).fetchone()[0] for query in ['select count(*) from t', 'pragma integrity_check']]
        self.wfile.write(json.dumps([*facts, open('media/photo').read()]).encode())
http.server.HTTPServer((os.environ['HOST'], int(os.environ['PORT'])), Handler).serve_forever()
`;
const { canIsolate } = await examineHost({ runtime: 'crun' });

describe.skipIf(!canIsolate || !Minio.isAvailable)('the example volume-backup', { timeout: 300_000 }, () => {
  const old = new TestCluster();
  const fresh = new TestCluster();
  const minio = new Minio();
  const chat = new Webhook();
  const home = mkdtempSync('/var/tmp/baton-volume-backup-');
  const project = join(home, 'backup');
  const backup = join(home, 'cluster.backup');
  const repository = (): string => `s3:${minio.url}/volumes`;
  const copied = { least: 0, most: 0 };

  const up = (cluster: TestCluster) =>
    cluster.up('--replicas=1', '--data-planes=1', '--workers=1', `--host-ports=${new URL(minio.url).port}`);
  const shopOf = async (cluster: TestCluster): Promise<string> => {
    const { dataPlanes } = await cluster.json<{ dataPlanes: { url: string }[] }>('status');
    return `${dataPlanes[0]?.url}/function/shop`;
  };
  const call = async (url: string, method: string): Promise<[number, string, string]> => {
    const response = await fetch(url, { method });
    return (await response.json()) as [number, string, string];
  };
  const follow = (cluster: TestCluster, heading: Heading) => {
    const block = commandsOf(heading);
    const programs = `baton() { "${process.execPath}" "${batonProgram()}" "$@"; }; restic() { ./restic "$@"; }`;
    const env = {
      ...process.env,
      BATON_DIR: cluster.dir,
      RESTIC_CACHE_DIR: join(home, 'cache'),
      RESTIC_REPOSITORY: repository(),
      RESTIC_PASSWORD: 'of the repository',
      AWS_ACCESS_KEY_ID: S3_KEY.accessKeyId,
      AWS_SECRET_ACCESS_KEY: S3_KEY.secretAccessKey,
    };
    const script = `${programs}\n${block.replaceAll('/srv/', `${home}/`)}`;
    return promisify(execFile)('sh', ['-ec', script], { cwd: project, env });
  };
  const succeeded = async (): Promise<boolean> =>
    /succeeded/.test((await old.run('calls', 'shop-backup')).stdout);

  beforeAll(async () => {
    await Promise.all([minio.open(), chat.open()]);
    await up(old);
    cpSync(EXAMPLE, project, { recursive: true });
    cpSync(fromCondaForge('restic', 'restic'), join(project, 'restic'));
    const file = join(project, 'baton.yaml');
    writeFileSync(file, readFileSync(file, 'utf8').replace(/s3:https:.*/, repository()));
    writeFileSync(join(home, 'main.py'), SERVER);
    for (const name of ['shop-db', 'shop-media']) await old.json('volume', 'add', name, '--for', 'shop');
    const mounts = ['--volume=shop-db:db.sqlite3:file', '--volume=shop-media:media'];
    await old.json('deploy', join(home, 'main.py'), '--name=shop', ...mounts);
  }, 300_000);
  afterAll(async () => {
    await Promise.all([old.close(), fresh.close(), minio.close()]);
    chat.close();
    rmSync(home, { recursive: true });
  });

  it('copies the volumes under writes', async () => {
    const shop = await shopOf(old);
    [copied.least] = await call(shop, 'POST');
    const stop = new AbortController();
    const write = async (): Promise<void> => {
      while (!stop.signal.aborted) [copied.most] = await call(shop, 'POST');
    };
    const writing = write();
    try {
      await follow(old, 'Deploy it');
      await expect.poll(succeeded, PATIENCE).toBe(true);
    } finally {
      stop.abort();
      await writing;
    }
    expect(copied.most).toBeGreaterThan(copied.least);
  });

  it('serves the copy in a new cluster, after the loss of the disk', async () => {
    await old.json('backup', backup);
    const keys = readFileSync(join(old.dir, 'secrets.key'));
    await old.close();
    await up(fresh);
    writeFileSync(join(fresh.dir, 'secrets.key'), keys, { flag: 'a' });
    await fresh.json('restore', backup);
    await follow(fresh, 'Restore');
    const [rows, ...rest] = await call(await shopOf(fresh), 'GET');
    expect(rest).toEqual(['ok', 'photo']);
    expect(rows).toBeGreaterThan(copied.least);
    expect(rows).toBeLessThanOrEqual(copied.most);
    console.log(`the copy has ${rows} rows; ${copied.most} were written until it had succeeded`);
  });

  it('causes an alert while the store is down', async () => {
    await fresh.json('alerts', 'add', 'chat', chat.url, '--after', '1s');
    await minio.close();
    await fresh.run('trigger', 'shop-backup');
    await expect.poll(() => chat.messages.map(gistOf).join(), PATIENCE).toMatch(/firing \S+shop-backup/);
  });
});
