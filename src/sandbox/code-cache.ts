/** A worker's unpacked artifacts and images, which share one disk budget. */
import { fitsBudget, nextEviction, type CachedCode, type DiskSpace } from '../core/worker/cache-policy.ts';
import { explain } from '../lib/errors.ts';
import type { Digest } from '../lib/ids.ts';
import type { Clock, Logger } from '../ports/system.ts';
import type {
  SandboxEvent,
  UnpackedArtifacts,
  WantedArtifact,
  WantedImage,
} from '../ports/unpacked-artifacts.ts';
import type { ArtifactCache } from './artifacts/artifact-cache.ts';
import { DamageChecks } from './damage-checks.ts';
import type { ImageStore } from './images/image-store.ts';

/** Other programs fill the disk too, so it is watched between fetches. */
const TRIM_EVERY_MS = 2_000;
/** The usual size of unpacked code, as a multiple of its download. */
const UNPACKED_FACTOR = 3;

export interface CodeCacheParts {
  readonly artifacts: ArtifactCache;
  readonly images: ImageStore;
  readonly space: () => DiskSpace;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class CodeCache implements UnpackedArtifacts {
  readonly #parts: CodeCacheParts;
  readonly #checks: DamageChecks;
  #onRemoved: (digest: Digest) => void = () => undefined;
  /** One trim at a time: the space of a removal is free only when that has ended. */
  #trimming: Promise<void> = Promise.resolve();

  constructor(parts: CodeCacheParts) {
    this.#parts = parts;
    this.#checks = new DamageChecks(parts.clock);
  }

  digests(): readonly Digest[] {
    return [...this.#parts.artifacts.digests(), ...this.#parts.images.digests()];
  }

  bytes(): number {
    return this.#cached().reduce((sum, { bytes }) => sum + bytes, 0);
  }

  #cached(): readonly CachedCode[] {
    return [...this.#parts.artifacts.cached(), ...this.#parts.images.cached()];
  }

  async ensure(
    digest: Digest,
    sources: readonly string[],
    wanted?: WantedArtifact | WantedImage,
  ): Promise<string> {
    await this.#checks.waitFor(digest);
    const makeRoom = (bytes: number): Promise<void> => this.#trim(bytes);
    return wanted !== undefined && 'name' in wanted
      ? this.#parts.images.ensure(digest, sources, wanted, makeRoom)
      : this.#parts.artifacts.ensure(digest, sources, wanted, makeRoom);
  }

  async prefetch(
    digest: Digest,
    sources: readonly string[],
    wanted: WantedArtifact | WantedImage,
  ): Promise<boolean> {
    const { artifacts, images, space } = this.#parts;
    if (this.digests().includes(digest)) return true;
    const newBytes = Math.max(0, (wanted.bytes ?? 0) - artifacts.markUsed(wanted.parts ?? []));
    if (!fitsBudget(this.#cached(), space(), UNPACKED_FACTOR * newBytes)) return false;
    const directory = await ('name' in wanted
      ? images.ensure(digest, sources, { isBackground: true, ...wanted })
      : artifacts.ensure(digest, sources, { isBackground: true, ...wanted }));
    this.onSandbox(directory, 'gone');
    // Only now is its size known.
    if (!fitsBudget(this.#cached(), space(), 0)) await this.forget(digest);
    return this.digests().includes(digest);
  }

  /** Each store knows its own directories and digests. */
  onSandbox(directory: string, became: SandboxEvent): void {
    this.#parts.artifacts.onSandbox(directory, became);
    this.#parts.images.onSandbox(directory, became);
  }

  checkForDamage(digest: Digest, directory: string): void {
    this.#checks.begin(digest, () => this.#isDamaged(digest, directory));
  }

  async #isDamaged(digest: Digest, directory: string): Promise<boolean> {
    const { artifacts, images, logger } = this.#parts;
    try {
      const damage = (await artifacts.findDamage(directory)) ?? (await images.findDamage(digest));
      if (damage !== undefined) logger.warn({ directory, damage }, 'cached code is damaged; replacing it');
      return damage !== undefined;
    } catch (error) {
      logger.warn({ directory, error: explain(error) }, 'cannot check cached code');
      return false;
    }
  }

  async forget(digest: Digest): Promise<void> {
    this.#checks.forget(digest);
    await Promise.all([this.#parts.artifacts.forget(digest), this.#parts.images.forget(digest)]);
  }

  close(): Promise<void> {
    return this.#parts.artifacts.close();
  }

  watchDisk(onRemoved: (digest: Digest) => void): void {
    this.#onRemoved = onRemoved;
    const later = (): void =>
      void this.#parts.clock.after(TRIM_EVERY_MS, () => void this.#trim(0).then(later));
    later();
  }

  /** Never rejects: a fetch may still fit. */
  #trim(wantedBytes: number): Promise<void> {
    return (this.#trimming = this.#trimming
      .then(() => this.#evict(wantedBytes))
      .catch((error: unknown) =>
        this.#parts.logger.debug({ error: explain(error) }, 'cannot remove cached code'),
      ));
  }

  async #evict(wantedBytes: number): Promise<void> {
    const { artifacts, space, logger } = this.#parts;
    const tried = new Set<Digest>();
    for (;;) {
      const cached = this.#cached().filter(({ digest }) => !tried.has(digest));
      const digest = nextEviction(cached, space(), wantedBytes);
      if (digest === undefined) return;
      if (!(await artifacts.forgetCopy(digest))) {
        tried.add(digest);
        this.#onRemoved(digest);
        await this.forget(digest);
      }
      logger.info({ digest }, 'cached code removed to free disk space');
    }
  }
}
