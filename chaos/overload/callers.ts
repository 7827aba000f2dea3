/**
 * Callers who give up after their patience. They use the data planes in turn, so some requests reach a
 * function's owner through another data plane.
 */
import { failureOf } from '../../cluster/testbed/caller.ts';
import { Load, poissonArrivals, type Sample, type Send } from '../../cluster/testbed/load.ts';
import type { Prng } from '../../src/lib/prng.ts';
import type { Play } from '../play.ts';
import { MixedCaller } from '../workloads/mixed-caller.ts';

export interface Habits {
  readonly patienceMs: number;
  readonly tries: number;
}

export const IMPATIENT: Habits = { patienceMs: 5_000, tries: 1 };
/** Callers who leave in batches would give the requests behind them time to succeed. */
const PRECISION_MS = 10;

export class Callers {
  /** One for each caller, however often it tried. */
  readonly samples: Sample[] = [];
  /** When each request was sent. */
  readonly offeredMs: number[] = [];
  /** The bodies of the successes. */
  readonly bodies: Set<string> = new Set();
  readonly #play: Play;
  readonly #random: Prng;
  readonly #connections: MixedCaller;
  readonly #loads: Load[] = [];

  /** @param label separates their random arrivals from those of others */
  constructor(play: Play, label: string) {
    const urls = play.stage.dataPlanes.map(({ url }) => url);
    this.#play = play;
    this.#random = play.world.random.fork(label);
    this.#connections = new MixedCaller(urls, { checkEveryMs: PRECISION_MS });
  }

  /** Callers arrive at random times from now on, independent of responses. */
  arrive(name: string, perSecond: number, forMs: number, habits: Habits): void {
    const arrivalsMs = poissonArrivals(this.#random, perSecond, Math.round((perSecond * forMs) / 1_000));
    this.#load(name, habits).openLoop((n) => arrivalsMs[n]);
  }

  /** Keeps this many requests open until {@link stop}. */
  keepBusy(name: string, requests: number): void {
    this.#load(name, IMPATIENT).closedLoop(requests);
  }

  #load(name: string, habits: Habits): Load {
    const { chronicle } = this.#play;
    const send: Send = (turn, onEnd) => this.#send(name, turn, habits, onEnd);
    const load = new Load(
      send,
      (sample) => this.samples.push(sample),
      () => chronicle.now(),
    );
    this.#loads.push(load);
    return load;
  }

  #send(name: string, turn: number, { patienceMs, tries }: Habits, onEnd: (failure: string) => void): void {
    this.offeredMs.push(this.#play.chronicle.now());
    this.#connections.get(turn, `/function/${name}`, patienceMs, (answer) => {
      const failure = failureOf(answer);
      if (failure !== '' && tries > 1)
        return this.#send(name, turn + 1, { patienceMs, tries: tries - 1 }, onEnd);
      if (failure === '') this.bodies.add(answer.body);
      onEnd(failure);
    });
  }

  /** No further caller arrives. Resolves when the last one is served or has given up. */
  async stop(): Promise<void> {
    await Promise.all(this.#loads.splice(0).map((load) => load.stop()));
  }

  close(): void {
    for (const load of this.#loads) load.halt();
    this.#connections.close();
  }
}
