/**
 * Which revisions may answer a request while their traffic is changed by one command after the other.
 *
 *   - a request that is sent after a command has returned is answered by a revision that has traffic by that
 *     command;
 *   - a request that is sent, or not answered yet, while a command is under way is answered by a revision of
 *     before or after;
 *   - a command that names data planes that do not follow counts as under way until a later one names none.
 */
import { assert } from '../../src/lib/assert.ts';

/**
 * The commands that may decide who answers a request: from the last that had returned to the last that had
 * begun.
 */
export interface Span {
  readonly from: number;
  readonly to: number;
}

export class ExpectedAnswers {
  /**
   * The responses of the revisions with traffic: at the creation, and then after each command. An entry is
   * undefined while its command runs.
   */
  readonly #texts: (readonly string[] | undefined)[];
  #returned = 0;

  constructor(texts: readonly string[]) {
    this.#texts = [texts];
  }

  /** To be called when a request is sent. */
  get from(): number {
    return this.#returned;
  }

  /** To be called when a request is answered. */
  get to(): number {
    return this.#texts.length - 1;
  }

  begin(): void {
    assert(this.#texts.at(-1) !== undefined, 'one command after the other');
    this.#texts.push(undefined);
  }

  end(texts: readonly string[], isFollowed: boolean): void {
    assert(this.#texts.at(-1) === undefined, 'a command ends once');
    this.#texts[this.to] = texts;
    if (isFollowed) this.#returned = this.to;
  }

  /** To be called when the commands of the span have returned. */
  during({ from, to }: Span): readonly string[] {
    return [...new Set(this.#texts.slice(from, to + 1).flatMap((texts) => texts ?? []))];
  }
}
