/** The streams of a simulated attached run, which copies its input to its output as `cat` does. */
import type { TaskStreams } from '../../ports/sandbox-driver.ts';

interface Written {
  readonly data: Uint8Array;
  readonly isLast: boolean;
  readonly onTaken: () => void;
}

export class Echo implements TaskStreams {
  readonly stdout: AsyncIterable<Uint8Array> = this.#output();
  readonly stderr: AsyncIterable<Uint8Array> = nothing();
  readonly #onEnd: () => void;
  readonly #written: Written[] = [];
  #isClosed = false;
  #wake: () => void = () => undefined;

  /** @param onEnd called when all input was copied */
  constructor(onEnd: () => void) {
    this.#onEnd = onEnd;
  }

  write(data: Uint8Array, isLast: boolean): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    return new Promise((onTaken) => {
      this.#written.push({ data, isLast, onTaken });
      this.#wake();
    });
  }

  resize(): void {
    // It has no terminal.
  }

  close(): void {
    this.#isClosed = true;
    for (const { onTaken } of this.#written.splice(0)) onTaken();
    this.#wake();
  }

  async *#output(): AsyncGenerator<Uint8Array> {
    while (!this.#isClosed) {
      const next = this.#written.shift();
      if (next === undefined) {
        await new Promise<void>((resolve) => (this.#wake = resolve));
        continue;
      }
      next.onTaken();
      yield next.data;
      if (!next.isLast) continue;
      this.#onEnd();
      return;
    }
  }
}

async function* nothing(): AsyncGenerator<Uint8Array> {
  yield* [];
}
