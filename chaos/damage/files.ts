/** The kinds of files in a directory, and the ways to damage one. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { Prng } from '../../src/lib/prng.ts';

export const DAMAGES = ['flipped', 'truncated', 'missing'] as const;
export type Damage = (typeof DAMAGES)[number];

/** The parts of a path that differ between files of one kind. Any other difference makes a new kind. */
const VARIABLE: readonly (readonly [RegExp, string])[] = [
  [/rootfs\/.*/, 'rootfs/FILE'],
  [/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{12,}/g, 'ID'],
  [/\b([SC])-R\d+[FM]-\w+/, '$1-ID'],
  [/\/(streams|obs)\/[^/]+/g, '/$1/ID'],
  [/\b\d+\b/g, 'ID'],
  [/ID([-.]ID)+/g, 'ID'],
];

export const kindOf = (path: string): string =>
  VARIABLE.reduce((kind, [pattern, name]) => kind.replace(pattern, name), path);

/** The regular files below a directory that nothing is changing. @returns their paths by kind */
export function filesByKind(root: string): Map<string, string[]> {
  const kinds = new Map<string, string[]>();
  const directories = [''];
  for (const directory of directories)
    for (const entry of fs.readdirSync(join(root, directory), { withFileTypes: true })) {
      const name = join(directory, entry.name);
      if (entry.isDirectory()) directories.push(name);
      else if (entry.isFile())
        kinds.set(kindOf(name), [...(kinds.get(kindOf(name)) ?? []), join(root, name)]);
    }
  return kinds;
}

/** An empty file can only go missing. */
export const canSuffer = (path: string, damage: Damage): boolean =>
  damage === 'missing' || fs.statSync(path).size > 0;

/** Undefined: it is missing. */
export function contentOf(path: string): Buffer | undefined {
  try {
    return fs.readFileSync(path);
  } catch {
    return undefined;
  }
}

/** Like a failing disk, it keeps the file's time. @returns the evidence */
export function inflict(path: string, damage: Damage, random: Prng): string {
  const { size, atimeMs, mtimeMs } = fs.statSync(path);
  if (damage === 'missing') {
    fs.rmSync(path);
    return `${size} bytes removed`;
  }
  const content = fs.readFileSync(path);
  const isEmptied = damage === 'truncated' && random.below(2) === 0;
  const at = isEmptied ? 0 : offsetIn(content, random);
  if (damage === 'flipped') content.writeUInt8(content.readUInt8(at) ^ (1 << random.below(8)), at);
  const length = damage === 'flipped' ? size : at;
  fs.writeFileSync(path, content.subarray(0, length));
  fs.utimesSync(path, atimeMs / 1_000, mtimeMs / 1_000);
  return damage === 'flipped' ? `a bit of byte ${at} of ${size}` : `${length} of ${size} bytes left`;
}

/** Some files consist mostly of padding, so it prefers a byte that is not zero. */
function offsetIn(content: Buffer, random: Prng): number {
  let at = random.below(content.length);
  for (let tries = 0; tries < content.length && content[at] === 0; tries++) at = random.below(content.length);
  return at;
}
