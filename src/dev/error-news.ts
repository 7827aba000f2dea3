/** Decides which errors `baton dev` prints: each once, and again if the function was edited and the error is still there. */
import { basename } from 'node:path';

/**
 * While a function is broken, any change in its folder triggers another attempt. The output may go to a file in that folder
 * (`2>&1 | tee dev.log`), so printing the same error again would cause an endless loop.
 */
export class ErrorNews {
  #last: string | undefined;

  /**
   * @param changed names of the files whose change triggered the attempt
   * @param files the function's own files
   */
  isNews(text: string, changed: readonly string[], files: readonly string[]): boolean {
    const isEdited = changed.some((name) => files.some((file) => basename(file) === basename(name)));
    const isNews = text !== this.#last || isEdited;
    this.#last = text;
    return isNews;
  }

  /** The function works. If the same error occurs later, it is printed again. */
  onSuccess(): void {
    this.#last = undefined;
  }
}
