/**
 * Fetches code (an artifact or a container image) into a worker's cache before a sandbox needs it, one at a
 * time. worker.ts passes it the leader's prefetch commands. The worker's next report shows a success to the
 * leader, and a failure is only logged.
 *
 * The leader sends such commands for the images and large artifacts of revisions that serve requests, so that
 * a second worker has them too. It prefers a worker on another host. A prefetch evicts nothing from the
 * cache.
 */
import type { Prefetch } from '../core/model/messages/command.ts';
import type { Code } from '../core/model/function.ts';
import { explain } from '../lib/errors.ts';
import type { Digest } from '../lib/ids.ts';
import { limits } from '../lib/limits.ts';
import type { WantedArtifact, WantedCode, WantedImage } from '../ports/unpacked-artifacts.ts';
import type { WorkerPorts } from './config.ts';

/**
 * Describes an artifact or image to the cache that fetches it. sandbox-runner.ts uses this for starts too.
 */
export function wantedOf(
  { parts, bytes, isImage, image }: Code,
  onProgress: WantedCode['onProgress'],
): WantedArtifact | WantedImage {
  return isImage ? { name: image, parts, bytes, onProgress } : { parts, bytes, onProgress };
}

export class Prefetcher {
  readonly #ports: WorkerPorts;
  readonly #onFetched: (artifact: Digest) => void;
  /** The commands in order of arrival. The first one is being fetched. */
  readonly #queue = new Map<Digest, Prefetch>();

  constructor(ports: WorkerPorts, onFetched: (artifact: Digest) => void) {
    this.#ports = ports;
    this.#onFetched = onFetched;
  }

  /**
   * Queues a command. It is ignored if the queue is full, or if this worker's sandboxes need no artifacts.
   */
  add(command: Prefetch): void {
    const { size } = this.#queue;
    if (!this.#ports.driver.needsArtifacts || size >= limits.artifactsPerWorker) return;
    this.#queue.set(command.code.artifact, command);
    if (size === 0) void this.#work();
  }

  /** Drops the waiting commands. A fetch that has begun continues. */
  clear(): void {
    this.#queue.clear();
  }

  async #work(): Promise<void> {
    const { artifacts, logger } = this.#ports;
    for (const [digest, { code, artifactSources }] of this.#queue) {
      try {
        const wanted = wantedOf(code, () => undefined);
        if (await artifacts.prefetch?.(digest, artifactSources, wanted)) this.#onFetched(digest);
        else logger.info({ digest }, 'code not prefetched: the cache has no room');
      } catch (error) {
        logger.warn({ digest, error: explain(error) }, 'cannot prefetch code');
      }
      this.#queue.delete(digest);
    }
  }
}
