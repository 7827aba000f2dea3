/**
 * Asynchronous calls under faults: one seed draws the calls, and the kills of leaders, data planes, workers
 * and the store.
 */
import { explain } from '../../../src/lib/errors.ts';
import type { Prng } from '../../../src/lib/prng.ts';
import { CallCluster, locationOf, type Plan, type Status } from './cluster.ts';
import { CallWitness } from './witness.ts';

const FAULTY_MS = 30_000;
const DRAIN_MS = 240_000;
const PLANS: readonly Plan[] = [
  [],
  [],
  [{ takesMs: 400 }],
  [{ status: 503 }, {}],
  [{ status: 500 }],
  [{ status: 400 }],
  // Longer than a leader waits for a silent data plane.
  [{ takesMs: 22_000 }],
];

export interface CallsResult {
  readonly violations: readonly string[];
  readonly story: readonly string[];
  readonly accepted: number;
  readonly takeovers: number;
  readonly states: ReadonlySet<string>;
}

class FaultyRun {
  readonly cluster: CallCluster;
  readonly witness: CallWitness;
  readonly accepted = new Set<string>();
  /** Final states that a caller has seen. */
  readonly #shown = new Map<string, string>();
  readonly #random: Prng;

  constructor(seed: number) {
    this.cluster = new CallCluster(seed);
    this.witness = new CallWitness(this.cluster);
    this.#random = this.cluster.world.random.fork('calls');
  }

  async play(): Promise<void> {
    const { cluster, witness } = this;
    const { world } = cluster;
    const retries = { attempts: 3, backoffMs: 300 };
    await cluster.deploy('plain', { async: { ...retries, onSuccess: 'sink', onFailure: 'sink' } });
    await cluster.deploy('limited', { concurrency: 2, async: retries });
    await cluster.deploy('sink');
    const endMs = world.nowMs + FAULTY_MS;
    const users: Promise<void>[] = [];
    for (let nextFaultMs = world.nowMs; world.nowMs < endMs; await cluster.sleep(this.#random.below(300))) {
      users.push(this.#use(`key-${users.length}`));
      if (world.nowMs < nextFaultMs) continue;
      nextFaultMs = world.nowMs + 500 + this.#random.below(3_000);
      this.#fault();
    }
    cluster.store.lossPct = 0;
    world.network.faults.lossPct = 0;
    await Promise.all(users);
    await cluster.until(
      'ENDS-ONCE: all calls to end and be settled',
      async () => witness.open.length === 0 && (await this.#isSettled()),
      DRAIN_MS,
    );
    witness.checkEnd(this.accepted, this.#shown);
  }

  /** Submits until it has a 202, sometimes twice at once, and then cancels the call or waits for it. */
  async #use(key: string): Promise<void> {
    const { cluster } = this;
    const name = this.#pick(['plain', 'plain', 'limited']);
    const headers = { 'idempotency-key': key, 'x-baton-delay': this.#pick(['0', '0', '0', '2s', '20s']) };
    const sent = { headers, plan: this.#pick(PLANS) };
    const submit = async (): Promise<string> => {
      for (;;) {
        const { status, text } = await cluster.post(name, sent);
        if (status === 202) return (JSON.parse(text) as Status).id;
        await cluster.sleep(300);
      }
    };
    const [id, again = id] = await Promise.all([
      submit(),
      ...(this.#random.below(4) === 0 ? [submit()] : []),
    ]);
    if (id !== again) cluster.world.violation(`IDEMPOTENT: ${key} made two calls`);
    this.accepted.add(id);
    if (this.#random.below(3) > 0) return;
    await cluster.sleep(this.#pick([0, 2, 5, 300]));
    const { status, text } = await cluster.send(`${locationOf(id)}?wait=2s`, {
      method: this.#pick(['DELETE', 'DELETE', 'GET']),
    });
    if (status === 404) cluster.world.violation(`ENDS-ONCE: ${id} got a 202 and is not found`);
    const state = status === 200 ? (JSON.parse(text) as Status).state : 'waiting';
    if (state !== 'waiting' && state !== 'running') this.#shown.set(id, state);
  }

  #fault(): void {
    const { cluster, witness } = this;
    const { world, store } = cluster;
    const forMs = this.#pick([100, 1_000, 4_000]);
    const plane = this.#pick(world.planes);
    const leader = world.leader()?.process;
    const faults: Readonly<Record<string, () => unknown>> = {
      'kill the leader': () => leader?.kill(),
      'kill the leader again': () => leader?.kill(),
      'pause the leader': () => {
        leader?.pause();
        world.scheduler.after(2 * forMs, () => leader?.resume());
      },
      'kill a worker': () => this.#pick(world.workers).process?.kill(),
      'kill the store': () => store.kill(2 * forMs),
      'lose requests to the store': () => (store.lossPct = this.#pick([0, 10, 30])),
      'lose messages': () => (world.network.faults.lossPct = this.#pick([0, 0, 10])),
      [`kill ${plane.id}`]: () => {
        witness.fault(plane.id, forMs);
        plane.process?.kill();
      },
      [`pause ${plane.id}`]: () => {
        const { process } = plane;
        witness.fault(plane.id, 5 * forMs);
        process?.pause();
        world.scheduler.after(5 * forMs, () => process?.resume());
      },
      'kill everything': () => {
        if (this.#random.below(2) > 0) return;
        for (const { id } of world.planes) witness.fault(id, forMs);
        for (const { process } of [...world.replicas, ...world.workers, ...world.planes]) process?.kill();
        store.kill(forMs);
      },
    };
    const [name, inject] = this.#pick(Object.entries(faults));
    world.tell(name);
    inject();
    world.scheduler.after(forMs, () => cluster.startAll());
  }

  /** No call has an open record. */
  #isSettled(): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (isSettled: boolean): void => {
        following.stop();
        resolve(isSettled);
      };
      const following = this.cluster.store.memory.follow('call.*.*.open', 0, {
        onRecord: () => end(false),
        onCaughtUp: () => end(true),
        onError: () => end(false),
      });
    });
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#random.below(choices.length)] as T;
  }
}

export async function simulateCalls(seed: number): Promise<CallsResult> {
  const run = new FaultyRun(seed);
  const { cluster, witness } = run;
  const { world } = cluster;
  await cluster.run(() => run.play()).catch((error: unknown) => world.violation(explain(error)));
  return {
    violations: world.violations,
    story: world.trace.lines,
    accepted: run.accepted.size,
    takeovers: witness.takeovers,
    states: new Set(Array.from(witness.heads.values(), ({ state }) => state)),
  };
}
