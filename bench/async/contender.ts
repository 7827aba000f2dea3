/** A queue that is measured, as its callers reach it over HTTP. */
import type { Answer, Caller } from '../../cluster/testbed/caller.ts';
import { concurrently } from '../../cluster/testbed/concurrently.ts';
import { BatonError } from '../../src/lib/errors.ts';
import type { Bench } from '../lib/program.ts';

const BODY: string = 'x'.repeat(1_024);
export const SUBMITS_IN_FLIGHT = 64;
const PROGRESS_EVERY = 20_000;

export abstract class Contender {
  readonly #caller: Caller;
  readonly #say: Bench['say'];

  constructor(caller: Caller, say: Bench['say']) {
    this.#caller = caller;
    this.#say = say;
  }

  abstract setPaused(name: string, paused: boolean): Promise<void>;

  /**
   * Resolves with the number of open calls once it satisfies `isReached`.
   * @throws BatonError `timeout` if it stops changing
   */
  abstract untilOpen(isReached: (open: number) => boolean): Promise<number>;

  /** @throws BatonError if a call has failed for good */
  abstract demandNoFailure(): Promise<void>;

  /** Its processes, by their kind. */
  abstract pids(): Readonly<Record<string, readonly number[]>>;

  abstract close(): Promise<void>;

  /** @returns the call's id @throws BatonError without a 202 */
  async submit(path: string, turn: number): Promise<string> {
    const { status, body, error } = await new Promise<Answer>((resolve) =>
      this.#caller.post(turn, `/async-function/${path}`, BODY, resolve),
    );
    if (status !== 202) throw new BatonError('unavailable', `a submit failed: ${error || body}`);
    return (JSON.parse(body) as { id: string }).id;
  }

  submitMany(path: string, calls: number): Promise<void> {
    return concurrently(Array.from({ length: calls }).keys(), SUBMITS_IN_FLIGHT, (n) => {
      if (n > 0 && n % PROGRESS_EVERY === 0) this.#say(`${n} of ${calls} calls submitted`);
      return this.submit(path, n);
    });
  }

  /** Submits a call, and waits for its result. @throws BatonError unless it succeeds */
  async submitAndWait(path: string, turn: number): Promise<void> {
    await this.get(`/.baton/calls/${await this.submit(path, turn)}/result?wait=30s`, turn);
  }

  /** @returns the response's body @throws BatonError unless its status is 200 */
  protected async get(target: string, turn = 0): Promise<string> {
    const { status, body, error } = await new Promise<Answer>((resolve) =>
      this.#caller.get(turn, target, resolve),
    );
    if (status !== 200) throw new BatonError('unavailable', `GET ${target} failed: ${error || body}`);
    return body;
  }
}
