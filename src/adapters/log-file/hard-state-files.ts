/**
 * Writes term and vote to the files hard-0 and hard-1 in turn, so that a crash during a write leaves the
 * previous state in the other file.
 */
import { join } from 'node:path';
import type { Files } from '../../ports/files.ts';
import type { HardState } from '../../ports/log-store.ts';
import * as wire from '../../wire/gen/baton/v1/raft.ts';
import { writeDurably } from '../system/durable-file.ts';
import { beside, SLOTS, type Slot } from './read-directory.ts';
import { sealTwice } from './records.ts';

export class HardStateFiles {
  readonly #directory: string;
  readonly #files: Files;
  #seq = 0;
  /** The file that the next term or vote is written to. */
  #next: Slot = SLOTS[0];

  constructor(directory: string, files: Files) {
    this.#directory = directory;
    this.#files = files;
  }

  /** Continues after the files that were read. */
  restore(seq: number, next: Slot): void {
    this.#seq = seq;
    this.#next = next;
  }

  /** Overwrites the older of the two files in place, because a vote waits for it. */
  async write(hard: HardState): Promise<void> {
    const file = await this.#files.open(this.#path(), 'overwrite');
    try {
      await file.write(this.#seal(hard), 0);
      await file.datasync();
    } finally {
      await file.close();
    }
    this.#next = beside(this.#next);
  }

  /**
   * Writes both files anew if one is missing or shorter: a file that grows in place may lose its new end in a
   * crash, and would count as damaged.
   */
  async replaceBoth(hard: HardState): Promise<void> {
    for (const _ of SLOTS) {
      await writeDurably(this.#path(), this.#seal(hard), this.#files);
      this.#next = beside(this.#next);
    }
  }

  #path(): string {
    return join(this.#directory, this.#next);
  }

  #seal(hard: HardState): Buffer {
    const head = Buffer.alloc(4);
    head.writeUInt32LE(++this.#seq);
    return sealTwice(Buffer.concat([head, wire.StoredHardState.encode(hard).finish()]));
  }
}
