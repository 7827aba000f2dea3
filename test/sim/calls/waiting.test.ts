/** How soon a request with `?wait` gets the end of its call, counted in round trips to the store. */
import { expect, it } from 'vitest';
import { callKey, isEndKey } from '../../../src/wire/call-codec.ts';
import type { SimDataPlane } from '../members.ts';
import { CallCluster, locationOf, type Sent, type Status } from './cluster.ts';

const CALLS = 15;
const DELAYED: Sent = { headers: { 'x-baton-delay': '1h' } };

class Waiting extends CallCluster {
  #onEnd: () => void = () => undefined;

  constructor() {
    super(1, { dataPlanes: 3 });
    this.store.onWrite = ({ key }) => {
      if (isEndKey(key)) this.#onEnd();
    };
  }

  play(script: () => Promise<void>): Promise<void> {
    return this.run(async () => {
      await this.deploy('job', { min: 1 });
      await this.status(await this.submit('job'), 30);
      await script();
    }, 3_600_000);
  }

  /** The last data plane. The first accepts the calls, and so runs them. */
  get waiter(): SimDataPlane | undefined {
    return this.world.planes.at(-1);
  }

  async wait(id: string): Promise<Status> {
    const { text } = await this.send(`${locationOf(id)}?wait=60s`, { via: this.waiter, patienceMs: 90_000 });
    return JSON.parse(text) as Status;
  }

  /**
   * The reads of the store, one after another, that fit between the write of a call's end and the response to
   * its waiting caller.
   */
  async roundTripsLate(sent: Sent, meanwhile?: (id: string) => Promise<unknown>): Promise<number> {
    const ended = new Promise<void>((resolve) => (this.#onEnd = resolve));
    const id = await this.submit('job', { ...sent, via: this.world.planes[0] });
    const caller = { isAnswered: false };
    const answered = this.wait(id).finally(() => (caller.isAnswered = true));
    const done = meanwhile?.(id);
    await ended;
    let trips = 0;
    for (; !caller.isAnswered; trips++) await this.send(locationOf(id), { via: this.world.planes[0] });
    expect(['waiting', 'running']).not.toContain((await answered).state);
    await done;
    return trips;
  }
}

/** The simulated network delays one message in twenty by dozens of round trips. */
async function medianOf(measure: () => Promise<number>): Promise<number | undefined> {
  const samples: number[] = [];
  while (samples.length < CALLS) samples.push(await measure());
  return samples.toSorted((a, b) => a - b)[CALLS >> 1];
}

const ENDS: Readonly<Record<string, (cluster: Waiting) => Promise<number>>> = {
  'a short call': (cluster) => cluster.roundTripsLate({}),
  'a call of seconds': (cluster) => cluster.roundTripsLate({ plan: [{ takesMs: 3_130 }] }),
  'a call that was retried': (cluster) => cluster.roundTripsLate({ plan: [{ status: 500 }, {}] }),
  'a dead letter': (cluster) => cluster.roundTripsLate({ plan: [{ status: 404 }] }),
  'a call that the API cancels': (cluster) =>
    cluster.roundTripsLate(DELAYED, (id) =>
      cluster.sleep(2_030).then(() => cluster.api('cancelCall', { id })),
    ),
};

it.each(Object.entries(ENDS))('the end of %s reaches its caller within four round trips', async (_, late) => {
  const cluster = new Waiting();
  await cluster.play(async () => expect(await medianOf(() => late(cluster))).toBeLessThanOrEqual(4));
});

it('a wait for a short call of another data plane reads the store twice', async () => {
  const cluster = new Waiting();
  const reads: string[] = [];
  cluster.store.onRead = (filter, process) => {
    if (process === cluster.waiter?.process) reads.push(filter);
  };
  const readsOfWait = async (): Promise<number> => {
    const id = await cluster.submit('job', { plan: [{ takesMs: 40 }], via: cluster.world.planes[0] });
    await cluster.wait(id);
    return reads.filter((filter) => filter === callKey(id)).length;
  };
  await cluster.play(async () => expect(await medianOf(readsOfWait)).toBe(2));
});

it('a short call runs where it was accepted, and only the start of its wait reads the store', async () => {
  const cluster = new Waiting();
  const reads: string[] = [];
  cluster.store.onRead = (filter) => void reads.push(filter);
  const readsOfCall = async (): Promise<number> => {
    const id = await cluster.submit('job', { plan: [{ takesMs: 40 }], via: cluster.waiter });
    expect(await cluster.wait(id)).toMatchObject({ state: 'succeeded' });
    return reads.filter((filter) => filter === callKey(id)).length;
  };
  await cluster.play(async () => {
    // In the simulated network, an order or a notice often overtakes the store's acknowledgement.
    const samples: number[] = [];
    while (samples.length < CALLS) samples.push(await readsOfCall());
    expect(Math.min(...samples)).toBe(1);
  });
});

it('a new leader sends the notice to a caller that began to wait before its term', async () => {
  const cluster = new Waiting();
  const failOver = async (): Promise<void> => {
    await cluster.sleep(1_000);
    cluster.world.leader()?.process?.kill();
    await cluster.sleep(1_000);
    for (const replica of cluster.world.replicas)
      if (replica.process?.alive !== true) cluster.world.startReplica(replica);
  };
  const late = (): Promise<number> => cluster.roundTripsLate({ plan: [{ takesMs: 12_300 }] }, failOver);
  await cluster.play(async () => expect(await medianOf(late)).toBeLessThanOrEqual(4));
});

it('a caller gets the end of its call without a leader', async () => {
  const cluster = new Waiting();
  await cluster.play(async () => {
    const id = await cluster.submit('job', { plan: [{ takesMs: 2_000 }] });
    await cluster.until('its start', () => cluster.runsOf(id).length > 0);
    for (const { process } of cluster.world.replicas) process?.kill();
    expect(await cluster.status(id, 5)).toMatchObject({ state: 'succeeded' });
  });
});
