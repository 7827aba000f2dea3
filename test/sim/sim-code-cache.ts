/** The code on a simulated worker. It is lost with the process, as if it had never been synced. */
import type { Digest } from '../../src/lib/ids.ts';
import { sleep } from '../../src/lib/waiting.ts';
import type { Clock } from '../../src/ports/system.ts';
import type { UnpackedArtifacts } from '../../src/ports/unpacked-artifacts.ts';

export class SimCodeCache implements UnpackedArtifacts {
  /** Starts that had to wait for their code. */
  waits = 0;
  readonly #held = new Set<Digest>();
  readonly #downloads = new Map<Digest, Promise<void>>();
  readonly #clock: Clock;
  readonly #downloadMs: number;

  constructor(clock: Clock, downloadMs: number) {
    this.#clock = clock;
    this.#downloadMs = downloadMs;
  }

  digests(): readonly Digest[] {
    return [...this.#held];
  }

  async ensure(digest: Digest): Promise<string> {
    if (!this.#held.has(digest)) this.waits++;
    await this.#download(digest);
    return digest;
  }

  async prefetch(digest: Digest): Promise<boolean> {
    await this.#download(digest);
    return true;
  }

  async #download(digest: Digest): Promise<void> {
    if (!this.#downloads.has(digest)) this.#downloads.set(digest, sleep(this.#clock, this.#downloadMs));
    await this.#downloads.get(digest);
    this.#held.add(digest);
  }

  onSandbox(): void {}

  forget(digest: Digest): Promise<void> {
    this.#held.delete(digest);
    this.#downloads.delete(digest);
    return Promise.resolve();
  }
}
