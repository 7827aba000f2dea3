/**
 * The call store of a simulated cluster: the in-memory store behind a network that delays, loses and
 * reorders.
 */
import { MemoryCallStore } from '../../src/adapters/memory-call-store/memory-call-store.ts';
import { BatonError } from '../../src/lib/errors.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { unsent } from '../../src/lib/unsent.ts';
import { sleep } from '../../src/lib/waiting.ts';
import type { CallStore, Follower, RecordWrite } from '../../src/ports/call-store.ts';
import { SimProcess } from './process.ts';
import type { Scheduler } from './scheduler.ts';

const TIMEOUT_MS = 2_000;
const unavailable = (): BatonError => new BatonError('unavailable', 'the store does not respond');

export class SimCallStore {
  /** Of requests and of responses, each. A lost request may also arrive after its timeout. */
  lossPct = 0;
  /** Called for each write that takes effect. */
  onWrite: (write: RecordWrite, seq: number, sentMs: number) => void = () => undefined;
  /** The requests to remove or purge records so far. */
  removals = 0;
  /** Called for each read that is sent. */
  onRead: (filter: string, process: SimProcess) => void = () => undefined;
  /** Reads do not find later records, although followers receive them: the server that answers reads lags. */
  appliedSeq: number = Number.POSITIVE_INFINITY;
  /** Writes time out and reads work, as on a server whose disk was full. */
  isReadOnly = false;
  /** NATS is at a limit of its own, below that of the stream. */
  isOutOfStorage = false;
  /** Writes wait in their process, and are given up there. */
  isBusy = false;
  /** No consumer can be created. */
  refusesFollowers = false;
  /** Undefined: it has a single copy. */
  silentCopies: readonly string[] | undefined;
  #memory: MemoryCallStore;
  readonly #scheduler: Scheduler;
  readonly #random: Prng;
  readonly #maxBytes: number;
  readonly #breakers = new Set<() => void>();
  #upFromMs = 0;

  constructor(scheduler: Scheduler, random: Prng, maxBytes: number = 2 ** 30) {
    this.#scheduler = scheduler;
    this.#random = random;
    this.#maxBytes = maxBytes;
    this.#memory = this.#empty();
  }

  /** For checks, without delays or faults. */
  get memory(): CallStore {
    return this.#memory;
  }

  /** Its records survive; its followers do not. */
  kill(forMs: number): void {
    this.#upFromMs = Math.max(this.#upFromMs, this.#scheduler.nowMs + forMs);
    for (const breakOff of this.#breakers) breakOff();
  }

  /** All its disks are lost. */
  wipe(): void {
    this.kill(1_000);
    this.#memory = this.#empty();
  }

  /** The same stream as it was after these writes, which must be its first. */
  async rewind(writes: readonly RecordWrite[]): Promise<void> {
    const { identity } = await this.#memory.info();
    this.kill(1_000);
    this.#memory = this.#empty(identity);
    for (const write of writes) await this.#memory.write(write);
  }

  connect(process: SimProcess): CallStore {
    return {
      info: () =>
        this.#request(process, async () => {
          const info = await this.#memory.info();
          return {
            ...info,
            silentCopies: this.silentCopies,
            lastSeq: Math.min(info.lastSeq, this.appliedSeq),
          };
        }),
      read: (filter) => {
        this.onRead(filter, process);
        return this.#request(process, async () => {
          const record = await this.#memory.read(filter);
          return (record?.seq ?? 0) > this.appliedSeq ? undefined : record;
        });
      },
      remove: (seq) => {
        this.removals++;
        return this.#request(process, () => this.#memory.remove(seq));
      },
      purge: (filter, untilSeq) => {
        this.removals++;
        return this.#request(process, () => this.#memory.purge(filter, untilSeq));
      },
      write: (write) => {
        if (this.isBusy)
          return sleep(process.clock, TIMEOUT_MS).then(() =>
            Promise.reject(unsent('busy', 'the store is busy')),
          );
        const sentMs = this.#scheduler.nowMs;
        return this.#request(process, async () => {
          if (this.isReadOnly) return new Promise<never>(() => undefined);
          if (this.isOutOfStorage) return { kind: 'full' } as const;
          const result = await this.#memory.write(write);
          if (result.kind === 'written') this.onWrite(write, result.seq, sentMs);
          return result;
        });
      },
      follow: (filter, afterSeq, follower) => this.#follow(process, filter, afterSeq, follower),
      close: () => Promise.resolve(),
    };
  }

  #empty(identity = this.#random.uint32().toString(16).padStart(32, '0')): MemoryCallStore {
    return new MemoryCallStore(new SimProcess('store', this.#scheduler).clock, identity, this.#maxBytes);
  }

  get #isUp(): boolean {
    return this.#scheduler.nowMs >= this.#upFromMs;
  }

  #delayMs(): number {
    return 0.2 + this.#random.float() * (this.#random.below(20) === 0 ? 60 : 2);
  }

  #request<T>(process: SimProcess, operation: () => Promise<T>): Promise<T> {
    const isLost = (): boolean => this.#random.below(100) < this.lossPct;
    return new Promise((resolve, reject) => {
      const timeout = process.clock.after(TIMEOUT_MS, () => reject(unavailable()));
      const respond = (result: T): void => {
        if (!this.#isUp || isLost()) return;
        process.clock.after(this.#delayMs(), () => {
          timeout.cancel();
          resolve(result);
        });
      };
      this.#scheduler.after(isLost() ? TIMEOUT_MS * (1 + this.#random.float()) : this.#delayMs(), () => {
        if (this.#isUp) void operation().then(respond);
      });
    });
  }

  #follow(process: SimProcess, filter: string, afterSeq: number, follower: Follower): { stop(): void } {
    let lastMs = 0;
    let isStopped = false;
    const deliver = (run: () => void): void => {
      lastMs = Math.max(lastMs, this.#scheduler.nowMs + this.#delayMs()) + 0.001;
      this.#scheduler.after(lastMs - this.#scheduler.nowMs, () =>
        process.enter(() => (isStopped ? undefined : run())),
      );
    };
    const following = this.#memory.follow(filter, afterSeq, {
      onRecord: (head) => deliver(() => follower.onRecord(head)),
      onCaughtUp: () => deliver(() => follower.onCaughtUp()),
      onError: () => undefined,
    });
    const end = (): void => {
      following.stop();
      this.#breakers.delete(breakOff);
    };
    const breakOff = (): void => {
      end();
      deliver(() => follower.onError(unavailable()));
    };
    this.#breakers.add(breakOff);
    process.onExit(end);
    if (!this.#isUp || this.refusesFollowers) breakOff();
    return {
      stop: () => {
        isStopped = true;
        end();
      },
    };
  }
}
