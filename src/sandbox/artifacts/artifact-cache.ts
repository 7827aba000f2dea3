/**
 * A worker's artifacts: fetched from any replica, verified by digest, unpacked beside, renamed when complete. It is a cache: lost artifacts
 * are fetched again, and one that sandboxes may have damaged is unpacked again into a fresh directory.
 */
import { existsSync, mkdirSync, readdirSync, renameSync, statSync } from 'node:fs';
import { access, chmod, mkdir, mkdtemp, readdir, rename, rm, symlink } from 'node:fs/promises';
import { basename, dirname, join, resolve, sep } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { Unpack } from 'tar';
import { BatonError } from '../../lib/errors.ts';
import { isDigest, type Digest } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { ArtifactSource } from '../../ports/artifact-peers.ts';
import type { ArtifactStore } from '../../ports/artifact-store.ts';
import type { UnpackedArtifacts } from '../../ports/unpacked-artifacts.ts';

/** Prefix of directories that are being unpacked or removed; a restart deletes them. */
const UNPACKING = 'unpacking-';
/** An artifact whose starts fail is unpacked anew at most this often. */
const PROBATION_MS = 300_000;
/** Most directories of one artifact that are in use at the same time. */
const MOST_COPIES = 3;

export interface UnpackedLimits {
  readonly bytes: number;
  /** Files, directories and links. */
  readonly files: number;
}

/** A directory with an unpacked artifact. */
interface Place {
  readonly digest: Digest;
  /** Sandboxes that run there or are being started. */
  sandboxes: number;
  /** A start that fails before this time is the function's own fault. A successful start resets it. */
  suspectFromMs: number;
}

export class ArtifactCache implements UnpackedArtifacts {
  readonly #directory: string;
  readonly #store: ArtifactStore;
  readonly #source: ArtifactSource;
  readonly #limits: UnpackedLimits;
  readonly #inFlight = new Map<Digest, Promise<string>>();
  /** Artifacts that are being removed: a new request for one waits for that. */
  readonly #leaving = new Map<Digest, Promise<void>>();
  /** By directory. */
  readonly #places = new Map<string, Place>();
  /** Fresh directories of artifacts whose first directory may be damaged. */
  readonly #renewed = new Map<Digest, string>();

  constructor(
    directory: string,
    store: ArtifactStore,
    source: ArtifactSource,
    unpackedLimits: UnpackedLimits = { bytes: limits.unpackedBytes, files: limits.unpackedFiles },
  ) {
    this.#directory = directory;
    this.#store = store;
    this.#source = source;
    this.#limits = unpackedLimits;
    mkdirSync(directory, { recursive: true });
    this.#settle();
    for (const name of readdirSync(directory))
      // A directory that cannot be removed only takes space; the next start tries again.
      if (name.startsWith(UNPACKING)) removeTree(join(directory, name)).catch(() => undefined);
  }

  /** At the start, before any sandbox runs: the latest directory of each artifact replaces the earlier ones. */
  #settle(): void {
    for (const name of readdirSync(this.#directory).sort()) {
      const [digest = '', renewal] = name.split('.');
      if (!isDigest(digest) || renewal === undefined) continue;
      const directory = join(this.#directory, digest);
      if (existsSync(directory)) renameSync(directory, join(this.#directory, `${UNPACKING}${name}`));
      renameSync(join(this.#directory, name), directory);
    }
  }

  held(): readonly Digest[] {
    return readdirSync(this.#directory)
      .filter(isDigest)
      .map((digest) => ({ digest, unpackedMs: statSync(join(this.#directory, digest)).mtimeMs }))
      .sort((a, b) => a.unpackedMs - b.unpackedMs)
      .map(({ digest }) => digest);
  }

  async ensure(digest: Digest, sources: readonly string[]): Promise<string> {
    for (;;) {
      const directory = await this.#share(digest, sources);
      // Otherwise the directory was given up meanwhile.
      if (directory !== this.#directoryOf(digest)) continue;
      this.#placeOf(digest).sandboxes++;
      return directory;
    }
  }

  onSandbox(directory: string, became: 'started' | 'failed' | 'gone'): void {
    const place = this.#places.get(directory);
    if (place === undefined) return;
    const { digest } = place;
    if (became === 'gone') place.sandboxes--;
    else if (became === 'started') place.suspectFromMs = 0;
    else if (directory === this.#directoryOf(digest) && this.#isSuspect(place))
      // Names sort by age, also across restarts.
      this.#renewed.set(digest, join(this.#directory, `${digest}.${Date.now()}`));
    if (place.sandboxes > 0 || directory === this.#directoryOf(digest)) return;
    this.#places.delete(directory);
    // As above: the next start tries again.
    this.#discard(directory).catch(() => undefined);
  }

  #isSuspect({ digest, suspectFromMs }: Place): boolean {
    const copies = [...this.#places.values()].filter((place) => place.digest === digest).length;
    return performance.now() >= suspectFromMs && copies < MOST_COPIES;
  }

  #directoryOf(digest: Digest): string {
    return this.#renewed.get(digest) ?? join(this.#directory, digest);
  }

  #placeOf(digest: Digest): Place {
    const directory = this.#directoryOf(digest);
    const place = this.#places.get(directory) ?? { digest, sandboxes: 0, suspectFromMs: 0 };
    this.#places.set(directory, place);
    return place;
  }

  #share(digest: Digest, sources: readonly string[]): Promise<string> {
    const running = this.#inFlight.get(digest);
    if (running !== undefined) return running;
    const work = this.#ensure(digest, sources).finally(() => this.#inFlight.delete(digest));
    this.#inFlight.set(digest, work);
    return work;
  }

  async forget(digest: Digest): Promise<void> {
    // It was requested again.
    if (this.#inFlight.has(digest)) return;
    const leaving = this.#leaving.get(digest);
    if (leaving !== undefined) return leaving;
    const work = this.#remove(digest).finally(() => this.#leaving.delete(digest));
    this.#leaving.set(digest, work);
    await work;
  }

  async #remove(digest: Digest): Promise<void> {
    await this.#store.remove(digest);
    const directory = this.#directoryOf(digest);
    if (this.#places.get(directory)?.sandboxes === 0) this.#places.delete(directory);
    await this.#discard(directory);
  }

  async #discard(directory: string): Promise<void> {
    // Renamed first, so that a partly removed directory is never taken for a complete one.
    const beside = await mkdtemp(join(this.#directory, UNPACKING));
    await rename(directory, join(beside, basename(directory))).catch(() => undefined);
    await removeTree(beside);
  }

  async #ensure(digest: Digest, sources: readonly string[]): Promise<string> {
    await this.#leaving.get(digest)?.catch(() => undefined);
    const directory = this.#directoryOf(digest);
    if (await isThere(directory)) return directory;
    if (!this.#store.has(digest)) await this.#fetch(digest, sources);
    await this.#unpack(digest, directory);
    this.#placeOf(digest).suspectFromMs = performance.now() + PROBATION_MS;
    return directory;
  }

  async #fetch(digest: Digest, sources: readonly string[]): Promise<void> {
    let last: unknown;
    for (const source of sources) {
      try {
        await this.#store.put(this.#source.fetch(source, digest), digest);
        return;
      } catch (error) {
        last = error;
      }
    }
    throw new BatonError('not-found', `no replica could provide artifact ${digest.slice(0, 12)}`, {
      hint: 'a majority of replicas should have it; check them with baton status',
      cause: last,
    });
  }

  async #unpack(digest: Digest, directory: string): Promise<void> {
    const beside = await mkdtemp(join(this.#directory, UNPACKING));
    try {
      await this.#extract(digest, beside);
      await rename(beside, directory);
    } catch (cause) {
      // tar may still be creating files by path, which would make a plain removal fail.
      await this.#discard(beside);
      if (await isThere(directory)) return;
      if (cause instanceof BatonError && cause.code === 'too-large') throw cause;
      throw new BatonError('damaged', 'the artifact cannot be unpacked', {
        hint: 'it must be a gzip tar; baton deploy creates one',
        cause,
      });
    }
  }

  async #extract(digest: Digest, directory: string): Promise<void> {
    const links = new Map<string, string>();
    let bytes = 0;
    let files = 0;
    const unpack = new Unpack({
      cwd: directory,
      strict: true,
      preserveOwner: false,
      filter: (path, entry) => {
        bytes += entry.size ?? 0;
        files++;
        if (bytes > this.#limits.bytes || files > this.#limits.files) {
          // A thrown error could not be caught: tar also calls this from its own callbacks.
          unpack.abort(
            new BatonError('too-large', `the unpacked artifact exceeds the size or file limit at ${path}`),
          );
          return false;
        }
        if (!('type' in entry) || entry.type !== 'SymbolicLink') return true;
        links.set(resolve(directory, path), entry.linkpath ?? '');
        return false;
      },
    });
    // Files that were being written when it failed may report further errors.
    unpack.on('error', () => undefined);
    await pipeline(Readable.from(this.#store.read(digest)), unpack);
    await makeLinks(directory, links);
  }
}

/**
 * A link may point anywhere (a Python venv's do), so all links are made last, after every file and directory.
 */
async function makeLinks(directory: string, links: ReadonlyMap<string, string>): Promise<void> {
  for (const path of links.keys()) {
    if (!path.startsWith(resolve(directory) + sep))
      throw new BatonError('damaged', `a link is outside the artifact: ${path}`);
    await mkdir(dirname(path), { recursive: true });
  }
  for (const [path, target] of links) await symlink(target, path);
}

/** Also removes read-only directories, which Go's module cache has. */
async function removeTree(directory: string): Promise<void> {
  const options = { recursive: true, force: true, maxRetries: 3 } as const;
  try {
    await rm(directory, options);
  } catch {
    await makeWritable(directory);
    await rm(directory, options);
  }
}

async function makeWritable(directory: string): Promise<void> {
  await chmod(directory, 0o700);
  for (const entry of await readdir(directory, { withFileTypes: true }))
    if (entry.isDirectory()) await makeWritable(join(directory, entry.name));
}

function isThere(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}
