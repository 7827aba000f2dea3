/** Replaces a function's only sandbox during long work, and records what one visitor a second gets. */
import type { UnaryMethod } from '../../../src/api/methods/types.ts';
import { writtenToWire } from '../../../src/api/resources/documents/document.ts';
import { explain, isTransient } from '../../../src/lib/errors.ts';
import { CallCluster } from '../calls/cluster.ts';
import { ARTIFACT } from '../clients.ts';
import type { Scripted } from '../sim-http.ts';

const name = 'shop';
/** Only revision 2 hangs, which serves before the command. */
export const HANGS: Scripted = { takesMs: 1e9, mayTimeOut: true };
/** The keys of a function without `stopFirst` that fits only once. */
export const NO_ROOM = { stopFirst: undefined, resources: { memoryMiB: 40_000 } };

export interface Work {
  readonly kind: 'GET' | 'POST' | 'call';
  readonly does: Scripted;
  /** The interval at which it begins again. Then it has done so for a minute before the command. */
  readonly everyMs?: number;
}

export interface Handover {
  readonly keys?: object;
  readonly work?: Work;
  readonly command?: 'deploy' | 'rollback' | 'traffic' | 'restart' | 'secret' | 'drain';
  /** From SIGTERM to the program's exit. */
  readonly exitMs?: number;
  /** The leader is killed this long after the command began. */
  readonly killsLeaderMs?: number;
  /** The function's status is read this long after the command began. */
  readonly readsStatusMs?: number;
}

type Counts = Record<string, number>;

export interface Outcome {
  /** `done`, or the command's error. */
  result: string;
  commandMs: number;
  /** By status. */
  readonly visitors: Counts;
  longestWaitMs: number;
  /** By status, or `cut`, or for queued calls by their attempts. */
  readonly works: Counts;
  /** From the status, with `readsStatusMs`. */
  waitingFor?: readonly string[] | undefined;
}

function count(into: Counts, key: string): void {
  into[key] = (into[key] ?? 0) + 1;
}

class Shop extends CallCluster {
  readonly outcome: Outcome = { result: '', commandMs: 0, visitors: {}, longestWaitMs: 0, works: {} };
  readonly #handover: Handover;
  readonly #open: Promise<void>[] = [];
  #sent = 0;
  #isOver = false;

  constructor(handover: Handover) {
    const replicas = handover.killsLeaderMs === undefined ? 1 : 3;
    const workers = handover.command === 'drain' ? 2 : 1;
    super(1, { replicas, workers, dataPlanes: 2, startMs: 300, lyingDisks: false });
    this.#handover = handover;
  }

  async play(): Promise<void> {
    const { world, outcome } = this;
    const { work, exitMs = 3, killsLeaderMs, readsStatusMs } = this.#handover;
    await this.sleep(4_000);
    await this.#deploy('1');
    await this.sleep(1_000);
    await this.#deploy('2');
    await this.#request('GET', '');
    world.sandboxes.drainMs = exitMs;
    world.sandboxes.script = (_name, { target }, revision) =>
      target.includes('work') && (work?.does !== HANGS || revision === 2) ? (work?.does ?? {}) : {};
    if (work !== undefined) void this.#repeat(work.everyMs, () => this.#work(work));
    await this.sleep(work?.everyMs === undefined ? 2_000 : 61_000);
    void this.#repeat(1_000, () => this.#visit());
    if (killsLeaderMs !== undefined)
      void this.sleep(killsLeaderMs).then(() => world.leader()?.process?.kill());
    if (readsStatusMs !== undefined) void this.sleep(readsStatusMs).then(() => this.#readStatus());
    const sinceMs = world.nowMs;
    outcome.result = await this.#command();
    outcome.commandMs = world.nowMs - sinceMs;
    await this.sleep(2_000);
    this.#isOver = true;
    await Promise.race([Promise.all(this.#open), this.sleep(180_000)]);
  }

  async #readStatus(): Promise<void> {
    this.outcome.waitingFor = (await this.api('getFunction', { name })).scale?.waitingFor;
  }

  async #command(): Promise<string> {
    const { served } = this.world.sandboxes;
    const secrets = [{ key: 'A', asFile: false, value: Buffer.from('new') }];
    const { command = 'deploy' } = this.#handover;
    if (command === 'deploy') return this.#deploy('3');
    if (command === 'rollback') return this.#call('rollbackFunction', {});
    if (command === 'traffic') return this.#call('routeFunction', { traffic: { 1: 100 }, tags: {} });
    if (command === 'restart') return this.#call('restartFunction', {});
    if (command === 'secret') return this.#call('setSecrets', { secrets, stage: false, trial: true });
    const [[address = '', old] = []] = served;
    await this.api('drainWorker', { worker: old?.process.id ?? '' });
    await this.until('the exit', () => !served.has(address), 1e6);
    return 'done';
  }

  #deploy(VERSION: string): Promise<string> {
    const keys = { stopFirst: true, max: 1, env: { VERSION }, ...this.#handover.keys };
    const document = { name, artifact: ARTIFACT, entry: 'index.mjs', ...keys };
    return this.#call('putFunction', { function: writtenToWire(document), trial: true });
  }

  /** Repeats the request under a new leader, as the client does. */
  async #call(method: UnaryMethod, fields: object): Promise<string> {
    const request = { name, requestId: `0-c${++this.#sent}`, ...fields };
    for (; ; await this.sleep(200)) {
      const { service, process } = this.world.leader() ?? {};
      const killed = new Promise<undefined>((resolve) => process?.onExit(() => resolve(undefined)));
      const sent = service?.call(method, request, false).then(() => 'done');
      const reply = await Promise.race([sent, killed]).catch((error: unknown) =>
        isTransient(error) && error.code !== 'timeout' ? undefined : explain(error),
      );
      if (reply !== undefined) return reply;
    }
  }

  async #repeat(everyMs: number | undefined, action: () => Promise<void>): Promise<void> {
    while (!this.#isOver) {
      this.#open.push(action());
      if (everyMs === undefined) return;
      await this.sleep(everyMs);
    }
  }

  async #visit(): Promise<void> {
    const { outcome, world } = this;
    const sinceMs = world.nowMs;
    count(outcome.visitors, await this.#request('GET', '', 0));
    outcome.longestWaitMs = Math.max(outcome.longestWaitMs, world.nowMs - sinceMs);
  }

  async #work({ kind }: Work): Promise<void> {
    const { works } = this.outcome;
    if (kind !== 'call') return count(works, await this.#request(kind, '?work'));
    const id = await this.submit(`${name}/?work`);
    await this.until('its end', async () => /succ|fail/.test((await this.status(id)).state), 1e9);
    count(works, `${(await this.status(id)).attempts} attempt`);
  }

  /** @param plane by default, the two data planes take turns */
  #request(method: string, query: string, plane: number = ++this.#sent % 2): Promise<string> {
    return new Promise((resolve) => {
      const request = { method, target: `/function/${name}/${query}`, headers: [], remoteAddress: 'client' };
      this.world.planes[plane]?.front.receive(request, (status, _headers, body) => {
        if (body === undefined || body instanceof Uint8Array) return resolve(`${status}`);
        body.start({ write: () => true, end: () => resolve(`${status}`), fail: () => resolve('cut') });
      });
    });
  }
}

export async function playHandover(handover: Handover): Promise<Outcome> {
  const shop = new Shop(handover);
  await shop.run(() => shop.play(), 3_600_000);
  if (shop.world.violations.length > 0) throw new Error(shop.world.violations.join('\n'));
  return shop.outcome;
}
