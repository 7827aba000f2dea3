/** Volumes without jails, under each OCI runtime, and under `baton dev`. */
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { writeImage } from '../fixtures/container-image.ts';
import { Folder } from '../unit/cli/folder.ts';
import { DevProcess } from './dev-process.ts';
import { baton, http, TestCluster, until } from './harness.ts';

const { canIsolate } = await examineHost({ runtime: 'crun' });
const runtimes = ['crun', 'runc', 'runsc'].filter(
  (name) => canIsolate && spawnSync(name, ['--version']).status === 0,
);
const NAMES = [
  'media',
  'db',
  'data',
  'tmp',
  'fixed',
  'image',
  'counter',
  'seed',
  'json',
  'many',
  'other',
  'disks',
  'store',
  'ledger',
];
const FILES = {
  'app/media/logo': 'logo',
  'app/wal.py': `import os, sqlite3
db = sqlite3.connect('db.sqlite3', isolation_level=None)
db.executescript('pragma journal_mode=wal; create table if not exists t (x); insert into t values (1)')
print(db.execute('select count(*) from t').fetchone()[0], flush=True)
os._exit(0)`,
  'writer/main.py': `import http.server, os, sqlite3
for path in ['store', '.cache']: os.makedirs(path, exist_ok=True)
sqlite3.connect(os.path.join('store', 'shop')).execute('create table if not exists t (x)')
with open('.cache/page', 'w') as file: file.write('page')
notes = open('notes.json', 'a', buffering=1)
class Handler(http.server.SimpleHTTPRequestHandler):
    def do_GET(self):
        print('[]', file=notes)
        super().do_GET()
http.server.HTTPServer((os.environ['HOST'], int(os.environ['PORT'])), Handler).serve_forever()`,
  'counter.mjs': `import fs from 'node:fs';
export default () => { fs.appendFileSync('state/count', 'x'); return new Response(fs.readFileSync('state/count')); };`,
};

describe.each(['none', ...runtimes])('with the runtime %s', (runtime) => {
  const hasJails = runtime !== 'none';
  const cluster = new TestCluster();
  const folder = new Folder();
  let worker: ChildProcess | undefined;
  // Under gVisor, a command cannot write to a volume beside the server.
  const withoutServer = runtime === 'runsc' ? ['--no-trial', '--set=initial=0'] : [];
  const deploy = (name: string, ...volumes: string[]) =>
    baton(
      'deploy',
      '--dir',
      cluster.dir,
      folder.at('app'),
      '--name',
      name,
      ...volumes.map((one) => `--volume=${one}`),
      ...(['sole', 'renames'].includes(name) ? [] : withoutServer),
      '--',
      'python3',
      '-m',
      'http.server',
      '$PORT',
    );
  const run = async (name: string, line: string): Promise<string> => {
    const { stdout, stderr, code } = await baton('run', '--dir', cluster.dir, name, '--', line);
    return code === 0 ? stdout : stderr;
  };

  beforeAll(async () => {
    folder.write({
      ...FILES,
      ...Object.fromEntries(NAMES.map((name) => [`${name}/.baton-volume`, `id-of-${name}\n`])),
    });
    await cluster.up(
      '--replicas',
      '1',
      '--data-planes',
      '1',
      '--workers',
      '1',
      '--isolation',
      hasJails ? 'jail' : 'none',
    );
    await cluster.baton('stop', 'w1');
    const config = join(cluster.dir, 'w1', 'own.json');
    const settings = JSON.parse(readFileSync(join(cluster.dir, 'w1', 'config.json'), 'utf8')) as object;
    const volumes = Object.fromEntries(NAMES.map((name) => [name, { path: folder.at(name), for: ['*'] }]));
    writeFileSync(config, JSON.stringify({ ...settings, volumes, ...(hasJails && { ociRuntime: runtime }) }));
    worker = spawn(process.execPath, [batonProgram(), 'worker', '--config', config], { stdio: 'ignore' });
    await until('the volumes', async () => (await cluster.status()).volumes?.length === NAMES.length);
  });
  afterAll(async () => {
    if (worker?.kill() === true) await once(worker, 'exit');
    await cluster.close();
    folder.remove();
  });

  it('fills a volume once, and keeps SQLite’s WAL beside its file', async () => {
    const { code, stderr } = await deploy('app', 'media:media', 'db:db.sqlite3:file');
    expect(code, stderr).toBe(0);
    expect(await run('app', 'cat media/logo && rm media/logo && python3 wal.py')).toBe('logo1\n');
    expect(readdirSync(folder.at('db'))).toContain('db.sqlite3-wal');
    expect(await run('app', 'test ! -e media/logo && python3 wal.py')).toBe('2\n');
  });

  it('serves a handler, and starts none without the marker', async () => {
    await cluster.json('deploy', folder.at('counter.mjs'), '--volume', 'counter:state');
    expect((await cluster.baton('invoke', 'counter')).stdout).toContain('x');
    expect(readFileSync(folder.at('counter/count'), 'utf8')).toBe('x');
    renameSync(folder.at('counter/.baton-volume'), folder.at('marker'));
    expect(await run('counter', 'true')).toMatch(/volume counter.* marker .baton-volume is missing/);
  });

  it.runIf(hasJails)('reports a disk inside a volume while it keeps jails from starting', async () => {
    const inner = folder.at('disks/big files');
    const problems = async (): Promise<string> =>
      (await cluster.run('status')).stdout
        .split('\n')
        .filter((line) => line.includes(inner))
        .join('\n');
    await cluster.json('deploy', folder.at('counter.mjs'), '--name=disks', '--volume=disks:state');
    mkdirSync(inner);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', inner]);
    try {
      const cause = `is unavailable: jails cannot see the disk at ${inner}; unmount it`;
      await until('the cause', async () => (await problems()).includes('disks cannot start'));
      expect(await problems()).toContain(cause);
      expect(await run('disks', 'true')).toContain(cause);
    } finally {
      execFileSync('umount', [inner]);
    }
    await until('the repair', async () => (await problems()) === '');
    expect((await cluster.baton('invoke', 'disks')).stdout).toContain('x');
    await cluster.json('delete', 'disks');
  });

  it.runIf(!hasJails)('refuses an absolute path', async () => {
    expect((await deploy('paths', 'data:/data')).stderr).toContain(
      'volume data needs a jail for the absolute path /data',
    );
  });

  it.runIf(hasJails)(
    'mounts absolute and read-only paths for one function only, and follows no link',
    async () => {
      folder.write({ 'outside/file': '', 'fixed/text': 'text' });
      symlinkSync(folder.at('outside'), folder.at('data/link'));
      const { code, stderr } = await deploy(
        'paths',
        'data:/var/lib/shop',
        'tmp:/tmp/a.db:file',
        'fixed:/data:ro',
      );
      expect(code, stderr).toBe(0);
      const refused =
        '! touch /data/new && ! touch /usr/new && ! touch /etc/new && ! rm /var/lib/shop/.baton-volume';
      expect(await run('paths', `cat /data/text | tee /var/lib/shop/a /tmp/a.db && ${refused}`)).toBe('text');
      for (const path of ['data/a', 'tmp/a.db']) expect(readFileSync(folder.at(path), 'utf8')).toBe('text');
      for (const path of ['outside', 'outside/file']) expect(statSync(folder.at(path)).uid).toBe(0);
      expect(await run('app', 'cat /data')).toContain('No such file');
    },
  );

  it.runIf(hasJails)('lets an image’s user write, also after a change of user', async () => {
    await writeImage(folder.at('layout'), { programs: ['/bin/sh'], config: { User: 'web' } });
    const flags = [
      '--image',
      `oci:${folder.at('layout')}`,
      '--name',
      'image',
      '--volume=image:/srv',
      '--set=stopFirst=false',
      '--volume=other:/new/b.db:file',
      ...withoutServer,
    ];
    const writeAs = async (user: string, flag: string): Promise<void> => {
      await cluster.json('deploy', ...flags, '--user', user, flag);
      expect(await run('image', `echo ${user} >> /srv/says && echo ${user} >> /new/b.db`)).toBe('');
    };
    await writeAs('web', runtime === 'runsc' ? '--min=0' : '--min=1');
    const { stderr } = await cluster.run('deploy', ...flags, '--user', '2000');
    expect(stderr.includes('as another user'), 'only a running sandbox prevents it').toBe(
      runtime !== 'runsc',
    );
    await writeAs('2000', '--stop-first');
    expect(readFileSync(folder.at('image/says'), 'utf8')).toBe('helloweb\n2000\n');
    expect(readFileSync(folder.at('other/b.db'), 'utf8')).toBe('web\n2000\n');
  });

  it('fills a file with the rows in its WAL', async () => {
    spawnSync('python3', ['wal.py'], { cwd: folder.at('app') });
    await deploy('seeded', 'seed:db.sqlite3:file');
    expect(await run('seeded', 'python3 wal.py')).toBe('2\n');
  });

  it('refuses a rename over a file, or warns of it', async () => {
    const { stderr } = await deploy('renames', 'json:db.json:file');
    const canRefuse = runtime === 'crun' || runtime === 'runc';
    const output = canRefuse
      ? await run('renames', 'echo 1 > db.json && echo 2 > new && mv new db.json')
      : stderr;
    expect(output).toContain(canRefuse ? 'busy' : 'renames a new file over db.json');
    await cluster.json('delete', 'renames');
  });

  it.runIf(hasJails)('refuses the trial’s database, and advises on a sandbox’s other files', async () => {
    const advice = async (...flags: string[]): Promise<string> =>
      (await cluster.run('deploy', folder.at('writer'), ...flags, '--', 'python3', 'main.py')).stderr;
    expect(await advice()).toMatch(
      /wrote the SQLite database store\/shop .* writer-db:store\/shop:file --set stopFirst=false /s,
    );
    await advice('--volume', 'store:store/shop:file');
    await cluster.baton('invoke', 'writer');
    await expect.poll(async () => (await cluster.run('describe', 'writer')).stdout).toContain('notes.json');
    expect(await advice()).toContain('notes.json:file --stop-first');
  });

  it.runIf(hasJails)('refuses a database in an image, and names its absolute path', async () => {
    await writeImage(folder.at('ledger-layout'), { programs: ['/bin/sh'], config: {} });
    const release = String.raw`printf 'SQLite format 3\000' > /srv/ledger.db`;
    const flags = ['--image', `oci:${folder.at('ledger-layout')}`, '--name=ledger', '--release', release];
    const deployImage = (...more: string[]) =>
      cluster.run('deploy', ...flags, '--no-trial', '--set=initial=0', ...more);
    expect((await deployImage()).stderr).toContain('--volume ledger-db:/srv/ledger.db:file');
    expect(await deployImage('--volume=ledger:/srv/ledger.db:file')).toMatchObject({ code: 0 });
  });

  it.runIf(runtime === 'runsc')('refuses a second writer under gVisor', async () => {
    expect((await deploy('sole', 'json:data')).stderr).toContain('uses gVisor');
    expect(await run('sole', 'true')).toContain('another sandbox writes to it');
  });

  it.runIf(runtime === 'crun')(
    'gives 100,000 files their owner outside the start timeout',
    { timeout: 300_000 },
    async () => {
      for (let i = 0; i < 100_000; i++) {
        const directory = folder.at(`many/${i % 100}/${i % 20_000}`);
        mkdirSync(directory, { recursive: true });
        writeFileSync(join(directory, String(i)), '');
      }
      await cluster.json(
        'deploy',
        folder.at('counter.mjs'),
        '--name=many',
        '--volume=many:state',
        '--start-timeout=2s',
      );
      expect(statSync(folder.at('many/99/19999/99999')).uid).not.toBe(0);
    },
  );
});

it('baton dev uses the project’s own directory', async () => {
  const folder = new Folder();
  folder.write({ ...FILES, 'state/count': 'before ' });
  const dev = new DevProcess([folder.at('counter.mjs'), '--port', '0', '--volume', 'counter:state']);
  onTestFinished(() => dev.stop().then(() => folder.remove()));
  const [url = ''] = await dev.urls(1);
  expect((await http(url)).body).toBe('before x');
  expect(readFileSync(folder.at('state/count'), 'utf8')).toBe('before x');
});
