/**
 * Counts the processes of one kind on this machine. Each listens on an abstract socket with a common prefix
 * (unix(7)), which the kernel lists, and removes with its process. Other network namespaces are not seen.
 */
import { randomUUID } from 'node:crypto';
import { createServer, type Server } from 'node:net';
import { textOf } from '../kernel-files.ts';

export class Census {
  readonly #prefix: string;
  readonly #id: string = randomUUID();
  #socket: Server | undefined;

  /** @param kind letters, digits and hyphens */
  constructor(kind: string) {
    this.#prefix = `${kind}.`;
  }

  /** Joins the count, if it has not yet. @returns the number of members, including this one */
  join(): number {
    this.#socket ??= createServer((connection) => connection.destroy())
      // Without the socket, only the others miss a member.
      .on('error', () => undefined)
      .listen(`\0${this.#prefix}${this.#id}`)
      .unref();
    const ids = textOf('/proc/net/unix')
      .split(` @${this.#prefix}`)
      .slice(1)
      .map((rest) => rest.slice(0, this.#id.length));
    return new Set([this.#id, ...ids]).size;
  }

  leave(): void {
    this.#socket?.close();
    this.#socket = undefined;
  }
}
