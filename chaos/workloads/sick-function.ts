/** A function whose sandboxes can be made to hang, spin or fail, and steady load on it. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Load, steadily, type Send } from '../../cluster/testbed/load.ts';
import type { Play } from '../play.ts';

/**
 * `hangs`: the handler never returns, and the event loop runs. `spins`: an endless loop. `errors`: every
 * response is a 503.
 */
export type Sickness = 'hangs' | 'spins' | 'errors';

export const SICK_FUNCTION = 'sick';
export const SANDBOXES = 4;
export const TIMEOUT_MS = 2_000;
const RATE_PER_SECOND = 100;
const REACH_TIMEOUT_MS = 30_000;

const HANDLER = `let plan = { fromMs: Infinity };
export default async (request, env) => {
  if (request.method === 'POST') {
    const sent = await request.json();
    if (sent.sandbox === env.BATON_SANDBOX) plan = sent;
  } else if (Date.now() >= plan.fromMs && Date.now() < plan.untilMs) {
    if (plan.sickness === 'errors') return new Response(null, { status: 503 });
    while (plan.sickness === 'spins');
    await new Promise(() => {});
  }
  return { function: env.BATON_FUNCTION, sandbox: env.BATON_SANDBOX };
};
`;

export class SickFunction {
  /** How long callers wait for a response. */
  patienceMs = 15_000;
  readonly #play: Play;
  readonly #load: Load;

  constructor(play: Play) {
    const send: Send = (turn, onEnd, dueMs) =>
      play.caller.call({
        workload: 'warm',
        function: SICK_FUNCTION,
        turn,
        dueMs,
        timeoutMs: this.patienceMs,
        onEnd: (isServed) => onEnd(isServed ? '' : 'failed'),
      });
    this.#play = play;
    this.#load = new Load(
      send,
      () => undefined,
      () => play.chronicle.now(),
    );
  }

  /**
   * Round robin is the hardest case: other policies avoid a sandbox with many open requests by themselves.
   */
  static async deploy({ stage }: Pick<Play, 'stage'>): Promise<void> {
    const file = join(stage.directory, `${SICK_FUNCTION}.mjs`);
    writeFileSync(file, HANDLER);
    const keys = { min: SANDBOXES, max: SANDBOXES, timeoutMs: TIMEOUT_MS, loadBalancing: 'round-robin' };
    await stage.baton(
      'deploy',
      file,
      ...Object.entries(keys).flatMap(([key, to]) => ['--set', `${key}=${to}`]),
    );
  }

  start(): void {
    this.#load.openLoop(steadily(RATE_PER_SECOND));
  }

  stop(): void {
    this.#load.halt();
  }

  /** The ids of its ready sandboxes, by the workers' logs. */
  sandboxes(): string[] {
    const { observer } = this.#play;
    observer.read();
    const ready = [...observer.workers.values()].flatMap((worker) => worker.ready);
    return ready.filter((sandbox) => sandbox.function === SICK_FUNCTION).map(({ id }) => id);
  }

  /** The share of the requests of a period that failed. Times are the chronicle's. */
  failedShare(fromMs: number, toMs: number): number {
    const failed = this.#play.ledger.failures.filter(
      (failure) => failure.function === SICK_FUNCTION && failure.dueMs >= fromMs && failure.dueMs < toMs,
    );
    return failed.length / ((RATE_PER_SECOND * (toMs - fromMs)) / 1_000);
  }

  /** @param fromMs by the chronicle, as is `untilMs` */
  async infect(sandbox: string, sickness: Sickness, fromMs: number, untilMs: number): Promise<void> {
    const { stage, chronicle } = this.#play;
    const toWall = Date.now() - chronicle.now();
    const body = JSON.stringify({ sandbox, sickness, fromMs: fromMs + toWall, untilMs: untilMs + toWall });
    const url = `${stage.dataPlanes[0]?.url}/function/${SICK_FUNCTION}`;
    // Connections that stay open would count as a leak of the data plane.
    const headers = { connection: 'close' };
    const reaches = async (): Promise<boolean> =>
      (await (await fetch(url, { method: 'POST', headers, body })).text()).includes(`"${sandbox}"`);
    await stage.until(`a request to ${sandbox}`, REACH_TIMEOUT_MS, async () => {
      const reached = await Promise.all(Array.from({ length: 2 * SANDBOXES }, reaches));
      return reached.includes(true);
    });
  }
}
