/** Anonymous callers that flood one function, and ignore its refusals. */
import { Agent, type Dispatcher } from 'undici';
import { explain } from '../../src/lib/errors.ts';
import { limits } from '../../src/lib/limits.ts';
import type { Play } from '../play.ts';
import type { FloodCount, Turn } from '../verifiers/neighbours.ts';

export const FLOODED = 'flood';
/** A request with `x-fail` becomes a dead letter at once. */
export const FLOODED_SOURCE = `export default async (request, _env, { attempt }) => {
  await request.arrayBuffer();
  if (attempt === undefined) await new Promise((resolve) => setTimeout(resolve, 200));
  return new Response('done', { status: request.headers.has('x-fail') ? 400 : 200 });
};
`;

const LARGE: Uint8Array = new Uint8Array(limits.callBodyBytes);
const ASYNC = `/async-function/${FLOODED}`;
const DELAYED = { 'x-baton-delay': '30d' };

export type FloodKind = 'failing' | 'small' | 'delayed' | 'large' | 'synchronous';

interface Clients {
  readonly clients: number;
  /** Each sends at most one request in this time. */
  readonly everyMs: number;
  readonly request: Omit<Dispatcher.DispatchOptions, 'method'>;
}

const KINDS: Readonly<Record<FloodKind, Clients>> = {
  failing: { clients: 4, everyMs: 200, request: { path: ASYNC, headers: { 'x-fail': '1' }, body: LARGE } },
  small: { clients: 32, everyMs: 50, request: { path: ASYNC } },
  delayed: { clients: 32, everyMs: 50, request: { path: ASYNC, headers: DELAYED } },
  large: { clients: 4, everyMs: 200, request: { path: ASYNC, headers: DELAYED, body: LARGE } },
  synchronous: { clients: 160, everyMs: 100, request: { path: `/function/${FLOODED}` } },
};

/** The clients of one kind. */
interface Stream {
  readonly kind: FloodKind;
  readonly origins: readonly string[];
  readonly everyMs: number;
  readonly count: FloodCount;
}

const emptyCount = (): FloodCount => ({ sent: 0, accepted: 0, refused: {} });

export class Flood {
  readonly counts: Partial<Record<FloodKind, FloodCount>> = {};
  readonly #play: Play;
  readonly #agent = new Agent({ headersTimeout: 30_000 });

  constructor(play: Play) {
    this.#play = play;
  }

  /** Resolves when `isOver` holds and the last request has ended. @returns the number of requests by kind */
  send(kinds: readonly FloodKind[], isOver: () => boolean): Promise<Turn['sent']> {
    const origins = this.#play.stage.dataPlanes.map(({ url }) => url);
    const streams = kinds.map((kind) => ({
      kind,
      origins,
      everyMs: KINDS[kind].everyMs,
      count: (this.counts[kind] ??= emptyCount()),
    }));
    return this.#run(streams, isOver);
  }

  /** Like {@link send}, but to other servers, and at the rates that the clients reached in that turn. */
  repeat(turn: Turn, origins: readonly string[], isOver: () => boolean): Promise<Turn['sent']> {
    const streams = (Object.entries(turn.sent) as [FloodKind, number][]).map(([kind, sent]) => ({
      kind,
      origins,
      everyMs: (KINDS[kind].clients * (turn.toMs - turn.fromMs)) / sent,
      count: emptyCount(),
    }));
    return this.#run(streams, isOver);
  }

  close(): Promise<void> {
    return this.#agent.destroy();
  }

  async #run(streams: readonly Stream[], isOver: () => boolean): Promise<Turn['sent']> {
    const sent = streams.map(async (stream) => {
      const { kind, count } = stream;
      const before = count.sent;
      await Promise.all(
        Array.from({ length: KINDS[kind].clients }, (_, client) => this.#client(stream, client, isOver)),
      );
      return [kind, count.sent - before] as const;
    });
    return Object.fromEntries(await Promise.all(sent));
  }

  async #client(stream: Stream, client: number, isOver: () => boolean): Promise<void> {
    const { stage, chronicle } = this.#play;
    const { kind, origins, everyMs, count } = stream;
    const { clients, request } = KINDS[kind];
    const origin = origins[client % origins.length] ?? '';
    await stage.pause((client * everyMs) / clients);
    while (!isOver()) {
      const beganMs = chronicle.now();
      const refusal = await this.#agent
        .request({ origin, method: 'POST', ...request })
        .then(async ({ body, headers }) => {
          await body.dump();
          return headers['x-baton-error']?.toString();
        })
        .catch(explain);
      count.sent++;
      if (refusal === undefined) count.accepted++;
      else count.refused[refusal] = (count.refused[refusal] ?? 0) + 1;
      await stage.pause(Math.max(0, beganMs + everyMs - chronicle.now()));
    }
  }
}
