/**
 * Databases shut out one host each, which keeps responding. Meanwhile, another database is down for all
 * hosts.
 *
 * A firewall refuses one host's connections to one port of a database, and drops those to another. Each port
 * has functions with a `min` of 0, 1 and 2, which get one request a second and wait 3 s for a connection, and
 * one that connects while it loads. Each of three rounds has two such faults of two minutes, with separate
 * databases and functions: one of the leader's host, and one of a follower's. The outage for all hosts lasts
 * five minutes.
 *
 *   refused, dropped         at most 10 requests of a function fail, or 15 if packets are dropped, besides
 *                            chance with `min: 2` (../hosts/failures-before-verdict.ts)
 *   named, deployed          `baton status` names the host within a minute, and a new revision of each
 *                            function is deployed
 *   blameless, starts, back  the outage is blamed on no host, each function gets at most five starts, and no
 *                            request fails after it
 *
 * test/sim/bad-host has the same faults in the simulator, and the return to a repaired host.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { systemClock } from '../../src/os/clock.ts';
import { explain } from '../../src/lib/errors.ts';
import { holdsWithin } from '../../src/lib/waiting.ts';
import { pick } from '../draw.ts';
import { DATABASE_CLIENT, shutOut, startDatabase, type Database } from '../hosts/database.ts';
import { countedFailures, type EndedRequest } from '../hosts/failures-before-verdict.ts';
import type { HostPlay } from '../hosts/play.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';

/** Each has two faults. */
const ROUNDS = 3;
const SECONDS = { usual: { fault: 120, outage: 300 }, short: { fault: 25, outage: 20 } };
const WARM_UP_SECONDS = 6;
/** Between the beginnings of faults, because all hosts start their sandboxes on the same processors. */
const STAGGER_MS = 10_000;
/** With dropped packets, a verdict waits for two connect timeouts. */
const MOST_FAILURES = { refused: 10, dropped: 15 } as const;
const MOST_STARTS = 5;
const NAMED_MS = 60_000;

interface Client {
  readonly name: string;
  readonly min: number;
  readonly port: number;
  /** It gets no requests, so the trial of its next revision is the first to meet the fault. */
  readonly isEager?: true;
}

/** A database with functions of its own. */
interface Group {
  readonly database: Database;
  /** Each function begins with a sandbox there. */
  readonly victim: HostMachine;
  readonly clients: readonly Client[];
}

type Figure = readonly [subject: string, value: number];

function atMost(figures: readonly Figure[], limit: number, unit: string): Verdict {
  const values = figures.map(([, value]) => value).sort((a, b) => a - b);
  const wrong = figures.flatMap(([subject, value]) => (value > limit ? `${subject}: ${value} ${unit}` : []));
  const median = values[Math.floor(values.length / 2)];
  return verdict(
    values.length === 0 ? ['nothing was measured'] : wrong,
    `${unit}: median ${median} of ${values.length}, at most ${values.at(-1)}; the limit is ${limit}`,
  );
}

export async function refuseHosts(play: HostPlay): Promise<Record<string, Verdict>> {
  const { testbed, api } = play.stage;
  const file = join(testbed.directory, 'client.mjs');
  writeFileSync(file, DATABASE_CLIENT);
  await testbed.baton(['deploy', file, '--no-trial']);
  const { spec } = await api.call('getFunction', { name: 'client' });
  const run = new DatabaseRun(play, {
    artifact: spec?.artifact,
    entry: spec?.entry,
  });
  const group = await run.arrange(await play.stage.untilWhole());
  const [outage] = await Promise.all([
    run.shutOutAll(group),
    play.stage.pause(STAGGER_MS).then(() => play.repeat(ROUNDS, ['leader'], () => run.round())),
  ]);
  const failuresIf = (fault: keyof typeof MOST_FAILURES): Verdict =>
    atMost(
      run.failures.filter(([name]) => name.startsWith(fault)),
      MOST_FAILURES[fault],
      'failed requests',
    );
  return {
    refused: failuresIf('refused'),
    dropped: failuresIf('dropped'),
    named: atMost(run.namedMs, NAMED_MS, 'ms until status named the host'),
    deployed: verdict(run.failedDeployments, 'each deployment during a fault succeeded'),
    ...outage,
  };
}

class DatabaseRun {
  readonly failures: Figure[] = [];
  readonly namedMs: Figure[] = [];
  readonly failedDeployments: string[] = [];
  readonly #play: HostPlay;
  readonly #code: object;
  readonly #seconds: (typeof SECONDS)['usual'];
  #groups = 0;
  #revisions = 0;

  constructor(play: HostPlay, code: object) {
    this.#play = play;
    this.#code = code;
    this.#seconds = play.options.isShort === true ? SECONDS.short : SECONDS.usual;
  }

  /** One fault of the leader's host, and one of a follower's. */
  async round(): Promise<void> {
    const { stage, random } = this.#play;
    const leader = await stage.untilWhole();
    const first = await this.arrange(leader);
    const second = await this.arrange(pick(random, stage.testbed.othersThan(leader)));
    await Promise.all([
      this.#shutOutOne(first, 'leader'),
      stage.pause(STAGGER_MS).then(() => this.#shutOutOne(second, 'follower')),
    ]);
  }

  async #shutOutOne(group: Group, role: string): Promise<void> {
    const { chronicle, api } = this.#play.stage;
    const { database, victim, clients } = group;
    const isNamed = async (): Promise<boolean> => {
      const { problems } = await api.call('getStatus', { brief: true });
      return problems.some(
        ({ kind, message }) => kind === 'avoided' && message.includes(`(${victim.worker})`),
      );
    };
    await this.#warmUp(group);
    if (await isNamed()) throw new Error(`status named ${victim.name} before its fault`);
    const over = chronicle.fault('host-database', `${victim.name} (${role})`);
    const repair = await shutOut(database, [victim]);
    const fromMs = chronicle.now();
    const failures = this.#call(clients, this.#seconds.fault);
    const wasNamed = await holdsWithin(systemClock, isNamed, { everyMs: 500, timeoutMs: NAMED_MS });
    this.namedMs.push([victim.name, wasNamed ? Math.round(chronicle.now() - fromMs) : Infinity]);
    for (const client of clients)
      await this.#deploy(client).catch((error: unknown) => this.failedDeployments.push(explain(error)));
    this.failures.push(...(await failures));
    over(await repair());
    await Promise.all(clients.map(({ name }) => api.deleteFunction(name)));
  }

  async shutOutAll(group: Group): Promise<Record<string, Verdict>> {
    const { stage } = this.#play;
    const { outage } = this.#seconds;
    const clients = group.clients.filter(({ isEager }) => !isEager);
    await this.#warmUp(group);
    stage.progress(`a database is down for all hosts for ${outage} s`);
    const query = { kinds: ['placed', 'host-avoided'], function: '' };
    let page = await stage.api.call('listEvents', { ...query, after: 0, afterTerm: 0 });
    const over = stage.chronicle.fault('database-down', 'all hosts');
    const repair = await shutOut(group.database, stage.testbed.hosts);
    const callAfterRepair = async (): Promise<Figure[]> => {
      await stage.pause(outage * 1_000);
      over(await repair());
      return this.#call(clients, 2 * WARM_UP_SECONDS);
    };
    const calls = Promise.all([callAfterRepair(), this.#call(clients, outage)]);
    const rows: (typeof page.rows)[number][] = [];
    let after: Figure[] | undefined;
    // The leader keeps only its latest events.
    while (after === undefined) {
      [after] = await Promise.race([calls, stage.pause(5_000).then(() => [])]);
      page = await stage.api.call('listEvents', { ...query, after: page.seq, afterTerm: page.term });
      rows.push(...page.rows.filter((row) => clients.some(({ name }) => name === row.function)));
    }
    const starts = clients.map(({ name }): Figure => [
      name,
      rows.filter((row) => row.kind === 'placed' && row.function === name).length,
    ]);
    const blamed = rows.flatMap(({ kind, subject, message }) =>
      kind === 'placed' ? [] : `${subject} avoids ${message}`,
    );
    return {
      blameless: verdict(blamed, 'the outage for all hosts was blamed on none'),
      starts: atMost(starts, MOST_STARTS, 'starts during the outage'),
      back: atMost(after, 0, 'failed requests after the outage'),
    };
  }

  async arrange(victim: HostMachine): Promise<Group> {
    const { stage, functions, random } = this.#play;
    const database = await startDatabase();
    const number = ++this.#groups;
    const clients = Object.entries(database).flatMap(([fault, port]): Client[] => [
      { name: `${fault}${number}-eager`, min: 1, port, isEager: true },
      ...[0, 1, 2].map((min) => ({ name: `${fault}${number}-min-${min}`, min, port })),
    ]);
    const placeOn = async (hosts: readonly HostMachine[], some: readonly Client[]): Promise<void> => {
      await functions.confineTo(hosts);
      await Promise.all(some.map((client) => this.#deploy(client)));
      await this.#call(some, 1);
      for (const host of hosts)
        await stage.until(`the functions run on ${host.name}`, () => this.#runOn(host, some));
    };
    const other = pick(random, stage.testbed.othersThan(victim));
    const pairs = clients.filter(({ min }) => min === 2);
    const singles = clients.filter(({ min }) => min < 2);
    await placeOn([victim, other], pairs);
    await placeOn([victim], singles);
    await functions.confineTo(stage.testbed.hosts);
    return { database, victim, clients };
  }

  async #runOn({ worker }: HostMachine, clients: readonly Client[]): Promise<boolean> {
    const { rows } = await this.#play.stage.api.call('listSandboxes', {});
    const ready = rows.filter((row) => row.worker === worker && row.state === 'ready');
    return clients.every(({ name }) => ready.some((row) => row.function === name));
  }

  async #warmUp({ clients, victim }: Group): Promise<void> {
    const failed = (await this.#call(clients, WARM_UP_SECONDS)).find(([, count]) => count > 0);
    if (failed !== undefined) throw new Error(`${failed[0]} failed before the fault`);
    if (!(await this.#runOn(victim, clients)))
      throw new Error(`a function left ${victim.name} before the fault`);
  }

  #deploy({ name, min, port, isEager }: Client): Promise<unknown> {
    const env = {
      DATABASE_PORT: `${port}`,
      REVISION: `${++this.#revisions}`,
      ...(isEager && { EAGER: '1' }),
    };
    const document = { name, min, env, startTimeoutMs: 10_000, ...this.#code };
    return this.#play.stage.api.putFunction(document, { ifGeneration: undefined, trial: true });
  }

  /** One request a second for each function, each through any host. @returns the failures of each */
  #call(clients: readonly Client[], seconds: number): Promise<Figure[]> {
    const { stage, random } = this.#play;
    const { chronicle, testbed } = stage;
    const send = async (name: string, second: number): Promise<EndedRequest> => {
      await stage.pause(second * 1_000);
      const sentMs = chronicle.now();
      const host = pick(random, testbed.hosts);
      const { failure } = await stage.request(host, `/function/${name}`);
      chronicle.ended(chronicle.now(), failure === '', chronicle.now() - sentMs);
      return { via: host.name, sentMs, endedMs: chronicle.now(), hasFailed: failure !== '' };
    };
    const called = clients.filter(({ isEager }) => !isEager);
    return Promise.all(
      called.map(async ({ name, min }): Promise<Figure> => {
        const results = await Promise.all(Array.from({ length: seconds }, (_, second) => send(name, second)));
        return [name, countedFailures(results, min)];
      }),
    );
  }
}
