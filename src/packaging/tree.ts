/**
 * Lists the files of a directory for an artifact. A link to another place in the directory stays a link. A link that leads out of the directory
 * is replaced by its target, which does not exist on a worker.
 */
import { lstatSync, readdirSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, relative, sep } from 'node:path';
import { BatonError } from '../lib/errors.ts';
import { limits } from '../lib/limits.ts';
import type { Entry } from './archive.ts';
import { contains, ignoredBy, isLeftOut, isWithinLeftOut, type Ignored } from './left-out.ts';
import { invalidPath } from './source.ts';

export interface Tree {
  /** Sorted by name, each directory before its content. */
  readonly entries: readonly Entry[];
  /** Absolute paths of link targets outside the directory. */
  readonly followedFiles: readonly string[];
  readonly followedDirectories: readonly string[];
  /** About large directories, one line each. */
  readonly notices: readonly string[];
}

const MIB = 1_048_576;
/** From here on a directory is worth a word. */
const LARGE_BYTES = 20 * MIB;

/** A directory that is copied into the artifact: the function's own, or the target of a link. */
interface Part {
  /** Absolute and without links. */
  readonly directory: string;
  /** Path in the artifact. */
  readonly path: string;
}

/**
 * @param shown the directory as the user named it, for messages
 * @param directory the same directory as an absolute path without links
 * @throws BatonError `invalid-argument` for a link that cannot be followed, `too-large`
 */
export function listTree(shown: string, directory: string): Tree {
  const walk = new Walk(shown, ignoredBy(directory));
  walk.list([{ directory, path: '' }], directory, '');
  return walk;
}

class Walk implements Tree {
  readonly entries: Entry[] = [];
  readonly followedFiles: string[] = [];
  readonly followedDirectories: string[] = [];
  readonly #shown: string;
  readonly #isIgnored: Ignored;
  /** Of the directories at the top, without compression. */
  readonly #sizes = new Map<string, number>();
  #bytes = 0;

  constructor(shown: string, isIgnored: Ignored) {
    this.#shown = shown;
    this.#isIgnored = isIgnored;
  }

  get notices(): readonly string[] {
    return [...this.#sizes].flatMap(([name, bytes]) =>
      bytes < LARGE_BYTES
        ? []
        : `${name} adds ${Math.round(bytes / MIB)} MiB to the artifact; to exclude it, add the line "/${name}/" to .batonignore`,
    );
  }

  /** @param parts the function's directory, then the target of each link that was followed to get here */
  list(parts: readonly Part[], directory: string, path: string): void {
    for (const name of readdirSync(directory).sort()) {
      const source = join(directory, name);
      if (isLeftOut(source)) continue;
      const stat = lstatSync(source);
      if (this.#isIgnored(join(path, name), stat.isDirectory())) continue;
      if (stat.isSymbolicLink()) this.#link(parts, source, { path: join(path, name), stat });
      // Sockets, pipes and devices have no content.
      else if (stat.isFile() || stat.isDirectory())
        this.#add(parts, source, { path: join(path, name), stat });
    }
  }

  #add(parts: readonly Part[], source: string, entry: Entry): void {
    this.#push(parts, entry);
    if (entry.stat.isDirectory()) this.list(parts, source, entry.path);
  }

  #push(parts: readonly Part[], entry: Entry): void {
    this.entries.push(entry);
    if (entry.stat.isFile()) {
      this.#bytes += entry.stat.size;
      const [top = '', ...below] = entry.path.split(sep);
      if (below.length > 0) this.#sizes.set(top, (this.#sizes.get(top) ?? 0) + entry.stat.size);
    }
    if (this.entries.length <= limits.unpackedFiles && this.#bytes <= limits.unpackedBytes) return;
    const part = parts.at(-1)?.path ?? '';
    const linked = part === '' ? '' : `, including the target of the link ${part}`;
    const most = `${limits.unpackedFiles} files or ${limits.unpackedBytes / 1_048_576} MiB`;
    throw new BatonError('too-large', `${this.#shown}: over ${most}${linked}`, {
      fields: { path: 'path' },
      hint: 'add files that the function does not need at run time to .batonignore',
    });
  }

  #link(parts: readonly Part[], source: string, { path, stat }: Entry): void {
    const text = readlinkSync(source);
    // Devices exist on every machine, so the link stays.
    if (dirname(text) === '/dev') return this.#push(parts, { path, stat, target: text });
    const refused = (why: string): BatonError =>
      invalidPath(
        `${join(this.#shown, path)}: a link to ${text}, ${why}`,
        'remove the link, or point it at the files that the function needs',
      );
    let end: string;
    try {
      end = realpathSync(source);
    } catch (cause) {
      throw refused(explained(cause));
    }
    // The direct target comes first: it may be another link, which is in the artifact too.
    for (const place of [nextStep(source, text), end]) {
      if (isWithinLeftOut(place, parts[0]?.directory ?? '')) return;
      const part = parts.findLast(({ directory }) => contains(directory, place));
      if (part === undefined) continue;
      const inArtifact = join(part.path, relative(part.directory, place));
      return this.#push(parts, { path, stat, target: relative(dirname(path), inArtifact) || '.' });
    }
    if (parts.some(({ directory }) => contains(end, directory)))
      throw refused('which contains the function itself');
    const followed = statSync(end);
    if (followed.isDirectory()) {
      this.followedDirectories.push(end);
      this.#add([...parts, { directory: end, path }], end, { path, stat: followed });
    } else if (followed.isFile()) {
      this.followedFiles.push(end);
      this.#add(parts, end, { path, stat: followed });
    } else throw refused('which is neither a file nor a directory');
  }
}

function explained(error: unknown): string {
  const { code } = error as NodeJS.ErrnoException;
  if (code === 'ELOOP') return 'which is a link loop';
  return code === 'EACCES' ? 'which you have no permission to read' : 'which does not exist';
}

/** The direct target of a link, which may be a link itself. Links in its directory are resolved. */
function nextStep(link: string, text: string): string {
  const directory = dirname(text);
  // Not join(): it would remove "a/..", which is wrong if "a" is a link.
  const from = directory.startsWith('/') ? directory : `${dirname(link)}/${directory}`;
  return join(realpathSync.native(from), basename(text));
}
