/** The data files among those that a jail has written. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { WrittenFiles } from '../../../src/sandbox/process/inspection/written-files.ts';
import { Folder } from '../cli/folder.ts';

it.runIf(process.platform === 'linux')(
  'finds databases by their content, skips what is no data, and follows no link',
  () => {
    const folder = new Folder();
    onTestFinished(() => folder.remove());
    const noData = [
      'a.db-wal',
      '.cache/a',
      'tmp/a',
      'a.log',
      'nohup.out',
      'http_cache.sqlite',
      'tmpx81k',
      '.db.json.tmp',
      'dist/a.png',
      'public/app.js',
    ];
    folder.write({
      'upper/store/main': 'SQLite format 3\0',
      'upper/nedb.db': '{}',
      'upper/started': '',
      'outside/private': 'x',
      ...Object.fromEntries(noData.map((path) => [`upper/${path}`, 'x'])),
    });
    mkdirSync(folder.at('upper/instance'));
    symlinkSync(folder.at('outside'), folder.at('upper/link'));
    expect(new WrittenFiles(folder.at('upper'), { layers: () => [] }).changedData()).toEqual([
      { path: 'store/main', kind: 'sqlite', isChanged: true },
      { path: 'nedb.db', kind: 'file' },
      { path: 'instance', kind: 'directory' },
    ]);
  },
);

describe.runIf(process.platform === 'linux')('a SQLite database', () => {
  const TABLE = 'create table t (x); insert into t values (1);';
  const WAL = 'pragma journal_mode=wal;';

  /** The directories of an overlay. `run` exits without closing the database, as if the program still ran. */
  function overlay() {
    const folder = new Folder();
    onTestFinished(() => folder.remove());
    folder.write({ 'lower/main.py': '', 'upper/.npm': '' });
    const run = (path: string, sql: string, end = 'os._exit(0)'): void => {
      mkdirSync(folder.at(`${path}/..`), { recursive: true });
      const script = `import os, sqlite3, sys\ndb = sqlite3.connect(sys.argv[1])\ndb.executescript(sys.argv[2])\n${end}`;
      execFileSync('python3', ['-c', script, folder.at(path), sql]);
    };
    const copyUp = (): void => void execFileSync('cp', ['-a', `${folder.at('lower')}/.`, folder.at('upper')]);
    const files = new WrittenFiles(folder.at('upper'), { layers: () => [folder.at('lower')] });
    const changed = (of = files): string[] =>
      of.changedData(true)?.flatMap(({ path, isChanged }) => (isChanged === true ? path : [])) ?? [];
    return { folder, run, copyUp, files, changed };
  }

  it.each([
    { deployed: TABLE, sql: 'select * from t', isChanged: false },
    { deployed: WAL + TABLE, sql: 'select * from t', isChanged: false },
    { deployed: TABLE, sql: `${WAL} select * from t`, isChanged: false },
    { deployed: TABLE, sql: 'create table if not exists t (x)', isChanged: false },
    { deployed: TABLE, sql: 'update t set x = 2', isChanged: true },
    { deployed: WAL + TABLE, sql: 'update t set x = 2', isChanged: true },
  ])(
    'that was deployed with "$deployed" is changed by "$sql": $isChanged',
    ({ deployed, sql, isChanged }) => {
      const { run, copyUp, files, changed } = overlay();
      run('lower/shop.db', deployed, 'db.close()');
      copyUp();
      run('upper/shop.db', sql);
      expect(changed()).toEqual(isChanged ? ['shop.db'] : []);
      files.end();
      expect(files.discarded.filter((path) => path.startsWith('shop'))).toEqual(isChanged ? ['shop.db'] : []);
    },
  );

  it('is not changed by a reader that applies its deployed log', () => {
    const { run, copyUp, changed } = overlay();
    run('lower/shop.db', WAL + TABLE);
    copyUp();
    run('upper/shop.db', 'select * from t', 'db.close()');
    expect(changed()).toEqual([]);
  });

  it('counts beside compiled code, but not in a cache, in a browser’s profile, or while it is empty', () => {
    const { folder, run, changed } = overlay();
    run('upper/dist/shop.db', TABLE);
    folder.write({ 'upper/profile/Local State': '{}', 'upper/empty.db': '' });
    for (const path of ['profile/Default/Cookies', '.pki/nssdb/cert9.db', '.cache/a.db', 'var/tmp/a.db'])
      cpSync(folder.at('upper/dist/shop.db'), folder.at(`upper/${path}`));
    expect(changed()).toEqual(['dist/shop.db']);
  });

  it('counts in the home directory’s place for data, but not in a package manager’s store there', () => {
    const { folder, run, changed } = overlay();
    run('upper/.local/share/shop/shop.db', TABLE);
    for (const path of ['.local/share/pnpm/store/index.db', '.local/share/pki/nssdb/cert9.db'])
      cpSync(folder.at('upper/.local/share/shop/shop.db'), folder.at(`upper/${path}`));
    expect(changed()).toEqual(['.local/share/shop/shop.db']);
  });

  it('counts among the home directory’s settings, but not in a tool’s own directory there', () => {
    const { folder, run, files, changed } = overlay();
    run('upper/.config/shop/shop.db', TABLE);
    folder.write({ 'upper/.config/chromium/Local State': '{}', 'upper/.config/tool/settings.json': '{}' });
    const ofTools = [
      'chromium/Default/Cookies',
      'mozilla/firefox/a/places.sqlite',
      'gcloud/access_tokens.db',
    ];
    for (const path of [...ofTools.map((one) => `.config/${one}`), '.local/state/shop/shop.db'])
      cpSync(folder.at('upper/.config/shop/shop.db'), folder.at(`upper/${path}`));
    expect(changed()).toEqual(['.config/shop/shop.db', '.local/state/shop/shop.db']);
    files.end();
    expect(files.discarded).toEqual(changed());
  });

  it('counts for a clone if its template has written it', () => {
    const { folder, run, files, changed } = overlay();
    run('upper/shop.db', TABLE);
    mkdirSync(folder.at('clone'));
    expect(changed(files.ofClone(folder.at('clone')))).toEqual(['shop.db']);
  });
});
