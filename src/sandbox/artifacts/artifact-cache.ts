/**
 * A worker's artifacts: fetched from any replica, verified by digest, unpacked beside, renamed when complete. It is a cache: lost artifacts
 * are fetched again, and one that sandboxes may have damaged is unpacked again into a fresh directory.
 * A directory is synced in the background, and a restart keeps it only if that has finished.
 * A small artifact is stored as an archive first. Others are assembled from their parts (assembly.ts), and only their trees are kept.
 */
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, renameSync, statSync } from 'node:fs';
import { access, mkdtemp, rename } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { chargeShared, type CachedCode } from '../../core/worker/cache-policy.ts';
import { BatonError } from '../../lib/errors.ts';
import { isDigest, type Digest } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { syncPath } from '../../os/sync-tree.ts';
import type { ArtifactSource } from '../../ports/artifact-peers.ts';
import type { ArtifactStore } from '../../ports/artifact-store.ts';
import type { Logger } from '../../ports/system.ts';
import type {
  MakeRoom,
  SandboxEvent,
  UnpackedArtifacts,
  WantedArtifact,
} from '../../ports/unpacked-artifacts.ts';
import { assemble, notProvided } from './assembly.ts';
import { extract, isDiskFull, unpackError, type UnpackedLimits } from './extract.ts';
import { FetchProgress } from './fetch-progress.ts';
import { PartIndex } from './part-index.ts';
import { removeTree } from './remove-tree.ts';
import { isMarkedSynced, removeMark, syncAndMark } from './synced-mark.ts';

/** Prefix of directories that are being unpacked or removed; a restart deletes them. */
const UNPACKING = 'unpacking-';
/** An artifact whose starts fail is unpacked anew at most this often. */
const PROBATION_MS = 300_000;
/** Most directories of one artifact and revision that are in use at the same time. */
const MOST_COPIES = 3;
/** Disk space that an artifact and its unpacked files usually take, as a multiple of its size. */
const DISK_FACTOR = 5;
/** The cold start has the disk first. */
const SYNC_AFTER_MS = 500;

/** A directory with an unpacked artifact. */
interface Place {
  readonly digest: Digest;
  /** Sandboxes that run there or are being started. */
  sandboxes: number;
  /** A start that fails before this time is the function's own fault. A successful start resets it. */
  suspectFromMs: number;
  /** The only one whose sandboxes may write there. Empty: one of an earlier process. */
  revision?: string | undefined;
  /** No further sandbox starts there. */
  isGivenUp?: boolean;
}

export interface ArtifactCacheOptions {
  readonly limits?: UnpackedLimits | undefined;
  /** Sandboxes have jails, and write to an overlay instead of their artifact's directory. */
  readonly isReadOnly?: boolean;
  /** The user and group of the jails. Otherwise the first start would have to change the owner of every file. */
  readonly owner?: number | undefined;
  readonly logger?: Logger;
}

export class ArtifactCache implements UnpackedArtifacts {
  readonly #directory: string;
  readonly #store: ArtifactStore;
  readonly #source: ArtifactSource;
  readonly #limits: UnpackedLimits;
  readonly #isReadOnly: boolean;
  readonly #owner: number | undefined;
  readonly #logger: Logger | undefined;
  readonly #index: PartIndex;
  readonly #inFlight = new Map<
    Digest,
    { readonly work: Promise<string>; readonly progress: FetchProgress }
  >();
  /** Artifacts that are being removed: a new request for one waits for that. */
  readonly #leaving = new Map<Digest, Promise<void>>();
  /** By directory. */
  readonly #places = new Map<string, Place>();
  /** Fresh directories of artifacts whose first directory may be damaged, or belongs to another revision. */
  readonly #renewed = new Map<Digest, string>();
  #renewedMs = 0;
  /** Of each artifact on the disk. The index has the size of an assembled tree; that of another is an estimate after a restart. */
  readonly #usage = new Map<Digest, { readonly bytes: number; usedMs: number }>();
  /** One sync at a time, so that a slow disk does not occupy the thread pool. */
  #syncing: Promise<void> = Promise.resolve();

  constructor(
    directory: string,
    store: ArtifactStore,
    source: ArtifactSource,
    options: ArtifactCacheOptions = {},
  ) {
    this.#directory = directory;
    this.#store = store;
    this.#source = source;
    this.#limits = options.limits ?? { bytes: limits.unpackedBytes, files: limits.unpackedFiles };
    this.#isReadOnly = options.isReadOnly ?? false;
    this.#owner = options.owner;
    this.#logger = options.logger;
    this.#index = new PartIndex(`${directory}-parts`, this.#isReadOnly);
    mkdirSync(directory, { recursive: true });
    this.#settle();
    for (const { digest, bytes } of store.list()) this.#usage.set(digest, { bytes, usedMs: 0 });
    for (const name of readdirSync(directory)) {
      const path = join(directory, name);
      // A directory that cannot be removed only takes space; the next start tries again.
      if (name.startsWith(UNPACKING)) removeTree(path).catch(() => undefined);
      else if (isDigest(name)) this.#adopt(name, path);
    }
    this.#index.prune();
  }

  /** After a power failure, a directory that was not synced may have empty files. It is unpacked again, from its archive or a replica. */
  #adopt(digest: Digest, directory: string): void {
    const stat = statSync(directory);
    this.#usage.set(digest, { bytes: DISK_FACTOR * this.#store.bytesOf(digest), usedMs: stat.mtimeMs });
    if (isMarkedSynced(stat) && this.#index.adopt(digest, directory)) {
      if (!this.#isReadOnly) this.#placeOf(digest).revision = '';
      return;
    }
    if (!this.#store.has(digest)) this.#usage.delete(digest);
    // The index is about to forget why this tree is unusable.
    removeMark(directory, stat);
    this.#renew(digest);
    this.#discard(directory).catch(() => undefined);
  }

  #renew(digest: Digest): void {
    // Names sort by age, also across restarts.
    this.#renewedMs = Math.max(Date.now(), this.#renewedMs + 1);
    this.#renewed.set(digest, join(this.#directory, `${digest}.${this.#renewedMs}`));
  }

  #syncLater(digest: Digest, directory: string): void {
    // After a failure the directory has no mark, so the next start replaces it.
    const sync = (): Promise<void> =>
      this.#index
        .sync(digest)
        .then(() => syncAndMark(directory))
        .catch(() => undefined);
    setTimeout(() => void (this.#syncing = this.#syncing.then(sync)), SYNC_AFTER_MS).unref();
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
    return this.cached()
      .toSorted((a, b) => a.usedMs - b.usedMs)
      .map(({ digest }) => digest);
  }

  cached(): readonly CachedCode[] {
    return chargeShared(
      [...this.#usage].map(([digest, { bytes, usedMs }]) => {
        const tree = this.#index.get(digest);
        const shared = Object.values(tree?.parts ?? {});
        return { digest, bytes: tree?.ownBytes ?? bytes, usedMs, isInUse: this.#isInUse(digest), shared };
      }),
    );
  }

  #isInUse(digest: Digest): boolean {
    return this.#inFlight.has(digest) || (this.#places.get(this.#directoryOf(digest))?.sandboxes ?? 0) > 0;
  }

  async ensure(
    digest: Digest,
    sources: readonly string[],
    wanted?: WantedArtifact,
    makeRoom?: MakeRoom,
  ): Promise<string> {
    const revision = this.#isReadOnly ? undefined : wanted?.revision;
    for (;;) {
      const joined = revision === undefined ? undefined : this.#join(digest, revision);
      if (joined !== undefined) return joined;
      const directory = await this.#share(digest, sources, wanted, makeRoom);
      // Otherwise the directory was given up meanwhile.
      if (directory !== this.#directoryOf(digest)) continue;
      const place = this.#placeOf(digest);
      if (revision !== undefined && (place.revision ?? revision) !== revision) {
        this.#renew(digest);
        this.#discardIfUnused(digest, directory);
        continue;
      }
      place.revision ??= revision;
      place.sandboxes++;
      return directory;
    }
  }

  /** Adds a sandbox to the directory in which its revision runs, if another revision has the newest one. */
  #join(digest: Digest, revision: string): string | undefined {
    for (const [directory, place] of this.#copiesOf(digest, revision)) {
      if (place.sandboxes === 0 || place.isGivenUp || directory === this.#directoryOf(digest)) continue;
      place.sandboxes++;
      return directory;
    }
    return undefined;
  }

  #copiesOf(digest: Digest, revision: string | undefined): readonly (readonly [string, Place])[] {
    return [...this.#places].filter(([, place]) => place.digest === digest && place.revision === revision);
  }

  onSandbox(directory: string, became: SandboxEvent): void {
    const place = this.#places.get(directory);
    if (place === undefined) return;
    const { digest } = place;
    const usage = this.#usage.get(digest);
    if (usage !== undefined) usage.usedMs = Date.now();
    if (became === 'gone') place.sandboxes--;
    else if (became === 'template') place.sandboxes++;
    else if (became === 'started') place.suspectFromMs = 0;
    else if (this.#isSuspect(place)) {
      place.isGivenUp = true;
      if (directory === this.#directoryOf(digest)) this.#renew(digest);
    }
    this.#discardIfUnused(digest, directory);
  }

  /** A suspect tree stays until its successor has taken the unchanged parts from it. */
  #discardIfUnused(digest: Digest, directory: string | undefined): void {
    if (directory === undefined || (this.#places.get(directory)?.sandboxes ?? 0) > 0) return;
    if (directory === this.#directoryOf(digest) || directory === this.#index.get(digest)?.root) return;
    this.#places.delete(directory);
    // As above: the next start tries again.
    this.#discard(directory).catch(() => undefined);
  }

  #isSuspect({ digest, revision, suspectFromMs }: Place): boolean {
    return performance.now() >= suspectFromMs && this.#copiesOf(digest, revision).length < MOST_COPIES;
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

  #share(
    digest: Digest,
    sources: readonly string[],
    wanted?: WantedArtifact,
    makeRoom?: MakeRoom,
  ): Promise<string> {
    const running = this.#inFlight.get(digest);
    const progress = running?.progress ?? new FetchProgress();
    if (wanted !== undefined) progress.add(wanted);
    if (running !== undefined) return running.work;
    const work = this.#ensure(digest, wanted?.parts, sources, progress, makeRoom).finally(() =>
      this.#inFlight.delete(digest),
    );
    this.#inFlight.set(digest, { work, progress });
    return work;
  }

  async forget(digest: Digest): Promise<void> {
    if (this.#isInUse(digest)) return;
    const leaving = this.#leaving.get(digest);
    if (leaving !== undefined) return leaving;
    const work = this.#remove(digest).finally(() => this.#leaving.delete(digest));
    this.#leaving.set(digest, work);
    await work;
  }

  async #remove(digest: Digest): Promise<void> {
    this.#usage.delete(digest);
    await this.#store.remove(digest);
    const directory = this.#directoryOf(digest);
    this.#places.delete(directory);
    await this.#discard(directory);
    const suspect = this.#index.get(digest)?.root;
    await this.#index.remove(digest);
    this.#discardIfUnused(digest, suspect);
  }

  async #discard(directory: string): Promise<void> {
    // Renamed first, so that a partly removed directory is never taken for a complete one.
    const beside = join(this.#directory, `${UNPACKING}${basename(directory)}-${randomUUID()}`);
    await rename(directory, beside).catch(() => undefined);
    // The sync may fail on a full disk, which needs the removal most.
    await syncPath(this.#directory).catch(() => undefined);
    await removeTree(beside);
  }

  async #ensure(
    digest: Digest,
    parts: readonly Digest[] | undefined,
    sources: readonly string[],
    progress: FetchProgress,
    makeRoom?: MakeRoom,
  ): Promise<string> {
    await this.#leaving.get(digest)?.catch(() => undefined);
    const directory = this.#directoryOf(digest);
    if (await isThere(directory)) return directory;
    if (parts !== undefined || (progress.bytes >= limits.slowFetchBytes && !this.#store.has(digest))) {
      await makeRoom?.(DISK_FACTOR * Math.max(0, progress.bytes - this.claim(parts ?? [])));
      await this.#assemble(digest, directory, parts ?? [digest], sources, progress);
    } else {
      await makeRoom?.(DISK_FACTOR * progress.bytes);
      if (!this.#store.has(digest)) await this.#fetch(digest, sources, progress);
      await this.#unpack(digest, directory, progress);
    }
    this.#syncLater(digest, directory);
    this.#placeOf(digest).suspectFromMs = performance.now() + PROBATION_MS;
    return directory;
  }

  /** Marks trees with these parts as used, so that they are evicted last. @returns the packed size of the parts that need no disk space */
  claim(parts: readonly Digest[]): number {
    let bytes = 0;
    for (const part of parts) {
      const [holder] = this.#index.holdersOf(part);
      const usage = holder && this.#usage.get(holder);
      if (holder === undefined || usage === undefined) continue;
      usage.usedMs = Date.now();
      bytes += this.#index.get(holder)?.parts[part]?.packedBytes ?? 0;
    }
    return this.#isReadOnly ? bytes : 0;
  }

  async #assemble(
    digest: Digest,
    directory: string,
    parts: readonly Digest[],
    replicas: readonly string[],
    progress: FetchProgress,
  ): Promise<void> {
    const beganMs = performance.now();
    const suspect = this.#index.get(digest)?.root;
    const tree = await assemble(parts, {
      prefix: join(this.#directory, UNPACKING),
      isReadOnly: this.#isReadOnly,
      owner: this.#owner,
      limits: this.#limits,
      source: this.#source,
      replicas,
      progress,
      logger: this.#logger,
      copiesOf: (part) => this.#index.copiesOf(part),
    });
    try {
      await this.#index.add(digest, directory, tree);
      await rename(tree.root, directory);
    } catch (cause) {
      await removeTree(tree.root);
      if (!this.#usage.has(digest)) await this.#index.remove(digest);
      throw unpackError('the artifact', cause);
    } finally {
      this.#discardIfUnused(digest, suspect);
    }
    this.#usage.set(digest, { bytes: 0, usedMs: Date.now() });
    const { fetchedBytes } = tree;
    const isBackground = progress.isBackground();
    const ms = Math.round(performance.now() - beganMs);
    this.#logger?.info({ digest, parts: parts.length, fetchedBytes, isBackground, ms }, 'artifact unpacked');
  }

  async #fetch(digest: Digest, sources: readonly string[], progress: FetchProgress): Promise<void> {
    let last: unknown;
    for (const source of sources) {
      try {
        const content = this.#source.fetch(source, digest, source === sources.at(-1));
        await this.#store.put(progress.of('fetching', content), digest);
        return;
      } catch (error) {
        // Another replica would not help.
        if (error instanceof BatonError && isDiskFull(error.cause)) throw error;
        last = error;
      }
    }
    throw notProvided(`artifact ${digest.slice(0, 12)}`, last);
  }

  async #unpack(digest: Digest, directory: string, progress: FetchProgress): Promise<void> {
    const beside = await mkdtemp(join(this.#directory, UNPACKING));
    try {
      const bytes = await extract(progress.of('unpacking', this.#store.read(digest)), beside, this.#limits);
      await rename(beside, directory);
      this.#usage.set(digest, { bytes: bytes + this.#store.bytesOf(digest), usedMs: Date.now() });
    } catch (cause) {
      await this.#discard(beside);
      if (await isThere(directory)) return;
      // Nothing else would remove the archive of an artifact that was never unpacked.
      if (!this.#usage.has(digest)) await this.#store.remove(digest);
      throw unpackError('the artifact', cause);
    }
  }
}

function isThere(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}
