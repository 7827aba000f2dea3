/**
 * A user whose function rests at scale zero between its changes, and whose first start may fail. The clients'
 * check of R8 judges it.
 */
import type { Prng } from '../../src/lib/prng.ts';
import { newFunction, type Clients, type Updated } from './clients.ts';
import type { Update } from './updates.ts';
import type { World } from './world.ts';

const NAME = 'idle';
const POLL_MS = 200;

export class IdleClient {
  readonly #world: World;
  readonly #clients: Clients;
  readonly #random: Prng;
  readonly #fn: Updated = newFunction(NAME, 0);
  #failingStarts = 0;
  #isDone = false;

  constructor(world: World, clients: Clients) {
    this.#world = world;
    this.#clients = clients;
    this.#random = world.random.fork('idle client');
    world.sandboxes.failedLoad = (name) =>
      name === NAME && this.#failingStarts-- > 0 ? Promise.reject(new Error('exit 1')) : undefined;
  }

  /** Ends with the round in which the other clients stop. */
  async run(): Promise<void> {
    await this.#change({ kind: 'deploy', percent: 100 }, 0);
    do {
      await this.#change(
        { kind: 'deploy', percent: this.#random.below(4) === 0 ? 30 : 100 },
        this.#random.below(2),
      );
      await this.#untilZero();
      if (this.#fn.updates.mayRollBack) await this.#change({ kind: 'roll back' }, 1);
      if (this.#clients.running && this.#random.below(2) === 0) await this.#untilZero();
    } while (this.#clients.running);
    this.#isDone = true;
  }

  unsettled(): string | undefined {
    return this.#isDone ? undefined : 'the function at scale zero has not completed its round';
  }

  async #change(update: Update, failingStarts: number): Promise<void> {
    await this.#clients.update(this.#fn, update);
    this.#failingStarts = failingStarts;
    await Promise.all(this.#world.planes.map((plane) => this.#clients.call(this.#fn, plane)));
    this.#failingStarts = 0;
  }

  async #untilZero(): Promise<void> {
    const { sandboxes, scheduler } = this.#world;
    do await new Promise<void>((resolve) => void scheduler.after(POLL_MS, resolve));
    while ([...sandboxes.served.keys()].some((address) => address.includes(`:${NAME}-`)));
  }
}
