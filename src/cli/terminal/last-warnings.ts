/** Moves the warnings about a deployment's functions to the end of its output, where people look. */
import type { Terminal } from './terminal.ts';

/** A warning without a function's name is about the command, and stays in its place. */
const OF_FUNCTION = /^\S+: warning: /;

export class LastWarnings {
  readonly #terminal: Terminal;
  /** Undefined: no deployment is running. */
  #pending: Set<string> | undefined;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  get hasAny(): boolean {
    return (this.#pending?.size ?? 0) > 0;
  }

  /** Prints them after `work`, or before its error, which they may explain. */
  async after(work: () => Promise<void>): Promise<void> {
    this.#pending = new Set();
    try {
      await work();
    } finally {
      this.print();
      this.#pending = undefined;
    }
  }

  /** @returns false if the line must be printed now */
  hold(line: string): boolean {
    if (this.#pending === undefined || !OF_FUNCTION.test(line)) return false;
    this.#pending.add(line);
    return true;
  }

  print(): void {
    for (const line of this.#pending ?? []) this.#terminal.err(`${line}\n`);
  }
}
