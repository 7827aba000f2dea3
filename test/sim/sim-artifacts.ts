/** Artifacts of a simulated replica, and how replicas hand them to one another. */
import type { DiskSpace } from '../../src/core/worker/cache-policy.ts';
import type { Digest } from '../../src/lib/ids.ts';
import { BatonError } from '../../src/lib/errors.ts';
import type { ArtifactStore, StoredArtifact } from '../../src/ports/artifact-store.ts';
import type { ArtifactPeers } from '../../src/ports/artifact-peers.ts';
import type { Prng } from '../../src/lib/prng.ts';
import type { SimProcess } from './process.ts';
import type { SimDisk } from './sim-disk.ts';

function store(disk: SimDisk, artifact: StoredArtifact): void {
  const isFull = disk.drive.full || disk.artifactFault === 'no-room';
  if (isFull && !disk.artifacts.has(artifact.digest)) throw new BatonError('io', 'the disk is full');
  disk.artifacts.set(artifact.digest, artifact);
}

export class SimArtifactStore implements ArtifactStore {
  readonly #disk: SimDisk;

  constructor(disk: SimDisk) {
    this.#disk = disk;
  }

  async put(content: AsyncIterable<Uint8Array>, expected?: Digest): Promise<StoredArtifact> {
    let bytes = 0;
    for await (const chunk of content) bytes += chunk.length;
    if (expected === undefined) throw new BatonError('invalid-argument', 'the simulator names its artifacts');
    const stored = { digest: expected, bytes };
    store(this.#disk, stored);
    return stored;
  }

  has(digest: Digest): boolean {
    return this.#disk.artifacts.has(digest);
  }

  bytesOf(digest: Digest): number {
    return this.#disk.artifacts.get(digest)?.bytes ?? 0;
  }

  async *read(digest: Digest): AsyncGenerator<Uint8Array> {
    if (!this.has(digest)) throw new BatonError('not-found', 'no such artifact');
    yield new Uint8Array(1);
  }

  list(): readonly StoredArtifact[] {
    return [...this.#disk.artifacts.values()];
  }

  /** Always short, so that the simulator covers the early removal too. */
  space(): DiskSpace {
    return { freeBytes: 0, totalBytes: 2 ** 40 };
  }

  remove(digest: Digest): Promise<void> {
    this.#disk.artifacts.delete(digest);
    return Promise.resolve();
  }
}

/** The duration of a transfer, so that the membership can change during one. */
export function delayOf({ clock }: SimProcess, random: Prng): () => Promise<void> {
  return () =>
    new Promise((resolve) => void clock.after(random.below(8) === 0 ? 300 * random.float() : 1, resolve));
}

type Reserve = (http: string, parts: readonly Digest[]) => readonly Digest[];

/** HTTP between replicas, as far as artifacts need it. */
export class SimArtifactPeers implements ArtifactPeers {
  readonly #disks: ReadonlyMap<string, SimDisk>;
  readonly #reachable: (http: string) => boolean;
  readonly #reserve: Reserve;
  readonly #delay: (() => Promise<void>) | undefined;

  constructor(
    disks: ReadonlyMap<string, SimDisk>,
    reachable: (http: string) => boolean,
    reserve: Reserve,
    delay?: () => Promise<void>,
  ) {
    this.#delay = delay;
    this.#reserve = reserve;
    this.#disks = disks;
    this.#reachable = reachable;
  }

  async *fetch(fromHttp: string, digest: Digest): AsyncGenerator<Uint8Array> {
    if (!this.#diskAt(fromHttp).artifacts.has(digest))
      throw new BatonError('not-found', 'this replica does not have the artifact');
    yield await Promise.resolve(new Uint8Array(1));
  }

  async askToHold(replicaHttp: string, digest: Digest, sourceHttp = ''): Promise<void> {
    if (this.#delay !== undefined) await this.#delay();
    if (this.#disks.get(sourceHttp)?.artifactFault === 'closed-port')
      throw new BatonError('disconnected', 'no answer');
    store(this.#diskAt(replicaHttp), { digest, bytes: 1 });
  }

  async askToReserve(replicaHttp: string, parts: readonly Digest[]): Promise<readonly Digest[]> {
    await this.#delay?.();
    if (!this.#reachable(replicaHttp)) throw new BatonError('disconnected', 'no answer');
    return this.#reserve(replicaHttp, parts);
  }

  async list(replicaHttp: string): Promise<readonly StoredArtifact[]> {
    const artifacts = [...this.#diskAt(replicaHttp).artifacts.values()];
    await this.#delay?.();
    return artifacts;
  }

  #diskAt(http: string): SimDisk {
    const disk = this.#disks.get(http);
    if (disk === undefined || !this.#reachable(http)) throw new BatonError('disconnected', 'no answer');
    return disk;
  }

  askToReplicate(leaderHttp: string, digest: Digest): Promise<void> {
    return this.askToHold(leaderHttp, digest);
  }
}
