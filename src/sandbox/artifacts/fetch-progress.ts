/** Reports the progress of one artifact to all starts that wait for it. Each report extends the deadline of a trial. */
import type { WantedArtifact } from '../../ports/unpacked-artifacts.ts';

const EVERY_MS = 2_000;
const MIB = 1_048_576;

export class FetchProgress {
  readonly #listeners: WantedArtifact[] = [];
  #reportedMs = performance.now();

  add(listener: WantedArtifact): void {
    this.#listeners.push(listener);
  }

  /** The artifact's size; 0: unknown. */
  get bytes(): number {
    return this.#listeners[0]?.bytes ?? 0;
  }

  /** Passes the content on, and counts it. */
  async *of(work: 'fetching' | 'unpacking', content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    let done = 0;
    for await (const part of content) {
      done += part.length;
      if (performance.now() - this.#reportedMs >= EVERY_MS) {
        this.#reportedMs = performance.now();
        const total = this.bytes < done ? '' : ` of ${Math.ceil(this.bytes / MIB)}`;
        for (const { onProgress } of this.#listeners)
          onProgress(`${work} the artifact: ${Math.ceil(done / MIB)}${total} MiB`);
      }
      yield part;
    }
  }
}
