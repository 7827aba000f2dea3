/** Makes archives that depend only on names, content and executable bits, so that equal functions have equal digests. */
import { createHash } from 'node:crypto';
import { constants, type Stats } from 'node:fs';
import { join } from 'node:path';
import { Pack } from 'tar';
import { BatonError } from '../lib/errors.ts';
import { digest, type Digest } from '../lib/ids.ts';
import { limits } from '../lib/limits.ts';

export interface Entry {
  /** Path in the archive, and below the packaged directory. On the way there may be a link, which is followed. */
  readonly path: string;
  readonly stat: Stats;
  /** Set if the entry stays a link: its target, relative to the link's directory. */
  readonly target?: string;
}

export interface Archive {
  /** A gzip tar. */
  readonly artifact: Buffer;
  readonly digest: Digest;
}

/** @throws BatonError `too-large` */
export async function archive(directory: string, entries: readonly Entry[]): Promise<Archive> {
  const targets = new Map(entries.map(({ path, target }) => [path, target]));
  const pack = new Pack({
    cwd: directory,
    gzip: { level: 6 },
    portable: true,
    mtime: new Date(0),
    noDirRecurse: true,
    statCache: new Map(entries.map(({ path, stat }) => [join(directory, path), portable(stat)])),
    onWriteEntry: (entry) => {
      const target = targets.get(entry.path);
      if (target !== undefined) entry.linkpath = target;
    },
  });
  for (const { path } of entries) pack.add(path);
  pack.end();
  const hash = createHash('sha256');
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of pack) {
    bytes += chunk.length;
    if (bytes > limits.artifactBytes) {
      throw new BatonError('too-large', `the artifact is over ${limits.artifactBytes / 1_048_576} MiB`, {
        fields: { path: 'path' },
        hint: 'add files that the function does not need at run time to .batonignore',
      });
    }
    hash.update(chunk);
    chunks.push(chunk);
  }
  return { artifact: Buffer.concat(chunks), digest: digest(hash.digest('hex')) };
}

/** Removes what may differ between copies of a directory: permissions that depend on the umask, and hard links. */
function portable(stat: Stats): Stats {
  const isPlain = stat.isFile() && (stat.mode & 0o111) === 0;
  const mode = (stat.mode & constants.S_IFMT) | (isPlain ? 0o644 : 0o755);
  return Object.assign(stat, { mode, nlink: 1 });
}
