/** The data files among those that a jail has written. */
import { mkdirSync, symlinkSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { WrittenFiles } from '../../../src/sandbox/process/written-files.ts';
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
    expect(new WrittenFiles(folder.at('upper')).changedData()).toEqual([
      { path: 'store/main', kind: 'sqlite' },
      { path: 'nedb.db', kind: 'file' },
      { path: 'instance', kind: 'directory' },
    ]);
  },
);
