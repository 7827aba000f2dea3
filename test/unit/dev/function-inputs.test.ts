/** Which changes concern a function. */
import { afterAll, describe, expect, it } from 'vitest';
import { FunctionInputs, type Code } from '../../../src/dev/function-inputs.ts';
import { Folder } from '../cli/folder.ts';

const folder = new Folder();
folder.write({
  'app/api.ts': '',
  'app/lib/helper.ts': '',
  'app/uploads/a.png': '',
  'app/data/rows.json': '',
  'app/.baton/cluster.json': '{"tokens": {}}',
  'node_modules/@scope/used/index.js': '',
});
afterAll(() => folder.remove());

/** @param written a path; with a plus it is new, and with a slash a directory */
function concernOf(code: Omit<Code, 'isBuilt' | 'volumes'>, written: string): string | undefined {
  const inputs = new FunctionInputs(
    { ...code, isBuilt: false, volumes: [folder.at('app/data')] },
    folder.at('app'),
  );
  const path = folder.at(written.replaceAll(/^\+|\/$/g, ''));
  const kind = written.endsWith('/') ? 'directory' : 'file';
  return inputs.concernOf({ path, kind, isNew: written.startsWith('+'), atMs: 0 });
}

describe('a handler', () => {
  const files = [folder.at('app/api.ts'), folder.at('app/lib/helper.ts')];
  const sources = { files, trees: [], installed: [folder.at('node_modules/@scope/used')] };
  it.each([
    ['app/lib/helper.ts', 'source'],
    ['app/lib/', 'source'],
    ['node_modules/@scope/used/index.js', 'package'],
    ['+node_modules/other/', 'package'],
    ['node_modules/.package-lock.json', 'package'],
    ['+app/node_modules/', 'package'],
    ['+app/lib.ts', 'context'],
    ['app/tsconfig.json', 'context'],
    ['package.json', 'context'],
    ['app/other.ts', undefined],
    ['+app/dev.log', undefined],
    ['+node_modules/.vite/', undefined],
    ['app/data/rows.json', undefined],
  ])('%s: %s', (path, concern) => {
    expect(concernOf({ sources, path: folder.at('app/api.ts'), isCopied: true }, path)).toBe(concern);
  });
});

describe('a server', () => {
  const sources = { files: [], trees: [folder.at('app')] };
  it.each([
    ['app/lib/helper.ts', 'source'],
    ['+app/lib/new.ts', 'source'],
    ['+node_modules/other/', 'package'],
    ['app/.baton/', undefined],
    ['app/uploads/a.png', undefined],
    ['+app/data/page.html', undefined],
  ])('%s: %s', (path, concern) => {
    expect(concernOf({ sources, path: folder.at('app'), isCopied: false }, path)).toBe(concern);
  });
});
