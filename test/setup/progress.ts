/**
 * Vitest's minimal reporter prints nothing before a failure or the end, so this one adds a few lines of
 * progress.
 */
import type { Reporter, TestSpecification } from 'vitest/node';

const EVERY_MS = 30_000;

export default class Progress implements Reporter {
  #files = 0;
  #ended = 0;
  #timer: NodeJS.Timeout | undefined;

  onTestRunStart(files: readonly TestSpecification[]): void {
    this.#files = files.length;
    this.#timer = setInterval(
      () => console.log(`${this.#ended} of ${this.#files} files done`),
      EVERY_MS,
    ).unref();
  }

  onTestModuleEnd(): void {
    this.#ended++;
  }

  onTestRunEnd(): void {
    clearInterval(this.#timer);
  }
}
