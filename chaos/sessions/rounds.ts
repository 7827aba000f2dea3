/**
 * The rounds of the scenario `sessions`. Each function goes through a wave of load and a deployment, and
 * leaders are killed meanwhile.
 */
import type { Prng } from '../../src/lib/prng.ts';
import type { SessionsHistory } from '../verifiers/sessions.ts';
import { Clients, ENDLESS_MS, STEADY } from './clients.ts';
import { MAX_SANDBOXES, SUBJECTS, TIMES, type OpenStream, type SessionsCluster } from './cluster.ts';

/** They need all three sandboxes. */
const CROWD = 55;
/** Jobs outlast a scale-down after an election, and then the grace and their timeout. */
const JOB_MS = 45_000;
/** The scale has fallen by then. */
const FALL_MS = 10_000;
/** For a busy machine. */
const SLACK_MS = 3_000;
const POLL_MS = 100;

export class Rounds {
  readonly history: SessionsHistory = {
    streams: [],
    sessionRequests: [],
    deployments: [],
    faults: { shrinks: [], max: [], returns: [], follows: [], unblocked: [], zero: [] },
  };
  readonly #cluster: SessionsCluster;
  readonly #random: Prng;
  readonly #clients: readonly Clients[];

  constructor(cluster: SessionsCluster, random: Prng) {
    this.#cluster = cluster;
    this.#random = random;
    this.#clients = SUBJECTS.map((subject) => new Clients(cluster, subject, this.history));
  }

  async deployAll(): Promise<void> {
    for (const subject of SUBJECTS) await this.#cluster.deploy(subject);
  }

  /** It kills one leader. */
  async play(): Promise<void> {
    const cluster = this.#cluster;
    cluster.say('the load rises and falls');
    // Before, during or after the first scale-down.
    const killed = cluster.pause(2_000 + this.#random.below(FALL_MS)).then(() => cluster.killLeader());
    await Promise.all([
      killed,
      this.#forAll((clients) => clients.streamSteadily(this.#wave(clients, killed))),
    ]);
    cluster.say('the functions are deployed');
    await this.#forAll((clients) => this.#deployment(clients));
    cluster.say('the load ends');
    await this.#forAll((clients) => this.#expectSandboxes(clients, 'zero', 0, 2 * FALL_MS));
  }

  async #forAll(step: (clients: Clients) => Promise<void>): Promise<void> {
    await Promise.all(this.#clients.map(step));
  }

  /** A crowd comes twice. Jobs and sessions begin when it first leaves, on several sandboxes, and stay. */
  async #wave(clients: Clients, killed: Promise<void>): Promise<void> {
    const cluster = this.#cluster;
    const { name, hasSessions } = clients.subject;
    const crowd = await times(CROWD, () => clients.subscribe());
    if (!(await this.#holdsWithin(2 * FALL_MS, () => cluster.sandboxes(name) >= MAX_SANDBOXES)))
      throw new Error(`${name} did not scale up`);
    await cluster.pause(1_000);
    leave(crowd);
    // Its slots are free by then, and the scale has not fallen yet.
    await cluster.pause(400);
    const [responses, sessions] = await Promise.all([
      spread(() => clients.respond(JOB_MS)),
      hasSessions ? spread(() => clients.beginSession()) : [],
    ]);
    const jobs = [...responses.map(({ ended }) => ended), clients.call(JOB_MS), clients.call(JOB_MS)];
    // A new leader may start one sandbox above `max` before the workers have reported.
    await killed;
    await cluster.pause(FALL_MS);
    await this.#crowdReturns(clients);
    await Promise.all(jobs);
    leave(sessions);
    await this.#expectSandboxes(clients, 'shrinks', 1, STEADY.lastsMs + SLACK_MS + 1_000);
  }

  async #crowdReturns(clients: Clients): Promise<void> {
    const cluster = this.#cluster;
    const { name } = clients.subject;
    const { max, returns } = this.history.faults;
    const beganMs = cluster.now();
    const crowd = await times(CROWD, () => clients.subscribe());
    const waitedMs = Math.round(cluster.now() - beganMs);
    if (waitedMs > SLACK_MS || crowd.some(({ sandbox }) => sandbox === undefined))
      returns.push(`callers of ${name} failed or waited, for ${waitedMs} ms`);
    if (await this.#holdsWithin(2_000, () => cluster.sandboxes(name) > MAX_SANDBOXES))
      max.push(`${name} had ${cluster.sandboxes(name)} sandboxes`);
    leave(crowd);
  }

  /** The old sandbox has subscriptions, jobs that outlast the grace, and endless ones. */
  async #deployment(clients: Clients): Promise<void> {
    const cluster = this.#cluster;
    const { subject } = clients;
    const { follows, unblocked } = this.history.faults;
    const finiteMs = TIMES.timeoutMs - 2_000;
    const subscriptions = await times(2, () =>
      subject.hasSessions ? clients.beginSession() : clients.subscribe(),
    );
    const responses = await Promise.all([clients.respond(finiteMs), clients.respond(ENDLESS_MS)]);
    const ends = [...responses.map(({ ended }) => ended), clients.call(finiteMs), clients.call(ENDLESS_MS)];
    // The calls have begun by then.
    await cluster.pause(1_000);
    const beganMs = cluster.now();
    await cluster.deploy(subject);
    this.history.deployments.push({ function: subject.name, beganMs, endedMs: cluster.now() });
    const closed = subscriptions.map(({ ended }) => ended);
    if (subject.hasSessions && !(await this.#endWithin(2_000 + SLACK_MS, closed)))
      follows.push(`subscribers of ${subject.name} stayed with the old revision`);
    if (!(await this.#endWithin(TIMES.graceMs + TIMES.timeoutMs + 2 * SLACK_MS, [...ends, ...closed])))
      unblocked.push(`the old revision of ${subject.name} still has open streams`);
    leave([...subscriptions, ...responses]);
  }

  async #expectSandboxes(
    { subject: { name } }: Clients,
    rule: 'shrinks' | 'zero',
    most: number,
    withinMs: number,
  ): Promise<void> {
    const cluster = this.#cluster;
    if (!(await this.#holdsWithin(withinMs, () => cluster.sandboxes(name) <= most)))
      this.history.faults[rule].push(`${name} has ${cluster.sandboxes(name)} sandboxes after ${withinMs} ms`);
  }

  #endWithin(limitMs: number, ends: readonly Promise<unknown>[]): Promise<boolean> {
    let hasEnded = false;
    void Promise.allSettled(ends).then(() => (hasEnded = true));
    return this.#holdsWithin(limitMs, () => hasEnded);
  }

  async #holdsWithin(limitMs: number, isSo: () => boolean): Promise<boolean> {
    const endMs = this.#cluster.now() + limitMs;
    while (!isSo()) {
      if (this.#cluster.now() > endMs) return false;
      await this.#cluster.pause(POLL_MS);
    }
    return true;
  }
}

const times = <T>(count: number, begin: () => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, begin));

/** Opens a few streams, in at least two sandboxes. So a scale-down to one has to take a busy sandbox. */
async function spread(open: () => Promise<OpenStream>): Promise<OpenStream[]> {
  const streams = await times(3, open);
  while (new Set(streams.map(({ sandbox }) => sandbox)).size < 2) {
    if (streams.length === 20) throw new Error('all streams went to one sandbox');
    streams.push(await open());
  }
  return streams;
}

function leave(streams: readonly OpenStream[]): void {
  for (const stream of streams) stream.leave();
}
