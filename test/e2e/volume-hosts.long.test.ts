/** A SQLite database in a volume on one of three hosts, through that host's faults and its end. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { cutPower } from '../../chaos/faults/hosts.ts';
import { HostTestbed, obstacleToHosts } from '../../cluster/testbed/hosts/host-testbed.ts';
import { TestHosts } from '../setup/hosts.ts';

const PATIENCE = { timeout: 60_000, interval: 500 };
const SERVER = `import http.server, json, os, sqlite3
db = sqlite3.connect('db.sqlite3', isolation_level=None)
db.executescript('pragma journal_mode=wal; pragma synchronous=full; create table if not exists t (x)')
class Handler(http.server.BaseHTTPRequestHandler):
    def reply(self, value):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())
    def do_POST(self):
        db.execute('insert into t values (?)', [int(self.path[1:])])
        self.reply('stored')
    def do_GET(self):
        self.reply([x for query in ['pragma integrity_check', 'select x from t'] for x, in db.execute(query)])
http.server.HTTPServer((os.environ['HOST'], int(os.environ['PORT'])), Handler).serve_forever()
`;

describe.skipIf(obstacleToHosts() !== undefined)('a volume on one host', { timeout: 300_000 }, () => {
  const bed = new HostTestbed(mkdtempSync(join(tmpdir(), 'baton-volume-')));
  const packages = new TestHosts();
  const [host, other] = bed.hosts;
  const app = join(bed.directory, 'shop');
  const volume = join(host.installation.paths.state, 'volumes/db');
  const deploy = (...flags: string[]) =>
    bed.baton([
      'deploy',
      app,
      '--volume=db:db.sqlite3:file',
      '--set=queueTimeout=3s',
      ...flags,
      '--',
      'python3',
      'main.py',
    ]);
  const call = (method: string, path = ''): Promise<string> =>
    bed
      .shell(
        `curl --silent --noproxy '*' --max-time 10 --cacert ${bed.authorityFile} -X ${method} https://${other.address}:8080/function/shop/${path}`,
      )
      .catch(String);
  const ask = async (...args: string[]): Promise<string> => (await other.installation.baton(...args)).stdout;
  const checksums = (): Promise<string> => host.shell(`cd ${volume} && sha256sum .baton-volume db.sqlite3*`);

  beforeAll(async () => {
    await bed.start();
    mkdirSync(app);
    writeFileSync(join(app, 'main.py'), SERVER);
    await host.installation.json('volume', 'add', 'db', '--for', 'shop*');
    await deploy('--min=1', '--max=1');
  }, 300_000);
  afterAll(async () => {
    await Promise.all([bed.close(), packages.close()]);
    rmSync(bed.directory, { recursive: true, force: true });
  });

  it('has every acknowledged row after a power loss, and its function starts nowhere else', async () => {
    const acknowledged: number[] = [];
    const stop = new AbortController();
    let next = 0;
    const write = async (): Promise<void> => {
      while (!stop.signal.aborted) {
        const row = next++;
        if ((await call('POST', String(row))) === '"stored"') acknowledged.push(row);
      }
    };
    const writers = Promise.all([write(), write(), write()]);
    await expect.poll(() => acknowledged.length, PATIENCE).toBeGreaterThan(100);
    const repair = await cutPower([host]).finally(() => stop.abort());
    await writers;
    await expect.poll(() => call('GET'), PATIENCE).toContain('volume db is unavailable');
    await expect.poll(() => ask('status'), PATIENCE).toContain('shop cannot start: volume db');
    expect(JSON.parse(await ask('get', 'sandboxes', '--json'))).toEqual([]);
    await repair();
    await expect.poll(() => call('GET'), PATIENCE).toMatch(/^\["ok",/);
    expect(JSON.parse(await call('GET'))).toEqual(expect.arrayContaining(acknowledged));
    console.log(`all ${acknowledged.length} acknowledged rows of ${next} are there`);
  });

  it('is closed to another team’s token', async () => {
    const token = (await bed.baton(['token', 'create', 'blog', '--role=deploy', '--prefix=blog-'])).trim();
    await expect(deploy('--name=blog-a', '--token', token)).rejects.toThrow(
      'volume db is not offered to blog-a',
    );
  });

  it.runIf(existsSync('/dev/fuse'))('serves while the mount of another volume hangs', async () => {
    const { path } = await host.installation.json<{ path: string }>('volume', 'add', 'hung', '--for', 'blog');
    // Nothing answers the kernel's requests.
    const mount = `mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 hung ${path}`;
    host.spawn('sh', '-c', `exec 3<>/dev/fuse && ${mount} && echo $$ > /run/hung && exec sleep 120`);
    await expect.poll(() => ask('volume', 'list'), PATIENCE).toContain('its disk does not respond');
    await bed.baton(['restart', 'shop']);
    expect(await call('GET')).toMatch(/^\["ok",/);
    await host.shell(`kill $(cat /run/hung) && umount -lc ${path}`);
    await expect.poll(() => ask('volume', 'list'), PATIENCE).toMatch(/hung .* offered/);
  });

  it('is named by a drain and a backup, and does not hold up an upgrade', async () => {
    const before = await call('GET');
    expect((await other.installation.baton('drain', host.worker, '--no-wait')).stderr).toContain(
      'shop cannot start anywhere else',
    );
    await bed.baton(['uncordon', host.worker]);
    expect((await other.installation.baton('backup', join(bed.directory, 'backup'))).stderr).toContain(
      'omits the data of volumes (db',
    );
    const tarball = await packages.pack((directory) =>
      writeFileSync(join(directory, 'dist/commit'), 'abcdef0\n'),
    );
    await host.installation.json('host', 'upgrade', tarball);
    await expect.poll(() => call('GET'), PATIENCE).toBe(before);
  });

  it('is untouched by a preview’s expiry, a deletion, a full cache and host leave --force', async () => {
    const before = await checksums();
    await deploy('--preview=one', '--expires=10s');
    await expect.poll(() => ask('get', 'functions'), PATIENCE).not.toContain('shop--one');
    await bed.baton(['delete', 'shop']);
    await host.fillDisk(100 * 2 ** 20);
    await expect
      .poll(() => readFileSync(host.logPath('worker'), 'utf8'), PATIENCE)
      .toContain('cached code removed');
    await host.shell(`rm ${join(host.installation.dir, 'filler')}`);
    expect((await host.installation.baton('host', 'leave', '--force')).stdout).toContain(volume);
    expect(await checksums()).toBe(before);
  });
});

it(
  'a worker host adds a volume without a token, and its removal names the function',
  { timeout: 300_000 },
  async () => {
    const hosts = new TestHosts();
    onTestFinished(() => hosts.close());
    const first = hosts.add();
    const worker = hosts.add();
    await worker.join(first, (await first.init()).workerToken);
    const { path } = await worker.json<{ path: string }>('volume', 'add', 'files', '--for', 'hello');
    writeFileSync(join(path, 'upload'), 'kept');
    await expect.poll(() => first.json('volume', 'list'), PATIENCE).toHaveLength(1);
    await first.json('deploy', 'examples/hello.ts', '--volume', 'files:files');
    expect((await first.baton('host', 'remove', worker.address, '--force')).stderr).toContain(
      'hello cannot start anywhere else',
    );
    // Without jails, this deletes a tree with a link to the volume.
    await worker.json('host', 'leave', '--force');
    expect(readFileSync(join(path, 'upload'), 'utf8')).toBe('kept');
  },
);
