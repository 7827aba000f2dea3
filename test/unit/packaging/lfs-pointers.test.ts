/** A checkout without Git LFS has a pointer in place of each large file. */
import { expect, it } from 'vitest';
import { finished } from './finished.ts';
import { project } from './served.ts';

const POINTER = `version https://git-lfs.github.com/spec/v1\noid sha256:${'5f'.repeat(32)}\nsize 5\n`;
const SITE = {
  'index.html': `<pre>${POINTER}`,
  'a.png': POINTER,
  'media/b c.mp4': POINTER.replaceAll('\n', '\r\n'),
};
const handler = (expression: string): string =>
  `import { readFileSync } from 'node:fs';\nexport default () => ${expression};`;

it('refuses the pointers of a site, but no text that quotes one', async () => {
  await expect(finished(project(SITE))).rejects.toThrow(/Git LFS .* content of a\.png, media\/b c\.mp4$/);
});

it.each([
  ['.batonignore', 'a.png\nmedia'],
  ['.gitattributes', '*.png filter=lfs\na.png -filter\n"media/b c.mp4" text !filter'],
])('accepts a site whose %s names them', async (file, text) => {
  const { notices } = await finished(project({ ...SITE, [file]: text }));
  expect(notices.join()).not.toContain('LFS');
});

it.each([
  ['a handler', { 'index.mjs': handler("readFileSync('data/model.bin')") }, {}],
  [
    'a relative URL',
    { 'index.mjs': handler("readFileSync(new URL('./data/model.bin', import.meta.url))") },
    {},
  ],
  ['a server’s directory', { 'app.js': "app.use(express.static('data'))" }, { command: ['node', 'app.js'] }],
  [
    'Python',
    { 'app.py': "open(Path(__file__).parent / 'data' / 'model.bin')" },
    { command: ['python3', 'app.py'] },
  ],
  ['a command', {}, { command: ['true', '--model=data/model.bin'] }],
  ['a variable', {}, { command: ['true'], env: { MODEL: '/app/data/model.bin' } }],
])('refuses a pointer that is named by %s', async (_, files, request) => {
  await expect(finished(project({ ...files, 'data/model.bin': POINTER }), request)).rejects.toThrow(
    /Git LFS .* content of data\/model\.bin$/,
  );
});

it('refuses a pointer that a build has inlined', async () => {
  const page = `<img src="data:image/png;base64,${Buffer.from(POINTER).toString('base64')}">`;
  const directory = project({ 'package.json': '{}', 'page.txt': page });
  await expect(finished(directory, { build: 'mkdir dist && cp page.txt dist/index.html' })).rejects.toThrow(
    'a file that the build has inlined into index.html',
  );
});

it('only warns of a pointer that a test, a comment or nothing names', async () => {
  const directory = project({
    'app.js': "// readFileSync('data/model.bin')\nwriteFileSync('data/out.json'); readFileSync('model.bin');",
    'test/app.test.js': "readFileSync('data/model.bin')",
    'data/model.bin': POINTER,
  });
  expect((await finished(directory, { command: ['node', 'app.js'] })).notices).toContainEqual(
    expect.stringMatching(/^warning: Git LFS .* of data\/model\.bin;/),
  );
});
