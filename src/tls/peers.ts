/** `tls.peers`: the public keys that may connect. A key that leaves the file loses its open connections. */
import type { Socket } from 'node:net';
import { BatonError, explain } from '../lib/errors.ts';
import type { Logger } from '../ports/system.ts';
import { readPem } from './files.ts';

/** A removal needs two reads, so it takes effect within twice this time. */
const POLL_MS = 400;

/** @throws BatonError `invalid-argument` that names the line */
function parseKeys(text: string, file: string): Set<string> {
  const keys = new Set<string>();
  for (const [i, line] of text.split('\n').entries()) {
    const key = line.replace(/#.*/s, '').trim().toLowerCase();
    if (/^[0-9a-f]{64}$/.test(key)) keys.add(key);
    else if (key !== '')
      throw new BatonError('invalid-argument', `${file}:${i + 1}: not the hash of a key`, {
        fields: { path: 'tls.peers' },
        hint: 'write one SHA-256 of a public key per line, as 64 hexadecimal digits',
      });
  }
  return keys;
}

export class Peers {
  readonly #file: string;
  readonly #logger: Logger | undefined;
  /** Open connections by key. */
  readonly #sockets = new Map<string, Set<Socket>>();
  #keys: Set<string>;
  #text: string;
  /** The text has been read only once, so it may be half written: its removals wait for the next poll. */
  #isNew = false;
  #problem = '';
  #logged = '';

  /** @param logger of a long-running process, which polls the file @throws BatonError `invalid-argument` */
  constructor(file: string, logger: Logger | undefined) {
    this.#file = file;
    this.#logger = logger;
    this.#text = readPem(file, 'tls.peers');
    this.#keys = parseKeys(this.#text, file);
    if (logger !== undefined) setInterval(() => this.#poll(), POLL_MS).unref();
  }

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  /** @returns whether the key is listed. If so, the socket is closed when the key is removed. */
  admit(key: string, socket: Socket): boolean {
    // A new host connects as soon as its key is in the file.
    if (!this.#keys.has(key)) this.#read();
    if (!this.#keys.has(key)) return false;
    const sockets = this.#sockets.get(key) ?? new Set();
    this.#sockets.set(key, sockets.add(socket));
    socket.once('close', () => {
      sockets.delete(socket);
      if (sockets.size === 0) this.#sockets.delete(key);
    });
    return true;
  }

  /** Adds new keys at once. @returns whether the file is valid and unchanged */
  #read(): boolean {
    try {
      const text = readPem(this.#file, 'tls.peers');
      this.#problem = '';
      if (text === this.#text) return true;
      for (const key of parseKeys(text, this.#file)) this.#keys.add(key);
      this.#text = text;
      this.#isNew = true;
    } catch (error) {
      this.#problem = explain(error);
    }
    return false;
  }

  #poll(): void {
    const isUnchanged = this.#read();
    if (this.#problem !== '' && this.#problem !== this.#logged)
      this.#logger?.warn({}, `cannot reload tls.peers; keeping the current keys: ${this.#problem}`);
    this.#logged = this.#problem;
    if (!isUnchanged || !this.#isNew) return;
    this.#isNew = false;
    this.#keys = parseKeys(this.#text, this.#file);
    const removed = [...this.#sockets].flatMap(([key, sockets]) => (this.#keys.has(key) ? [] : [...sockets]));
    for (const socket of removed) socket.destroy();
    this.#logger?.info({ keys: this.#keys.size, closed: removed.length }, 'tls.peers reloaded');
  }
}
