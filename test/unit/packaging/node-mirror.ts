/**
 * The files of a mirror of Node's releases. Each release is this Node, with the variable RELEASE set to its
 * name.
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { create } from 'tar';
import type { Folder } from '../cli/folder.ts';

const PLATFORMS = new Set([`${process.platform}-${process.arch}`, 'linux-x64', 'linux-arm64']);

/** Writes them to `mirror` in the folder. */
export function writeNodeMirror(folder: Folder, releases: readonly string[]): void {
  folder.write({ 'mirror/index.json': JSON.stringify(releases.map((one) => ({ version: `v${one}` }))) });
  for (const release of releases) {
    const sums = [...PLATFORMS].map((platform) => {
      const name = `node-v${release}-${platform}`;
      folder.write({
        [`releases/${name}/bin/node`]: `#!/bin/sh\nRELEASE=${name} exec '${process.execPath}' "$@"`,
        [`releases/${name}/include/node/node.h`]: '',
        [`mirror/v${release}/${name}.tar.gz`]: '',
      });
      const file = folder.at(`mirror/v${release}/${name}.tar.gz`);
      create({ sync: true, gzip: true, file, cwd: folder.at('releases') }, [name]);
      return `${createHash('sha256').update(readFileSync(file)).digest('hex')}  ${name}.tar.gz\n`;
    });
    folder.write({ [`mirror/v${release}/SHASUMS256.txt`]: sums.join('') });
  }
}
