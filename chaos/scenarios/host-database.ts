/** The database shuts out one host, which keeps responding. At the end, it is down for all hosts. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { systemClock } from '../../src/adapters/system/clock.ts';
import { explain } from '../../src/lib/errors.ts';
import { holdsWithin } from '../../src/lib/waiting.ts';
import { pick } from '../draw.ts';
import { DATABASE_CLIENT, DATABASE_PORTS, shutOut, startDatabase } from '../hosts/database.ts';
import type { Aim, HostPlay } from '../hosts/play.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';

const ROUNDS = 5;
const SECONDS = { usual: { fault: 120, outage: 300 }, short: { fault: 25, outage: 20 } };
const WARM_UP_SECONDS = 6;
const MOST_FAILURES = 10;
const MOST_STARTS = 5;
const NAMED_MS = 60_000;

interface Client {
  readonly name: string;
  readonly min: number;
  readonly port: number;
  readonly isEager?: true;
}

const CLIENTS: readonly Client[] = Object.entries(DATABASE_PORTS).flatMap(([fault, port]) =>
  [0, 1, 2].map((min) => ({ name: `${fault}-min-${min}`, min, port })),
);
/** They get no requests, so the trial of their next revision is the first to meet the fault. */
const EAGER_CLIENTS: readonly Client[] = Object.entries(DATABASE_PORTS).map(([fault, port]) => ({
  name: `${fault}-eager`,
  min: 1,
  port,
  isEager: true,
}));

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
  await startDatabase();
  const file = join(testbed.directory, 'client.mjs');
  writeFileSync(file, DATABASE_CLIENT);
  await testbed.baton(['deploy', file, '--no-trial']);
  const { spec } = await api.call('getFunction', { name: 'client' });
  const run = new DatabaseRun(play, { artifact: spec?.artifact, entry: spec?.entry });
  await play.repeat(ROUNDS, ['leader', 'follower'], (aim) => run.shutOutOne(aim));
  const failuresIf = (fault: string): Verdict =>
    atMost(
      run.failures.filter(([name]) => name.startsWith(fault)),
      MOST_FAILURES,
      'failed requests',
    );
  return {
    refused: failuresIf('refused'),
    dropped: failuresIf('dropped'),
    named: atMost(run.namedMs, NAMED_MS, 'ms until status named the host'),
    deployed: verdict(run.failedDeployments, 'each deployment during a fault succeeded'),
    ...(await run.shutOutAll()),
  };
}

class DatabaseRun {
  readonly failures: Figure[] = [];
  readonly namedMs: Figure[] = [];
  readonly failedDeployments: string[] = [];
  readonly #play: HostPlay;
  readonly #code: object;
  readonly #seconds: (typeof SECONDS)['usual'];
  #revisions = 0;

  constructor(play: HostPlay, code: object) {
    this.#play = play;
    this.#code = code;
    this.#seconds = play.options.isShort === true ? SECONDS.short : SECONDS.usual;
  }

  async shutOutOne(aim: Aim): Promise<void> {
    const { stage, random } = this.#play;
    const { chronicle, testbed, api } = stage;
    const leader = await stage.untilWhole();
    const victim = aim === 'leader' ? leader : pick(random, testbed.othersThan(leader));
    const clients = [...EAGER_CLIENTS, ...CLIENTS];
    await this.#arrange(clients, victim);
    const over = chronicle.fault('host-database', `${victim.name} (${aim})`);
    const repair = await shutOut([victim]);
    const fromMs = chronicle.now();
    const failures = this.#call(this.#seconds.fault);
    const isNamed = async (): Promise<boolean> => {
      const { problems } = await api.call('getStatus', { brief: true });
      return problems.some(
        ({ kind, message }) => kind === 'avoided' && message.includes(`(${victim.worker})`),
      );
    };
    const wasNamed = await holdsWithin(systemClock, isNamed, { everyMs: 500, timeoutMs: NAMED_MS });
    this.namedMs.push([victim.name, wasNamed ? Math.round(chronicle.now() - fromMs) : Infinity]);
    for (const client of clients)
      await this.#deploy(client).catch((error: unknown) => this.failedDeployments.push(explain(error)));
    this.failures.push(...(await failures));
    over(await repair());
    await Promise.all(clients.map(({ name }) => api.deleteFunction(name)));
  }

  async shutOutAll(): Promise<Record<string, Verdict>> {
    const { stage } = this.#play;
    stage.progress(`the database is down for all hosts for ${this.#seconds.outage} s`);
    await this.#arrange(CLIENTS, await stage.untilWhole());
    const query = { after: 0, afterTerm: 0, kinds: ['placed', 'host-avoided'], function: '' };
    const last = (await stage.api.call('listEvents', query)).rows.at(-1);
    const over = stage.chronicle.fault('database-down', 'all hosts');
    const repair = await shutOut(stage.testbed.hosts);
    const during = this.#call(this.#seconds.outage);
    await stage.pause(this.#seconds.outage * 1_000);
    over(await repair());
    const [after] = await Promise.all([this.#call(2 * WARM_UP_SECONDS), during]);
    const { rows } = await stage.api.call('listEvents', {
      ...query,
      after: last?.seq ?? 0,
      afterTerm: last?.term ?? 0,
    });
    const starts = CLIENTS.map(({ name }): Figure => [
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

  /** Gives each function a working sandbox on the victim. */
  async #arrange(clients: readonly Client[], victim: HostMachine): Promise<void> {
    const { stage, functions, random } = this.#play;
    await functions.confineTo([victim]);
    for (const client of clients) if (client.min < 2) await this.#deploy(client);
    await functions.confineTo([victim, pick(random, stage.testbed.othersThan(victim))]);
    for (const client of clients) if (client.min === 2) await this.#deploy(client);
    const failed = (await this.#call(WARM_UP_SECONDS)).find(([, count]) => count > 0);
    if (failed !== undefined) throw new Error(`${failed[0]} failed before the fault`);
    const { rows } = await stage.api.call('listSandboxes', {});
    for (const { name } of clients)
      if (!rows.some((row) => row.function === name && row.worker === victim.worker))
        throw new Error(`${name} has no sandbox on ${victim.name}`);
    await functions.confineTo(stage.testbed.hosts);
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
  #call(seconds: number): Promise<Figure[]> {
    const { stage, random } = this.#play;
    const { chronicle, testbed } = stage;
    const fails = async (name: string, second: number): Promise<boolean> => {
      await stage.pause(second * 1_000);
      const sentMs = chronicle.now();
      const { failure } = await stage.request(pick(random, testbed.hosts), `/function/${name}`);
      chronicle.ended(chronicle.now(), failure === '', chronicle.now() - sentMs);
      return failure !== '';
    };
    return Promise.all(
      CLIENTS.map(async ({ name }): Promise<Figure> => {
        const results = await Promise.all(
          Array.from({ length: seconds }, (_, second) => fails(name, second)),
        );
        return [name, results.filter(Boolean).length];
      }),
    );
  }
}
