/**
 * A worker's state in a small file with two pairs of slots, which are overwritten alternately. A new leader
 * waits for this: workers persist its fence before they act under it. So a save is one short write in place,
 * without a new file.
 *
 *   WS1  `save` resolves once both slots of a pair are on the disk: a crash can only destroy the pair that
 *        was being written, and the other one has the previous state; a single damage destroys one slot of
 *        two;
 *   WS2  the latest readable slot counts; a file without a readable slot is damaged.
 */
import * as z from 'zod';
import { BatonError } from '../../lib/errors.ts';
import type { Files, OpenFile } from '../../ports/files.ts';
import type { WorkerState, WorkerStateFile } from '../../ports/worker-state.ts';
import { PAGE_BYTES, sealTwice, unseal } from '../log-file/records.ts';
import { writeDurably } from '../system/durable-file.ts';
import { backgroundFiles } from '../system/node-files.ts';

const whole = z.int().min(0);
export const workerStateSchema: z.ZodType<WorkerState> = z.object({
  cluster: z.string().optional(),
  fence: z.object({ epoch: whole, term: whole }),
  incarnationMs: whole,
  cordoned: z.boolean(),
  draining: z.boolean().default(false),
});
const slotSchema = z.object({ seq: whole, state: workerStateSchema });

/** A file of an earlier version has the first two. */
const SLOTS = [0, 1, 2, 3] as const;

export function workerStateFile(path: string, files: Files = backgroundFiles): WorkerStateFile {
  return new SlotFile(path, files);
}

class SlotFile implements WorkerStateFile {
  readonly #path: string;
  readonly #files: Files;
  #file: OpenFile | undefined;
  #seq = 0;
  /** One save after the other, because they write to the same slots. */
  #saves: Promise<void> = Promise.resolve();

  constructor(path: string, files: Files) {
    this.#path = path;
    this.#files = files;
  }

  /** Synchronous inside; errors still reject the promise. */
  load(): Promise<WorkerState | undefined> {
    return Promise.resolve().then(() => {
      const bytes = this.#files.read(this.#path);
      if (bytes === undefined) return undefined;
      const slots = SLOTS.map((slot) => readSlot(bytes, slot)).filter((found) => found !== undefined);
      const latest = slots.toSorted((a, b) => b.seq - a.seq)[0];
      if (latest === undefined) throw damaged(this.#path);
      // If there is only one pair, it must not be overwritten: the next save adds the other.
      const isOnePair = bytes.length < SLOTS.length * PAGE_BYTES;
      this.#seq = latest.seq + (isOnePair ? latest.seq % 2 : 0);
      return latest.state;
    });
  }

  save(state: WorkerState): Promise<void> {
    const saved = this.#saves.then(() => this.#save(state));
    this.#saves = saved.catch(() => undefined);
    return saved;
  }

  async #save(state: WorkerState): Promise<void> {
    const pair = sealTwice(Buffer.from(JSON.stringify({ seq: ++this.#seq, state })));
    if (this.#file === undefined && !this.#files.exists(this.#path))
      return writeDurably(this.#path, Buffer.concat([pair, pair]), this.#files);
    try {
      this.#file ??= await this.#files.open(this.#path, 'overwrite');
      await this.#file.write(pair, (this.#seq % 2) * pair.length);
      await this.#file.datasync();
    } catch (cause) {
      throw new BatonError('io', `cannot write ${this.#path}`, { fields: { path: this.#path }, cause });
    }
  }
}

/** Undefined where it was torn or damaged. */
function readSlot(bytes: Buffer, slot: number): z.output<typeof slotSchema> | undefined {
  const content = unseal(bytes.subarray(slot * PAGE_BYTES, (slot + 1) * PAGE_BYTES));
  if (content === undefined) return undefined;
  return slotSchema.safeParse(JSON.parse(Buffer.from(content).toString('utf8'))).data;
}

export function damaged(path: string, cause?: unknown): BatonError {
  return new BatonError('damaged', `${path} is damaged`, {
    fields: { path },
    hint: `the file stores this worker's cordon and highest fence: when no old leader can still be running, run rm ${path}`,
    cause,
  });
}
