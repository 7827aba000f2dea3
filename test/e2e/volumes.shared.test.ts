/** A function keeps its files in volumes. volume-runtimes.long.test.ts has the details under each runtime. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { installedServers } from '../fixtures/python-servers.ts';
import { blocksOf } from '../setup/manual.ts';
import { Folder } from '../unit/cli/folder.ts';
import { http } from './harness.ts';
import { sharedCluster } from './shared.ts';

const { canIsolate } = await examineHost({ runtime: 'crun' });
const cluster = sharedCluster();
const folder = new Folder();
afterAll(() => folder.remove());

it('release commands, sandboxes and runs share a volume, which outlasts the function', async () => {
  folder.write({
    'diary/notes/log': 'deployed\n',
    'diary/notes/draft': '',
    'diary/.gitignore': 'draft',
    'diary/server.cjs': `require('fs').appendFileSync('notes/log', 'server\\n');
      require('http').createServer((_, response) => response.end()).listen(process.env.PORT);`,
  });
  const deploy = (...flags: string[]) =>
    cluster.run(
      'deploy',
      folder.at('diary'),
      '--volume',
      'notes:notes',
      ...flags,
      '--',
      'node',
      'server.cjs',
    );
  expect((await deploy()).stderr).toContain('baton volume add notes --for diary');
  await cluster.json('volume', 'add', 'notes', folder.at('disk'), '--for', 'diary*');
  expect(await deploy('--release', 'echo release >> notes/log')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('depends on one host'),
  });
  expect(await deploy('--preview', 'one')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('temporary directory'),
  });
  const log = 'deployed\nrelease\nserver\n';
  expect((await cluster.run('run', 'diary', '--', 'cat notes/log')).stdout).toBe(log);
  expect((await cluster.run('run', 'diary--one', '--', 'head -n 1 notes/log')).stdout).toBe('deployed\n');
  expect((await cluster.run('volume', 'list')).stdout).toMatch(/notes .*\d[MGT]i +diary\* +diary .* offered/);
  // Without the flag, the preview has no volume, but production's mount still marks the developer's data.
  const plain = ['deploy', folder.at('diary'), '--preview', 'two', '--plan', '--', 'node', 'server.cjs'];
  const { stdout, stderr } = await cluster.run(...plain);
  expect(stdout + stderr).toContain('notes/draft (ignored by Git');
  for (const name of ['diary--one', 'diary']) await cluster.json('delete', name);
  expect((await cluster.run('volume', 'remove', 'notes')).stdout).toContain(folder.at('disk'));
  expect(readFileSync(folder.at('disk/log'), 'utf8')).toBe(log);
});

it('a project file keeps the mounts of flags, and a return to a revision without one must name them', async () => {
  folder.write({
    'album/baton.yaml': 'name: album\npath: main.mjs\n',
    'album/main.mjs': "export default () => new Response('');",
  });
  const deploy = (...flags: string[]) => cluster.run('deploy', folder.at('album'), ...flags);
  await deploy();
  for (const name of ['photos', 'texts']) await cluster.json('volume', 'add', name, '--for', 'album');
  await deploy('--volume', 'photos:photos', '--stop-first');
  expect((await deploy('--volume', 'texts:texts')).stderr).not.toMatch(/warning|overlap/);
  expect(await cluster.json('describe', 'album')).toMatchObject({
    spec: { volumes: ['photos:photos', 'texts:texts'], stopFirst: true },
  });
  const warning = /revision 1 does not mount volume photos.* --volume photos:photos/;
  const unmount = ['--volume', 'photos-', '--volume', 'texts-'];
  const refused = await cluster.run('rollback', 'album', '--to', '1');
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining(`--to 1 ${unmount.join(' ')}`) });
  expect((await cluster.run('rollback', 'album', '--to', '1', ...unmount)).stderr).toMatch(warning);
  expect((await cluster.run('traffic', 'album', '3=100')).stderr).not.toContain('warning');
  expect(await cluster.run('traffic', 'album', '1=100')).toMatchObject({ code: 1 });
  expect((await cluster.run('traffic', 'album', '1=100', ...unmount)).stderr).toMatch(warning);
  await cluster.json('traffic', 'album', '3=100');
  const { spec } = await cluster.json<{ spec: { artifact: string; entry: string } }>('describe', 'album');
  folder.write({ 'album/baton.yaml': `name: album\nartifact: ${spec.artifact}\nentry: ${spec.entry}\n` });
  await deploy('--volume', 'texts-');
  expect(await cluster.json('describe', 'album')).toMatchObject({ spec: { volumes: ['photos:photos'] } });
  await cluster.json('delete', 'album');
  for (const name of ['photos', 'texts']) await cluster.json('volume', 'remove', name);
});

it('a project’s canary or partial traffic changes no function if a later one runs as one instance', async () => {
  const deploy = (keys: object, ...flags: string[]) => {
    const functions = [{ name: 'till-front' }, { name: 'till-books', volumes: ['books:books'] }];
    folder.write({
      'till/baton.yaml': functions
        .map((one) => JSON.stringify({ path: 'main.mjs', ...one, ...keys }))
        .join('\n---\n'),
      'till/main.mjs': "export default () => new Response('');",
    });
    return cluster.run('deploy', folder.at('till'), ...flags);
  };
  await cluster.json('volume', 'add', 'books', '--for', 'till-books');
  expect(await deploy({})).toMatchObject({ code: 0 });
  // An unchanged function has no second revision.
  expect(await deploy({}, '--canary', '10')).toMatchObject({ code: 0 });
  expect(await deploy({ traffic: 10 })).toMatchObject({ code: 0 });
  expect(await cluster.json('describe', 'till-books')).toMatchObject({ traffic: { 1: 100 } });
  const env = { RELEASE: '2' };
  const refused = { code: 1, stderr: expect.stringMatching(/till-books: .* needs two revisions at once/) };
  expect(await deploy({ env }, '--canary', '10')).toMatchObject(refused);
  expect(await deploy({ env, traffic: 10 })).toMatchObject(refused);
  expect(await cluster.json('describe', 'till-front')).toMatchObject({ traffic: { 1: 100 } });
  expect(await deploy({ env, traffic: 10, stopFirst: false })).toMatchObject({ code: 0 });
  for (const name of ['till-front', 'till-books']) await cluster.json('delete', name);
  await cluster.json('volume', 'remove', 'books');
});

it.runIf(canIsolate)('a SQLite database outside a volume is refused, with a hint that keeps it', async () => {
  folder.write({
    'orders/migrate.py':
      "import sqlite3\nsqlite3.connect('orders.db').execute('create table if not exists t (x)')",
    'orders/main.py': `import http.server, os
if os.environ['MIGRATES'] == 'yes': import migrate
http.server.HTTPServer((os.environ['HOST'], int(os.environ['PORT'])), http.server.SimpleHTTPRequestHandler).serve_forever()`,
  });
  const deploy = (...flags: string[]) =>
    cluster.run('deploy', folder.at('orders'), ...flags, '--', 'python3', 'main.py');
  const refusal = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) });
  const release = ['--env', 'MIGRATES=no', '--release', 'python3 migrate.py'];
  expect(await deploy(...release)).toMatchObject(refusal('orders: its release command wrote the SQLite'));
  expect(await deploy('--env', 'MIGRATES=no')).toMatchObject({ code: 0 });
  // The refused deployment had the same revision number.
  expect(await cluster.json('describe', 'orders')).toMatchObject({ discardedFiles: [] });
  expect(await deploy('--env', 'MIGRATES=yes', '--preview', 'one')).toMatchObject({ code: 0 });
  const refused = await deploy('--env', 'MIGRATES=yes');
  expect(refused).toMatchObject(refusal('orders: first export its rows through the application'));
  expect(await cluster.json('describe', 'orders')).toMatchObject({ traffic: { 1: 100 } });
  const [, add = '', flags = ''] =
    /run baton (.*) on its host, and deploy with (.*) \(/.exec(refused.stderr) ?? [];
  await cluster.json(...add.split(' '));
  expect(await deploy(...release, ...flags.split(' '))).toMatchObject({ code: 0 });
  expect((await deploy('--volume', 'orders-db-')).stderr).toContain(
    'keep it, deploy with --volume orders-db:',
  );
  for (const name of ['orders--one', 'orders']) await cluster.json('delete', name);
  await cluster.json('volume', 'remove', 'orders-db');
});

it.runIf(canIsolate)(
  'with stopFirst, that refusal comes while the serving sandbox has its rows',
  async () => {
    folder.write({
      'guests/main.py': `import http.server, os, sqlite3
db = sqlite3.connect(os.environ['DB'], isolation_level=None)
db.execute('create table if not exists t (x)')
class Handler(http.server.BaseHTTPRequestHandler):
  def do_GET(self):
    row = db.execute('insert into t values (1)').lastrowid
    self.send_response(200); self.end_headers(); self.wfile.write(b'%d' % row)
http.server.HTTPServer((os.environ['HOST'], int(os.environ['PORT'])), Handler).serve_forever()`,
    });
    const deploy = (...flags: string[]) =>
      cluster.run('deploy', folder.at('guests'), ...flags, '--', 'python3', 'main.py');
    const addRow = async (): Promise<string> =>
      (await cluster.run('invoke', 'guests', '-X', 'GET')).stdout.trim();
    await cluster.json('volume', 'add', 'guests', '--for', 'guests');
    await deploy('--volume', 'guests:photos', '--env', 'DB=guests.db', '--no-trial');
    expect(await addRow()).toBe('1');
    await expect
      .poll(() => cluster.json('describe', 'guests'), { timeout: 20_000 })
      .toMatchObject({ discardedFiles: [{ path: 'guests.db' }] });
    const refused = await deploy('--env', 'ROUND=2', '--release', 'echo migrated');
    expect(refused.code).toBe(1);
    expect(refused.stderr).toMatch(/first export its rows.*guests-db:guests\.db:file.*\/tmp.*--no-trial/s);
    expect(refused.stdout + refused.stderr).not.toContain('migrated');
    expect(await addRow()).toBe('2');
    await cluster.json('volume', 'add', 'guests-db', '--for', 'guests');
    expect(await deploy('--volume', 'guests-db:guests.db:file', '--plan')).toMatchObject({ code: 0 });
    expect((await cluster.run('status')).stdout).toMatch(/unsaved data: function guests .* guests\.db /);
    expect(await deploy('--env', 'DB=/tmp/guests.db', '--no-trial')).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('the rows of the SQLite database guests.db are lost'),
    });
    expect(await deploy('--env', 'ROUND=3')).toMatchObject({ code: 0 });
    await cluster.json('delete', 'guests');
    for (const name of ['guests', 'guests-db']) await cluster.json('volume', 'remove', name);
  },
);

it('gunicorn with a volume is refused until its owner chooses, and is then deployed without errors', async () => {
  cpSync(installedServers(), folder.at('desk'), { recursive: true });
  folder.write({
    'desk/orders.py': `def app(environ, start):
  with open('orders.txt', 'a') as file: file.write('.')
  start('200 OK', [])
  return [b'saved']`,
  });
  const command = 'python3 -m gunicorn orders:app --bind $HOST:$PORT'.split(' ');
  const deploy = (...flags: string[]) =>
    cluster.run('deploy', folder.at('desk'), '--json', ...flags, '--', ...command);
  await cluster.json('volume', 'add', 'desk', folder.at('desk-disk'), '--for', 'desk');
  const keys = ['--volume', 'desk:orders.txt:file', '--concurrency', '1'];
  const refused = await deploy(...keys);
  expect(refused.code).toBe(1);
  expect(refused.stdout + refused.stderr).toMatch(/one request at a time.*stopFirst=false.*--stop-first/s);
  const [url = ''] = (JSON.parse((await deploy(...keys, '--stop-first')).stdout) as { urls: string[] }).urls;
  const progress = { isDone: false };
  const again = deploy('--env', 'ROUND=2').finally(() => (progress.isDone = true));
  const statuses: number[] = [];
  while (!progress.isDone) statuses.push((await http(url, { method: 'POST', timeoutMs: 30_000 })).status);
  expect(await again).toMatchObject({ code: 0 });
  expect(new Set(statuses)).toEqual(new Set([200]));
  expect(readFileSync(folder.at('desk-disk/orders.txt'), 'utf8')).toHaveLength(statuses.length);
  await cluster.json('delete', 'desk');
  await cluster.json('volume', 'remove', 'desk');
});

it('a missing database that is mounted without :file gets a hint, which works', async () => {
  folder.write({
    'ledger.mjs': `import { writeFileSync } from 'node:fs';
      writeFileSync('ledger.db', '');
      export default () => new Response('');`,
  });
  const deploy = (mount: string) => cluster.run('deploy', folder.at('ledger.mjs'), '--volume', mount);
  await cluster.json('volume', 'add', 'ledger', '--for', 'ledger');
  expect((await deploy('ledger:ledger.db')).stderr).toMatch(/append :file.*EISDIR/s);
  expect(await deploy('ledger:ledger.db:file')).toMatchObject({ code: 0 });
  await cluster.json('delete', 'ledger');
  await cluster.json('volume', 'remove', 'ledger');
});

it('the manual’s commands back up a database under writes, and restore it beside an old WAL', async () => {
  const run = promisify(execFile);
  const rows = async (file: string, before = ''): Promise<number> =>
    Number(
      (await run('sqlite3', ['-cmd', '.timeout 30000', file, `${before} select count(*) from t`])).stdout,
    );
  const [backUp = '', restore = '', offerCopy = ''] = [
    ...blocksOf('Back up a volume'),
    ...blocksOf('Restore a volume'),
  ].map((block) =>
    block.replaceAll(/(?<=[ '])\/(?:var\/lib\/baton\/volumes|backups|srv)\b/g, `${folder.path}$&`),
  );
  const follow = (block: string) => run('sh', ['-ec', block.replace(/baton volume .*/, 'true')]);
  const database = folder.at('var/lib/baton/volumes/db/db.sqlite3');
  folder.write({ 'var/lib/baton/volumes/db/.baton-volume': 'original\n', 'srv/other': '' });
  await run('sqlite3', [database, 'pragma journal_mode=wal; create table t (x)']);
  await rows(database, 'insert into t select zeroblob(3000) from generate_series(1, 10000);');
  // A restore without a backup must change nothing.
  await expect(follow(restore)).rejects.toThrow('Command failed');

  const loop =
    'while echo "insert into t values (1);"; do sleep 0.01; done | exec sqlite3 -cmd ".timeout 30000" "$0"';
  const writer = spawn('sh', ['-c', loop, database], { stdio: 'ignore', detached: true });
  const stopWriter = (): void => {
    if (writer.signalCode === null) process.kill(-Number(writer.pid), 'SIGKILL');
  };
  onTestFinished(stopWriter);
  await expect.poll(() => rows(database)).toBeGreaterThan(10_000);
  await follow(backUp);
  await follow(backUp);
  const saved = await rows(folder.at('backups/db/db.sqlite3'));
  expect(saved).toBeGreaterThan(10_000);
  await rows(database, 'delete from t;');
  stopWriter();
  await once(writer, 'exit');

  expect(readFileSync(`${database}-wal`).length).toBeGreaterThan(0);
  await follow(restore);
  expect(await rows(database)).toBe(saved);
  await follow(offerCopy);
  expect(await rows(folder.at('srv/db-restored/db.sqlite3'))).toBe(saved);
  expect(readFileSync(folder.at('srv/db-restored/.baton-volume'), 'utf8')).toBe('original\n');
});
