/**
 * Follows the text of files. They are polled: a watch misses a file that is replaced by a link, as Kubernetes
 * does.
 */
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { explain } from '../lib/errors.ts';

export class PolledFiles {
  /** Why the last read failed, or why `apply` rejected its text; empty otherwise. */
  problem = '';
  readonly #paths: readonly string[];
  readonly #apply: (text: string) => void;
  #text: string | undefined;

  /**
   * @param text the joined texts that are in use; undefined: the first read applies them
   * @param apply receives each new text. If it throws, the next read calls it again: files are replaced one
   *   after the other.
   */
  constructor(paths: readonly string[], text: string | undefined, apply: (text: string) => void) {
    this.#paths = paths;
    this.#text = text;
    this.#apply = apply;
  }

  /** Reads the files now, and blocks meanwhile. */
  read(): void {
    try {
      this.#take(this.#paths.map((path) => readFileSync(path, 'utf8')));
    } catch (error) {
      this.problem = explain(error);
    }
  }

  /**
   * Reads the files at an interval, without blocking the process or keeping it alive.
   * @param afterRead learns whether the files still have the text in use
   * @returns a function that ends the polling
   */
  poll(everyMs: number, afterRead?: (isUnchanged: boolean) => void): () => void {
    const look = async (): Promise<void> => {
      const before = this.#text;
      try {
        const texts = await Promise.all(this.#paths.map((path) => readFile(path, 'utf8')));
        // Another read has overtaken this one, which may be stale.
        if (this.#text !== before) return;
        this.#take(texts);
      } catch (error) {
        this.problem = explain(error);
      }
      afterRead?.(this.problem === '' && this.#text === before);
    };
    const timer = setInterval(() => void look(), everyMs).unref();
    return () => clearInterval(timer);
  }

  #take(texts: readonly string[]): void {
    const text = texts.join();
    if (text !== this.#text) this.#apply(text);
    this.#text = text;
    this.problem = '';
  }
}
