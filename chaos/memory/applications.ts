/** Functions that use a given amount of memory, and their callers. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { failureOf } from '../../cluster/testbed/caller.ts';
import { Load, type Sample, type Send } from '../../cluster/testbed/load.ts';
import type { Play } from '../play.ts';
import { MixedCaller } from '../workloads/mixed-caller.ts';

/** Longer than the queue's timeout, so that every request gets baton's own response. */
const PATIENCE_MS = 40_000;
const TIMEOUT_MS = 60_000;

const APPLICATION = `const allocate = (mebibytes = 0) => Buffer.alloc(Number(mebibytes) * 2 ** 20, 1);
const kept = [allocate(process.env.LOAD_MIB)];
export default async (_request, env) => {
  kept[1] ??= allocate(env.GROWTH_MIB);
  kept.push(allocate(env.LEAK_MIB));
  await new Promise((resolve) => setTimeout(resolve, 500));
  return new Response(env.BATON_SANDBOX);
};
`;

/** The MiB that it allocates when it loads, at its first request, and at every request. */
export type Appetite = Partial<Record<'LOAD_MIB' | 'GROWTH_MIB' | 'LEAK_MIB', number>>;

export class Applications {
  /** By function. */
  readonly samples: Map<string, Sample[]> = new Map();
  /** The sandboxes that have responded, by function. */
  readonly sandboxes: Map<string, Set<string>> = new Map();
  readonly #play: Play;
  readonly #caller: MixedCaller;
  readonly #loads = new Set<Load>();
  #code = { artifact: '', entry: '' };

  constructor(play: Play) {
    const urls = play.stage.dataPlanes.map(({ url }) => url);
    this.#play = play;
    this.#caller = new MixedCaller(urls);
  }

  async upload(): Promise<void> {
    const { stage } = this.#play;
    const file = join(stage.directory, 'application.mjs');
    writeFileSync(file, APPLICATION);
    await stage.baton('deploy', file, '--name', 'application', '--no-trial');
    const { spec } = await stage.api.call('getFunction', { name: 'application' });
    this.#code = { artifact: spec?.artifact ?? '', entry: spec?.entry ?? '' };
    await stage.api.mutate('deleteFunction', { name: 'application' });
  }

  /**
   * Without a trial, nothing has measured the function.
   * @returns why the trial was skipped; empty: it was not
   */
  async deploy(
    name: string,
    appetite: Appetite,
    keys: Readonly<Record<string, unknown>>,
    trial = false,
  ): Promise<string> {
    const env = Object.fromEntries(
      Object.entries(appetite).map(([key, mebibytes]) => [key, String(mebibytes)]),
    );
    const document = { name, env, ...this.#code, ...keys };
    const reply = await this.#play.stage.api.putFunction(document, { ifGeneration: undefined, trial });
    return reply.trialSkipped;
  }

  /** Keeps this many requests open. @returns stops that, and resolves when the last one has ended */
  keepBusy(name: string, requests: number): () => Promise<void> {
    const samples = this.samples.get(name) ?? [];
    const sandboxes = this.sandboxes.get(name) ?? new Set();
    this.samples.set(name, samples);
    this.sandboxes.set(name, sandboxes);
    const send: Send = (turn, onEnd) =>
      this.#caller.get(turn, `/function/${name}`, PATIENCE_MS, (answer) => {
        if (answer.status === 200) sandboxes.add(answer.body);
        onEnd(failureOf(answer));
      });
    const now = (): number => this.#play.chronicle.now();
    const load = new Load(send, (sample) => samples.push(sample), now);
    this.#loads.add(load);
    load.closedLoop(requests);
    return () => load.stop();
  }

  failuresOf(name: string): Sample[] {
    return this.samples.get(name)?.filter(({ failure }) => failure !== '') ?? [];
  }

  servedBy(name: string): number {
    return (this.samples.get(name)?.length ?? 0) - this.failuresOf(name).length;
  }

  /** Resolves when their sandboxes have exited. */
  async delete(names: readonly string[]): Promise<void> {
    const { stage, observer } = this.#play;
    await Promise.all(names.map((name) => stage.api.mutate('deleteFunction', { name })));
    await stage.until(`the sandboxes of ${names.join(', ')} to exit`, TIMEOUT_MS, () => {
      observer.read();
      const running = [...observer.workers.values()].flatMap(({ sandboxes }) => sandboxes);
      return !running.some((one) => names.includes(one.function));
    });
  }

  close(): void {
    for (const load of this.#loads) load.halt();
    this.#caller.close();
  }
}
