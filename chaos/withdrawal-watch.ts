/** Polls every data plane's table until it is stopped. */
import { systemClock } from '../src/os/clock.ts';
import { sleep } from '../src/lib/waiting.ts';
import type { Chronicle } from './histories/chronicle.ts';
import type { Observer } from './observer.ts';
import type { Play } from './play.ts';
import type { Stage } from './stage.ts';
import type { Verdict } from './verifiers/verdict.ts';
import { Withdrawals, type Withdrawal } from './verifiers/withdrawals.ts';
import { tableOf } from './views.ts';

const EVERY_MS = 200;

export class WithdrawalWatch {
  readonly #stage: Stage;
  readonly #observer: Observer;
  readonly #functions: ReadonlySet<string>;
  readonly #chronicle: Chronicle;
  /** Of the sandboxes that must stay. */
  readonly #workers: ReadonlyMap<string, string>;
  readonly #withdrawals: Withdrawals;
  readonly #watching: Promise<void>;
  #stopped = false;

  /** Starts now: the current sandboxes of functions with a fixed scale have to stay. */
  constructor({ stage, observer, chronicle, warmFunctions }: Play) {
    this.#stage = stage;
    this.#observer = observer;
    this.#functions = new Set(warmFunctions);
    this.#chronicle = chronicle;
    this.#workers = this.#serving();
    this.#withdrawals = new Withdrawals([...this.#workers.keys()]);
    this.#watching = this.#watch();
    // `stop` reports the error.
    this.#watching.catch(() => undefined);
  }

  /** @returns workers by what they have of these functions */
  #serving(): Map<string, string> {
    this.#observer.read();
    return new Map(
      [...this.#observer.workers].flatMap(([worker, { ready }]) =>
        ready
          .filter((sandbox) => this.#functions.has(sandbox.function))
          .map(({ id }) => [id, worker] as const),
      ),
    );
  }

  async #watch(): Promise<void> {
    const { signal, dataPlanes } = this.#stage;
    while (!this.#stopped && !signal.aborted) {
      for (const dataPlane of dataPlanes) {
        const table = await tableOf(this.#stage, dataPlane);
        if (table === undefined) continue;
        const held = table.endpoints.map(({ sandbox }) => sandbox);
        this.#withdrawals.saw(dataPlane.id, held, () => [...this.#serving().keys()], this.#chronicle.now());
      }
      await sleep(systemClock, EVERY_MS, signal);
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#watching;
  }

  get wrong(): number {
    return this.#withdrawals.wrong.size;
  }

  /**
   * @param silenceMs after a cut this long a host's workers may count as dead; undefined: there are no cuts
   */
  verdict(silenceMs?: number): Verdict {
    this.#observer.read();
    const { faults } = this.#chronicle;
    const isExcused = ({ sandbox, atMs }: Withdrawal): boolean =>
      silenceMs !== undefined &&
      faults.some(
        ({ target, fromMs, toMs }) =>
          target.startsWith(`${this.#stage.network.hostOf(this.#workers.get(sandbox) ?? '')} `) &&
          toMs - fromMs >= silenceMs &&
          fromMs <= atMs &&
          atMs <= toMs + EVERY_MS,
      );
    const ended = [...this.#observer.workers.values()].flatMap(({ ends }) => ends.map(({ id }) => id));
    return this.#withdrawals.verdict(ended, isExcused);
  }
}
