import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { defaultName } from '../../../src/cli/deploy/project/default-name.ts';

const before = process.cwd();
let folder: string;

beforeAll(() => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), 'baton-name-')));
  for (const name of ['api', 'api.v2', 'Upper Case', '.hidden', 'a.b.c', '日本', '...', 'x'.repeat(64)])
    mkdirSync(join(folder, name));
  for (const name of [
    'hello.ts',
    'my.func.ts',
    '.env.js',
    'serve',
    'serve.sh',
    'serve.v2',
    'serve-1.4',
    'über.ts',
  ])
    writeFileSync(join(folder, name), '');
  symlinkSync('api.v2', join(folder, 'current'));
  symlinkSync('hello.ts', join(folder, 'greet.ts'));
});
afterAll(() => rmSync(folder, { recursive: true }));
afterEach(() => {
  process.chdir(before);
  vi.unstubAllEnvs();
});

describe('the name of a function without --name', () => {
  it.each([
    ['api', 'api'],
    ['api.v2', 'api-v2'],
    ['api.v2/', 'api-v2'],
    ['./api.v2', 'api-v2'],
    ['api/../api.v2', 'api-v2'],
    ['a.b.c', 'a-b-c'],
    ['Upper Case', 'upper-case'],
    ['.hidden', 'hidden'],
    ['current', 'current'],
  ])('is that of the directory, whole: %s is %s', (path, name) => {
    expect(defaultName(join(folder, 'api', '..') + '/' + path)).toBe(name);
  });

  it.each([
    ['hello.ts', 'hello'],
    ['my.func.ts', 'my-func'],
    ['.env.js', 'env'],
    ['greet.ts', 'greet'],
    ['serve', 'serve'],
    ['serve.sh', 'serve'],
    ['serve.v2', 'serve-v2'],
    ['serve-1.4', 'serve-1-4'],
  ])('is that of the file without its extension, which a version is not: %s is %s', (path, name) => {
    expect(defaultName(join(folder, path))).toBe(name);
  });

  it.each(['.', './', ''])('is the same from inside the directory, as %j', (path) => {
    process.chdir(join(folder, 'api.v2'));
    expect(defaultName(path)).toBe('api-v2');
    vi.stubEnv('PWD', join(folder, 'current'));
    expect(defaultName(path), 'entered through a link').toBe('current');
  });

  it('is that of the directory above for ".."', () => {
    mkdirSync(join(folder, 'api.v2/src'), { recursive: true });
    process.chdir(join(folder, 'api.v2/src'));
    expect(defaultName('..')).toBe('api-v2');
  });

  it.each(['日本', '...', 'x'.repeat(64), 'über.ts', '/'])('must be given where %s makes none', (path) => {
    const at = path === '/' ? path : join(folder, path);
    expect(() => defaultName(at)).toThrow(
      expect.objectContaining({
        code: 'invalid-argument',
        message: expect.stringMatching(
          /^--name: missing, and no valid name can be derived from ".*"$/,
        ) as string,
        hint: 'pass --name with 1 to 63 characters from a-z, 0-9 and "-"',
      }),
    );
  });

  it('is not asked for where nothing is', () => {
    expect(() => defaultName(join(folder, '日本.ts'))).toThrow('日本.ts: no such file or directory');
  });
});
