/** The type checker rejects a feature that the code's oldest Node lacks. */
import { spawnSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { packageRoot } from '../../../src/hosting/package-root.ts';
import { Folder } from '../cli/folder.ts';

const tsc = (...args: string[]): string =>
  spawnSync('node_modules/.bin/tsc', args, { cwd: packageRoot(), encoding: 'utf8' }).stdout;

/**
 * Checks the lines together with the configuration's own files, because a package that one of them imports
 * can bring in newer types.
 */
function rejected(configuration: string, lines: readonly string[]): string[] {
  const folder = new Folder();
  onTestFinished(() => folder.remove());
  folder.write({
    'planted.mts': [...lines, 'export {};'].join('\n'),
    'tsconfig.json': JSON.stringify({ extends: join(packageRoot(), configuration), files: ['planted.mts'] }),
  });
  symlinkSync(join(packageRoot(), 'node_modules'), folder.at('node_modules'));
  const errors = tsc('-p', folder.path);
  return lines.filter((_, index) => errors.includes(`planted.mts(${index + 1},`));
}

it('the code in sandboxes has only the features of Node 20.19', () => {
  const present = ['void [1].toSorted();', "void (await import('node:fs')).statfsSync;"];
  const lacking = [
    'void Promise.withResolvers;',
    'void Object.groupBy;',
    'void new ArrayBuffer(1).transfer;',
    "void (await import('node:fs')).globSync;",
  ];
  expect(rejected('tsconfig.runtime.json', [...present, ...lacking])).toEqual(lacking);
});

it('the core has only the features of Node 26', () => {
  const present = ['void new Map().getOrInsert;', 'void Uint8Array.fromHex;', 'void DisposableStack;'];
  const lacking = ['void Math.sumPrecise;', 'void Iterator.zip;', 'void Promise.allKeyed;'];
  expect(rejected('tsconfig.core.json', [...present, ...lacking])).toEqual(lacking);
});

it('no package adds features to the other code', () => {
  const librariesOf = (configuration: string): string[] | undefined =>
    tsc('-p', configuration, '--listFilesOnly')
      .match(/(?<=\/)lib\.es.*/g)
      ?.sort();
  const ofCore = librariesOf('tsconfig.core.json');
  expect(ofCore).toContain('lib.es2026.collection.d.ts');
  expect(librariesOf('tsconfig.json')).toEqual(ofCore);
});
