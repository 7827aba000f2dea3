import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { stateWarning, unkeptSigns } from '../../../src/cli/state-warning.ts';
import { signsOfState } from '../../../src/packaging/files/state-in-files.ts';
import { imageVolumesOf } from '../../../src/packaging/images/image-ports.ts';

type Files = Record<string, string>;

const DJANGO = {
  'shop/settings.py': `BASE_DIR = Path(__file__).resolve().parent.parent
DATABASES = {'default': {'ENGINE': 'django.db.backends.sqlite3', 'NAME': BASE_DIR / 'db.sqlite3'}}
MEDIA_ROOT = os.path.join(BASE_DIR, 'shop', 'media')`,
};

/** The printed commands. */
async function commandsFor(
  files: Files,
  { env = {}, secrets = [] as string[], volumes = [] as string[] } = {},
): Promise<string[]> {
  const root = mkdtempSync(join(tmpdir(), 'baton-state-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
  }
  const document = { env, volumes };
  const signs = unkeptSigns(
    await signsOfState(root, () => Promise.resolve({ variables: env, secrets })),
    document,
  );
  if (signs.length === 0) return [];
  const lines = stateWarning(signs, { name: 'a', document, again: (flags) => `baton deploy ${flags}` });
  return lines.slice(1, -1).map((line) => line.trim());
}

test('a Django project gets a volume for its database and one for its uploads, until it has them', async () => {
  expect(await commandsFor(DJANGO)).toEqual([
    'baton volume add a-db --for a',
    'baton volume add a-media --for a',
    'baton deploy --volume a-db:db.sqlite3:file --volume a-media:shop/media',
  ]);
  expect(await commandsFor(DJANGO, { volumes: ['x:shop/media', 'y:db.sqlite3:file'] })).toEqual([]);
});

test.each<[Files, string]>([
  [{ 'package.json': '{"dependencies":{"better-sqlite3":"1"}}' }, 'a-data:DIRECTORY'],
  [{ 'shop/db.py': 'import sqlite3' }, 'a-data:DIRECTORY'],
  [{ 'a.py': 'URI = "sqlite:///" + name' }, 'a-data:DIRECTORY'],
  [{ 'a.py': 'URI = "sqlite:////tmp/a.db"' }, 'a-db:/tmp/a.db:file'],
  [{ 'a.py': 'URI = os.getenv("URI", "sqlite:////data/a.db")' }, 'a-data:/data'],
  [{ 'a.py': 'import flask_sqlalchemy\nURI = "sqlite:///a.db"' }, 'a-db:instance/a.db:file'],
  [{ 'src/a.js': 'new Database(join(__dirname, "..", "a.sqlite"))' }, 'a-db:a.sqlite:file'],
  [{ 'main.go': 'sql.Open("sqlite3", "./a.db?_fk=1")' }, 'a-db:a.db:file'],
  [{ 'prisma/schema.prisma': 'url = "file:./dev.db"' }, 'a-db:prisma/dev.db:file'],
  [{ 'a.js': 'multer({ dest: "files/" })' }, 'a-files:files'],
  [{ 'data/shop.db': 'SQLite format 3\0' }, 'a-db:data/shop.db:file'],
  [{ 'uploads/a.db': 'SQLite format 3\0' }, 'a-uploads:uploads'],
  [{ Dockerfile: 'ENV A=1 \\\n STORE="/data"\nVOLUME ["$STORE"]' }, 'a-data:/data --env STORE=/data'],
  [{ Dockerfile: 'WORKDIR /srv\nVOLUME /srv/data /data' }, 'a-data:data --volume a-data2:/data'],
])('%j needs %s', async (files, flags) => {
  expect((await commandsFor(files)).at(-1)).toBe(`baton deploy --volume ${flags}`);
});

test.each<Files>([
  { 'tests/db.py': 'import sqlite3' },
  { 'a.py': 'log = getLogger("shop.db")\n# NAME = "db.sqlite3"\nURI = "sqlite:///:memory:"' },
  { Dockerfile: '# VOLUME /data' },
])('%j is no sign', async (files) => {
  expect(await commandsFor(files)).toEqual([]);
});

test('a variable or a secret replaces the database, and not the uploads', async () => {
  const uploads = 'baton deploy --volume a-media:shop/media';
  expect(await commandsFor(DJANGO, { env: { DATABASE_URL: 'postgresql://db/shop' } })).toContain(uploads);
  expect(await commandsFor(DJANGO, { secrets: ['DATABASE_URL'] })).toContain(uploads);
  expect(await commandsFor(DJANGO, { env: { DATABASE_URL: 'sqlite:///var/other.db' } })).toContain(
    `${uploads} --volume a-db:var/other.db:file`,
  );
});

test('an image’s volume counts, and a function from a file gets the key instead of a flag', () => {
  const signs = imageVolumesOf('{"config":{"Volumes":{"/data":{}}}}');
  expect(stateWarning(signs, { name: 'a', document: {}, again: undefined }).join()).toMatch(
    /VOLUME \/data.*volumes: \[a-data:\/data\]/,
  );
});
