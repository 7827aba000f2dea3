/**
 * The check of effects (chaos/verifiers/effects.ts) in a simulated cluster: its functions, their sandboxes,
 * and callers aimed at the faults.
 *
 * Wherever this check applies, workers and data planes also pause for up to 10 s, and requests wait in their
 * sockets.
 */
import { KeyCallers, type KeyResponse, type SendKeyRequest } from '../../chaos/effects/callers.ts';
import { KeyStore } from '../../chaos/effects/store.ts';
import type { EffectsVerdict } from '../../chaos/verifiers/effects.ts';
import { documentToWire } from '../../src/api/resources/documents/document.ts';
import { parseFunctionDocument, toFunctionDocument } from '../../src/api/resources/documents/spec.ts';
import { sourceOf } from '../../src/data-plane/http/byte-source.ts';
import { sandboxId } from '../../src/lib/ids.ts';
import type { Prng } from '../../src/lib/prng.ts';
import type { UpstreamRequest } from '../../src/ports/upstream.ts';
import { ARTIFACT } from './clients.ts';
import { isOnRequestPath } from './options.ts';
import { readNow, type Scripted } from './sim-http.ts';
import type { World } from './world.ts';

const CONCURRENCY = { keys: 0, 'keys-limited': 4 };
const FUNCTIONS = Object.keys(CONCURRENCY);
const DEPLOY_MS = 30_000;
const EVERY_MS = 10_000;
/** From the start of a fault: requests that run, and requests that wait in a socket. */
const BURSTS_MS = [-20, 1];
/** One run in eight takes up to this long, so that a first attempt can outlast a second one. */
const SLOW_MS = 6_000;
/** The sandbox exits between its write and its response. */
const RUNS_PER_CRASH = 100;
const PATIENCE_MS = 15_000;
const NO_RESPONSE: KeyResponse = { failure: 'no response', body: '' };

export class EffectsWorkload {
  readonly #world: World;
  readonly #random: Prng;
  readonly #store = new KeyStore();
  readonly #callers: KeyCallers;
  /** Requests that a sandbox has received, and may still carry out. */
  #running = 0;

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random.fork('effects');
    this.#callers = new KeyCallers(this.#store, () => world.nowMs);
    const { script } = world.sandboxes;
    world.sandboxes.script = (name, request, revision) =>
      name in CONCURRENCY ? this.#serve(request) : script(name, request, revision);
  }

  async deploy(): Promise<void> {
    const world = this.#world;
    for (const [name, concurrency] of Object.entries(CONCURRENCY)) {
      const keys = { name, concurrency, artifact: ARTIFACT, entry: 'index.mjs', min: 2, max: 3 };
      // Few slots and a short wait cause refusals, and a long wait allows more repeats.
      const scarce = { concurrency: Math.min(1, concurrency), queueTimeoutMs: 300 };
      const waits = world.options.seed % 3 === 0 ? scarce : { queueTimeoutMs: 4_000 };
      const document = parseFunctionDocument({ ...keys, ...waits });
      const request = {
        requestId: `0-${name}`,
        ifGeneration: undefined,
        function: documentToWire(toFunctionDocument(document)),
        trial: false,
      };
      const deadlineMs = world.nowMs + DEPLOY_MS;
      let isDeployed = false;
      do {
        if (world.nowMs > deadlineMs) return world.violation(`R6: ${name} is not deployed`);
        const reply = world.leader()?.service?.call('putFunction', request, false);
        reply?.then(() => (isDeployed = true)).catch(() => undefined);
      } while (!(await world.scheduler.runUntil(world.nowMs + 1_000, () => isDeployed)));
    }
  }

  /** Call it when the schedule of faults begins. */
  start(): void {
    const { scheduler, options } = this.#world;
    const burst = (): void => this.#callers.burst(FUNCTIONS, this.#send);
    for (let atMs = 0; atMs < options.faultyMs; atMs += EVERY_MS)
      scheduler.after(atMs, () => this.#callers.start(FUNCTIONS, this.#send));
    for (const { atMs } of options.schedule.filter(({ kind }) => isOnRequestPath(kind)))
      for (const offsetMs of BURSTS_MS) scheduler.after(Math.max(0, atMs + offsetMs), burst);
  }

  unsettled(): string | undefined {
    return this.#callers.open + this.#running > 0 ? 'requests for keys are open' : undefined;
  }

  check(): EffectsVerdict {
    const verdict = this.#callers.judge();
    for (const violation of verdict.violations) this.#world.violation(`EFFECTS: ${violation}`);
    return verdict;
  }

  readonly #send: SendKeyRequest = ({ method, path, body: sent }, turn) =>
    new Promise((resolve) => {
      const { planes, scheduler } = this.#world;
      scheduler.after(PATIENCE_MS, () => resolve(NO_RESPONSE));
      planes[turn % planes.length]?.front.send(
        path,
        [],
        ({ status, reason, body }) => resolve({ failure: status === 200 ? '' : `${status} ${reason}`, body }),
        { method, body: sent === undefined ? undefined : sourceOf(Buffer.from(sent)) },
      );
    });

  /**
   * Only the end of its sandbox stops a run: a closed connection or a dead data plane does not. A paused
   * worker delays it, as with TLS.
   */
  #serve({ address, method, target, body }: UpstreamRequest): Scripted {
    const { served } = this.#world.sandboxes;
    const worker = served.get(address)?.process;
    const path = target + (body === undefined ? '' : readNow(body).toString());
    let value = '';
    this.#running++;
    const run = new Promise<number>((resolve) => {
      worker?.onExit(() => resolve(500));
      worker?.clock.after(1 + this.#random.below(this.#random.below(8) === 0 ? SLOW_MS : 30), () => {
        if (!served.has(address)) return resolve(500);
        value = this.#store.apply(method, path);
        if (this.#random.below(RUNS_PER_CRASH) === 0) this.#crash(address);
        resolve(200);
      });
    }).finally(() => this.#running--);
    return { takesMs: 0, mayTimeOut: true, isBlocked: true, call: () => run, body: () => value };
  }

  #crash(address: string): void {
    const [, worker, sandbox = ''] = address.split(':');
    this.#world.tell(`${sandbox} exits`);
    this.#world.workers.find(({ id }) => id === worker)?.driver?.crash(sandboxId(sandbox));
  }
}
