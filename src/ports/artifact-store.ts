/** Content-addressed files of one replica (durable) or of one worker (a cache). */
import type { DiskSpace } from '../core/worker/cache-policy.ts';
import type { Digest } from '../lib/ids.ts';

export interface StoredArtifact {
  readonly digest: Digest;
  readonly bytes: number;
}

export interface ArtifactStore {
  /**
   * Streams into a temporary file, verifies, fsyncs, renames, fsyncs the folder; resolves when it is durable.
   * @param expected when given, another digest is refused with `invalid-argument`
   * @throws BatonError `too-large`, `invalid-argument`, `io`
   */
  put(content: AsyncIterable<Uint8Array>, expected?: Digest): Promise<StoredArtifact>;
  /**
   * False also after a failed read, until a later one succeeds. `bytesOf` and `list` still have such a file.
   */
  has(digest: Digest): boolean;
  /** 0: it is not there. */
  bytesOf(digest: Digest): number;
  /** @throws BatonError `not-found` or `damaged` */
  read(digest: Digest): AsyncIterable<Uint8Array>;
  /** Reads as it is iterated. An artifact that is stored meanwhile may be missing. */
  list(): Iterable<StoredArtifact>;
  /** `has` is false as soon as this is called. */
  remove(digest: Digest): Promise<void>;
  /** Of its file system. Undefined: unknown. */
  space(): DiskSpace | undefined;
}
