/** The requests and asynchronous calls of a function beside a flooded one. Nothing is retried. */
import { Agent } from 'undici';
import { explain } from '../../src/lib/errors.ts';
import type { Play } from '../play.ts';
import type { Span } from '../verifiers/neighbours.ts';

const EVERY_MS = 50;
/** Few enough for the neighbour's results to stay within their share. */
const REQUESTS_PER_CALL = 4;
const TIMEOUT_MS = 30_000;

/** From the time at which each was due; for a call, until it has succeeded. */
export type NeighbourLatencies = Readonly<Record<'requests' | 'calls', Span[]>>;

export class Neighbour {
  readonly wrong: string[] = [];
  readonly #play: Play;
  readonly #name: string;
  readonly #agent = new Agent();

  constructor(play: Play, name: string) {
    this.#play = play;
    this.#name = name;
  }

  /** Sends while the work runs. */
  async during(work: () => Promise<void>): Promise<NeighbourLatencies> {
    const { stage, chronicle } = this.#play;
    const latencies: NeighbourLatencies = { requests: [], calls: [] };
    const open = new Set<Promise<unknown>>();
    let isOver = false;
    const measure = (kind: keyof NeighbourLatencies, dueMs: number, sent: Promise<unknown>): void => {
      const task = sent
        .then(() => latencies[kind].push({ fromMs: dueMs, toMs: chronicle.now() }))
        .catch((error: unknown) => this.wrong.push(explain(error)))
        .finally(() => open.delete(task));
      open.add(task);
    };
    const send = async (): Promise<void> => {
      for (let n = 0, dueMs = chronicle.now(); !isOver; n++, dueMs += EVERY_MS) {
        measure('requests', dueMs, this.#send(n, 'GET', `/function/${this.#name}`, 200));
        if (n % REQUESTS_PER_CALL === 0) measure('calls', dueMs, this.#call(n / REQUESTS_PER_CALL));
        await stage.pause(Math.max(0, dueMs + EVERY_MS - chronicle.now()));
      }
      await Promise.all(open);
    };
    await Promise.all([send(), work().finally(() => (isOver = true))]);
    return latencies;
  }

  close(): Promise<void> {
    return this.#agent.destroy();
  }

  async #call(turn: number): Promise<void> {
    const { id } = JSON.parse(await this.#send(turn, 'POST', `/async-function/${this.#name}`, 202)) as {
      id: string;
    };
    await this.#send(turn, 'GET', `/.baton/calls/${id}/result?wait=${TIMEOUT_MS}ms`, 200);
  }

  async #send(turn: number, method: string, path: string, expected: number): Promise<string> {
    const origin = this.#play.stage.dataPlaneInTurn(turn).url;
    const { statusCode, body } = await this.#agent.request({
      origin,
      method,
      path,
      headersTimeout: 2 * TIMEOUT_MS,
    });
    const text = await body.text();
    if (statusCode !== expected) throw new Error(`${method} ${path} got ${statusCode}: ${text.trim()}`);
    return text;
  }
}
