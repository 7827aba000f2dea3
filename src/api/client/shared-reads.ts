/**
 * The replies to the reads with which a command checks its functions before it changes them. The checks run
 * one after another, because they print and ask in order. With shared replies, they wait for no round trip.
 */
import type { UnaryMethod } from '../methods/types.ts';

const SHARED: ReadonlySet<UnaryMethod> = new Set([
  'getFunction',
  'getStatus',
  'listDataPlanes',
  'listRoutes',
  'listSecrets',
  'listWorkers',
] as const);

export class SharedReads {
  /** By method and request. A failure is shared too, so that an unreachable cluster is awaited once. */
  readonly #replies = new Map<string, Promise<unknown>>();

  reply<Reply>(method: UnaryMethod, request: unknown, ask: () => Promise<Reply>): Promise<Reply> {
    if (!SHARED.has(method)) return ask();
    const key = `${method} ${JSON.stringify(request)}`;
    const reply = (this.#replies.get(key) as Promise<Reply> | undefined) ?? ask();
    this.#replies.set(key, reply);
    return reply;
  }
}
