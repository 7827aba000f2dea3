/**
 * Clients of asynchronous calls. They submit through all data planes, repeat with an `Idempotency-Key` until
 * the 202, and watch or cancel some calls.
 */
import { Agent, type Dispatcher } from 'undici';
import { BatonError, explain } from '../../src/lib/errors.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { pick } from '../draw.ts';
import type { Play } from '../play.ts';
import { isFinal, type CallStatus } from '../verifiers/calls.ts';
import type { Work } from './run-journal.ts';

const CLIENTS = 32;
/** Per client: together at most 400 calls a second. */
const EVERY_MS = 80;
const RETRY_MS = 200;
const PATIENCE_MS = 120_000;
/** Longer than a leader waits for a silent data plane. */
const LONG_MS = 18_000;
const LARGE_BYTES = 921_600;
/**
 * Each client sends one large body, and asks for one large result, in this many calls. They do so in a burst.
 */
const LARGE_EVERY = 100;

export class CallClients {
  /** The function of each call that got a 202. */
  readonly accepted: Map<string, string> = new Map();
  readonly shown: [id: string, state: string][] = [];
  /** Responses that no fault allows. */
  readonly wrong: string[] = [];
  readonly #largeResults: string[] = [];
  readonly #play: Play;
  readonly #agent = new Agent({ headersTimeout: 30_000 });
  readonly #tasks = new Set<Promise<void>>();
  #requests = 0;
  #isStopped = false;

  constructor(play: Play) {
    this.#play = play;
  }

  /** @param functions drawn with equal chances */
  start(functions: readonly string[], random: Prng): void {
    for (let client = 0; client < CLIENTS; client++)
      this.#spawn(this.#submitAll(client, functions, random.fork(`client ${client}`)));
  }

  /** Resolves when each submit has its 202. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    while (this.#tasks.size > 0) await Promise.all(this.#tasks);
  }

  async close(): Promise<void> {
    this.#isStopped = true;
    await this.#agent.destroy();
  }

  /** Calls that do not exist are left out. */
  async statuses(ids: Iterable<string>): Promise<Map<string, CallStatus>> {
    const statuses = new Map<string, CallStatus>();
    const left = [...ids].values();
    const read = async (): Promise<void> => {
      for (const id of left) {
        const { status, text } = await this.#send({ method: 'GET', path: locationOf(id) });
        if (status === 200) statuses.set(id, JSON.parse(text) as CallStatus);
      }
    };
    await Promise.all(Array.from({ length: CLIENTS }, read));
    return statuses;
  }

  /**
   * Adds each one that is incomplete to {@link wrong}.
   * @returns the number of large results of calls that succeeded
   */
  async checkLargeResults(statuses: ReadonlyMap<string, CallStatus>): Promise<number> {
    const ids = this.#largeResults.filter((id) => statuses.get(id)?.state === 'succeeded');
    for (const id of ids) {
      const { text } = await this.#send({ method: 'GET', path: `${locationOf(id)}/result` });
      if (text.length !== LARGE_BYTES)
        this.wrong.push(`the result of ${id} has ${text.length} of ${LARGE_BYTES} bytes`);
    }
    return ids.length;
  }

  #spawn(work: Promise<void>): void {
    const task = work
      .catch((error: unknown) => void this.wrong.push(explain(error)))
      .finally(() => this.#tasks.delete(task));
    this.#tasks.add(task);
  }

  async #submitAll(client: number, functions: readonly string[], random: Prng): Promise<void> {
    const { chronicle, stage } = this.#play;
    await stage.pause(random.below(EVERY_MS));
    for (let n = 0; !this.#isStopped; n++) {
      const beganMs = chronicle.now();
      const name = pick(random, functions);
      const work = { ...drawWork(random), ...sizeOf(n) };
      const request = {
        method: 'POST',
        path: `/async-function/${name}`,
        headers: {
          'idempotency-key': `${client}-${n}`,
          'x-baton-delay': random.below(20) === 0 ? '2s' : '0',
        },
        body: JSON.stringify(work),
      };
      const ids = await Promise.all(
        [request, ...(n % 50 === 0 ? [request] : [])].map((one) => this.#submit(one)),
      );
      const [id = ''] = ids;
      if (new Set(ids).size > 1) this.wrong.push(`one key made the calls ${ids.join(' and ')}`);
      this.accepted.set(id, name);
      if (work.resultBytes !== undefined) this.#largeResults.push(id);
      chronicle.ended(chronicle.now(), true, chronicle.now() - beganMs);
      if (random.below(20) === 0) this.#spawn(this.#follow(id, pick(random, ['DELETE', 'GET'])));
      await stage.pause(Math.max(0, beganMs + EVERY_MS - chronicle.now()));
    }
  }

  async #submit(request: Dispatcher.DispatchOptions): Promise<string> {
    const { status, text } = await this.#send(request);
    if (status !== 202) throw new BatonError('internal', `a submit got ${status}: ${text.trim()}`);
    return (JSON.parse(text) as { id: string }).id;
  }

  async #follow(id: string, method: string): Promise<void> {
    const { status, text } = await this.#send({ method, path: `${locationOf(id)}?wait=2s` });
    // The call ended before the cancel.
    if (status === 409) return;
    if (status !== 200) return void this.wrong.push(`${method} of ${id} got ${status} after its 202`);
    const { state } = JSON.parse(text) as CallStatus;
    if (isFinal(state)) this.shown.push([id, state]);
  }

  /** Repeats the request at the next data plane after a 503 or a lost connection. */
  async #send(request: Dispatcher.DispatchOptions): Promise<{ status: number; text: string }> {
    const { stage, chronicle } = this.#play;
    const endMs = chronicle.now() + PATIENCE_MS;
    for (let turn = this.#requests++; ; turn++) {
      let failure: string;
      try {
        const origin = stage.dataPlaneInTurn(turn).url;
        const { statusCode: status, body } = await this.#agent.request({ origin, ...request });
        const text = await body.text();
        if (status !== 503) return { status, text };
        failure = text.trim();
      } catch (error) {
        if (this.#agent.destroyed) throw error;
        failure = explain(error);
      }
      if (chronicle.now() > endMs)
        throw new BatonError('timeout', `${request.method} ${request.path}: ${failure}`);
      await stage.pause(RETRY_MS);
    }
  }
}

const locationOf = (id: string): string => `/.baton/calls/${id}`;

/** @param n counts the calls of a client */
function sizeOf(n: number): Pick<Work, 'padding' | 'resultBytes'> {
  if (n % LARGE_EVERY === LARGE_EVERY / 4) return { padding: '.'.repeat(LARGE_BYTES) };
  return n % LARGE_EVERY === LARGE_EVERY / 2 ? { resultBytes: LARGE_BYTES } : {};
}

function drawWork(random: Prng): Work {
  const takesMs = random.below(1_000) === 0 ? LONG_MS : random.below(200);
  const kind = random.below(100);
  // A status that is not retried is repeated, since a kill may hide it.
  if (kind < 2) return { takesMs, statuses: Array.from({ length: 20 }, () => 400) };
  return { takesMs, statuses: kind < 5 ? [503] : [] };
}
