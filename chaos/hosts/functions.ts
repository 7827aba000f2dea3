/** The functions of scenarios with whole hosts. Each fault gets new ones, placed so that it hits them. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { Obstacle } from '../../src/lib/waiting.ts';
import { SINK_URL } from './sink.ts';
import type { HostStage } from './stage.ts';

/** One is called each second, so it has no sandbox at its next turn. */
export const COLD_FUNCTIONS = 15;
export const SHORT_LIVED = { stableWindowMs: 1_000, scaleToZeroGraceMs: 0 } as const;
const CONCURRENCY = 4;
const SLOW_KEY_MS = 200;

/**
 * Responds with its name, and with 409 above its concurrency limit. It reports the start of a tick, and of a
 * request with a query.
 */
const HANDLER = `const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
let open = 0;
export default async (request, env) => {
  const { pathname, search } = new URL(request.url);
  if (pathname.includes('/keys/')) return serveKey(request);
  const tick = request.headers.get('x-baton-tick');
  const subject = tick === null ? search.slice(1) : Date.parse(tick);
  await request.text();
  if (subject) await fetch('${SINK_URL}/' + env.BATON_FUNCTION + '/' + subject + '?' + env.BATON_SANDBOX);
  if (pathname.endsWith('/slow')) await pause(3000);
  if (pathname.endsWith('/events')) {
    const pull = (stream) => pause(200).then(() => stream.enqueue(Buffer.from('data: x\\n\\n')));
    return new Response(new ReadableStream({ pull }), { headers: { 'content-type': 'text/event-stream' } });
  }
  const isOver = ++open > Number(env.LIMIT);
  if (env.LIMIT) await pause(20);
  open--;
  return new Response(env.BATON_FUNCTION, { status: isOver ? 409 : 200 });
};
`;

const BEAT = `const url = '${SINK_URL}/' + process.env.BATON_FUNCTION + '/beat?' + process.env.BATON_SANDBOX;
setInterval(() => http.get(url, (response) => response.resume()).on('error', () => {}), 200);`;

/** The names of one fault's functions. */
export interface Cast {
  /** `min: 2`, with one sandbox on the victim. */
  readonly pair: string;
  /** Its only sandbox is on the victim. */
  readonly only: string;
  /** Has a concurrency limit. The victim's data plane owns it, and its sandbox is on another host. */
  readonly limited: string;
  /** Like `limited`, for requests for keys: their bursts would take the slots of timed requests. */
  readonly limitedKeys: string;
  /** Gets calls, and a tick each second, on another host. */
  readonly called: string;
  /** A background process on the victim. */
  readonly job: string;
}

export class Functions {
  readonly #stage: HostStage;
  readonly #code: object;
  #names = 0;

  private constructor(stage: HostStage, code: object) {
    this.#stage = stage;
    this.#code = code;
  }

  /** Uploads the handler, and deploys the cold functions. */
  static async create(stage: HostStage): Promise<Functions> {
    const file = join(stage.testbed.directory, 'handler.mjs');
    writeFileSync(file, `const serveKey = ${stage.store.handler(SLOW_KEY_MS)};\n${HANDLER}`);
    await stage.testbed.baton(['deploy', file, '--no-trial']);
    const { spec } = await stage.api.call('getFunction', { name: 'handler' });
    const functions = new Functions(stage, { artifact: spec?.artifact, entry: spec?.entry });
    const names = Array.from({ length: COLD_FUNCTIONS }, (_, i) => `cold-${i}`);
    await Promise.all(names.map((name) => functions.#put(name, SHORT_LIVED)));
    return functions;
  }

  async arrange(victim: HostMachine, other: HostMachine): Promise<Cast> {
    await this.confineTo([victim]);
    const [only, job] = await Promise.all([
      this.#place('only', {}, [victim], victim),
      this.#place(
        'job',
        { processes: { beat: { command: ['node', '-e', BEAT], graceMs: 100 } }, web: false },
        [victim],
      ),
    ]);
    await this.confineTo([other]);
    const triggers = [{ every: '1s', overlap: 'allow', missed: 'all' }];
    const [called, limited, limitedKeys] = await Promise.all([
      this.#place('called', { min: 1, triggers }, [other], other),
      this.#placeLimited(victim, other),
      this.#placeLimited(victim, other),
    ]);
    await this.confineTo([victim, other]);
    const pair = await this.#place('pair', { min: 2, placement: 'round-robin' }, [victim, other], other);
    await this.confineTo(this.#stage.testbed.hosts);
    // The queue may still be electing its leader after the last repair, and a schedule begins only with it.
    await this.#stage.until(`${called} gets ticks`, () => this.#stage.sink.hasReportsOf(called));
    return { pair, only, limited, limitedKeys, called, job };
  }

  async remove(cast: Cast): Promise<void> {
    await Promise.all(Object.values(cast).map((name: string) => this.#stage.api.deleteFunction(name)));
  }

  /** New sandboxes start only on these hosts. */
  async confineTo(hosts: readonly HostMachine[]): Promise<void> {
    const { api, testbed } = this.#stage;
    const cordon = (host: HostMachine): Promise<unknown> =>
      api.call('setCordon', { worker: host.worker, on: !hosts.includes(host) });
    await this.#stage.until('the cordons are set', () => Promise.all(testbed.hosts.map(cordon)));
  }

  /** The data plane with the first request usually becomes the owner. */
  #placeLimited(owner: HostMachine, host: HostMachine): Promise<string> {
    const { api } = this.#stage;
    const keys = { concurrency: CONCURRENCY, max: 3, env: { LIMIT: `${CONCURRENCY}` } };
    return this.#stage.until(`${owner.dataPlane} is an owner`, async () => {
      const name = await this.#place('limited', keys, [host], owner);
      const { rows } = await api.call('listEvents', {
        after: 0,
        afterTerm: 0,
        kinds: ['owner'],
        function: name,
      });
      const message = rows.at(-1)?.message ?? '';
      if (message.includes(owner.dataPlane)) return name;
      await api.deleteFunction(name);
      return new Obstacle(message);
    });
  }

  /**
   * Deploys functions until one has a sandbox on each of the hosts.
   * @param via gets its first request
   * @returns its name
   */
  #place(role: string, keys: object, hosts: readonly HostMachine[], via?: HostMachine): Promise<string> {
    const stage = this.#stage;
    const wanted = hosts
      .map(({ worker }) => worker)
      .sort()
      .join(' and ');
    return stage.until(`${role} runs on ${wanted}`, async () => {
      const name = `${role}-${++this.#names}`;
      await this.#put(name, keys);
      const workers = await stage.until(`${name} runs`, async () => {
        const failure = via && (await stage.request(via, `/function/${name}`)).failure;
        if (failure) return new Obstacle(failure);
        const { rows } = await stage.api.call('listSandboxes', {});
        const own = rows.filter((row) => row.function === name && ['ready', 'running'].includes(row.state));
        return (
          own.length >= hosts.length &&
          own
            .map(({ worker }) => worker)
            .sort()
            .join(' and ')
        );
      });
      if (workers === wanted) return name;
      await stage.api.deleteFunction(name);
      return new Obstacle(`it ran on ${workers}`);
    });
  }

  #put(name: string, keys: object): Promise<unknown> {
    return this.#stage.api.putFunction(
      { name, ...this.#code, ...keys },
      { ifGeneration: undefined, trial: false },
    );
  }
}
