/**
 * All kinds of work around one fault of a host. Nothing is retried, and each piece ends as one observation.
 *
 * Callers send 25 timed requests a second, and about 10 for the check `effects`, through the other two hosts.
 * They give up after 15 s. The report has a row for each kind of work:
 *
 *   GET, POST min 2          one of two sandboxes is on the victim
 *   GET, POST only sandbox   the only sandbox is on the victim
 *   GET, POST limit          the victim's data plane owns a function with a concurrency limit, whose sandbox
 *                            is elsewhere
 *   GET cold                 one cold start a second
 *   open POST, running call  they run on the victim at the fault, and take 3 s. The time is until the POST
 *                            ends, or the call starts again
 *   stream, process          an event stream and a background process on the victim. The time is their
 *                            longest silence
 *   submit, call, schedule   the time until the 202 of a call, until its start, and until that of a tick, on
 *                            a sound host
 *   deploy                   `baton deploy` of new code, 5 s after the fault, and a request to it through
 *                            both hosts
 *
 * Each row has its failures and its slowest time, during the fault and while the host returns. In the JSON,
 * these are `work`, and `steps` for single faults.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { Load, steadily } from '../../cluster/testbed/load.ts';
import { systemClock } from '../../src/os/clock.ts';
import { explain } from '../../src/lib/errors.ts';
import { holdsWithin } from '../../src/lib/waiting.ts';
import type { SendKeyRequest } from '../effects/callers.ts';
import { longestGap, WRONG_BYTES, type Observation, type Work } from '../verifiers/hosts.ts';
import { COLD_FUNCTIONS, SHORT_LIVED, type Cast } from './functions.ts';
import { PATIENCE_MS, type HostStage, type RequestOptions } from './stage.ts';

const POST = { body: 'x' };
const TICK_MS = 1_000;
const KEYS_EVERY_MS = 1_000;
const DEPLOY_TIMEOUT_MS = 20_000;
/** Longer than a function's timeout, after which a call runs again in any case. */
const LAST_CALLS_MS = 90_000;

/** A call or a tick, which must report to the sink. */
interface Promised {
  readonly work: Work;
  readonly subject: string;
  readonly atMs: number;
}

export class Traffic {
  readonly #stage: HostStage;
  readonly #cast: Cast;
  readonly #entrances: readonly HostMachine[];
  readonly #observations: Observation[] = [];
  readonly #open = new Set<Promise<unknown>>();
  readonly #loads: Load[] = [];
  readonly #promised: Promised[] = [];
  readonly #beganWallMs = Date.now();
  readonly #stream = new AbortController();
  /** When the stream received data, and when it ended. */
  readonly #streamedMs: number[] = [];
  #keyTimer: NodeJS.Timeout | undefined;
  #streamEnd: string | undefined;
  #slowPost: Promise<string> = Promise.resolve('');

  /** @param entrances get the requests in turn */
  constructor(stage: HostStage, cast: Cast, entrances: readonly HostMachine[]) {
    this.#stage = stage;
    this.#cast = cast;
    this.#entrances = entrances;
  }

  /** 25 timed requests a second, and about 10 for keys. */
  start(): void {
    const { pair, only, limited, limitedKeys } = this.#cast;
    this.repeat('GET min 2', 5, (via) => this.#invoke(via, pair));
    this.repeat('GET only sandbox', 5, (via) => this.#invoke(via, only));
    this.repeat('GET limit', 2, (via) => this.#invoke(via, limited));
    this.repeat('GET cold', 1, (via, turn) => this.#invoke(via, `cold-${turn % COLD_FUNCTIONS}`));
    this.repeat('POST min 2', 4, (via) => this.#invoke(via, pair, POST));
    this.repeat('POST only sandbox', 4, (via) => this.#invoke(via, only, POST));
    this.repeat('POST limit', 2, (via) => this.#invoke(via, limited, POST));
    this.repeat('submit', 2, (via, turn) => this.#submit(via, `call-${turn}`));
    const { keyCallers } = this.#stage;
    this.#keyTimer = setInterval(
      () => keyCallers.start([pair, only, limitedKeys], this.#sendKey),
      KEYS_EVERY_MS,
    ).unref();
  }

  /** Sends requests for keys with every method. Call it as a fault begins. */
  burst(): void {
    const { pair, only, limitedKeys } = this.#cast;
    this.#stage.keyCallers.burst([pair, only, limitedKeys], this.#sendKey);
  }

  readonly #sendKey: SendKeyRequest = ({ path, ...options }, turn) =>
    this.#stage.request(this.#via(turn), path, options);

  /** @param send returns the failure, or an empty text */
  repeat(work: Work, perSecond: number, send: (via: HostMachine, turn: number) => Promise<string>): void {
    const { chronicle } = this.#stage;
    const load = new Load(
      (turn, onEnd, dueMs) => void this.observe(work, dueMs, send(this.#via(turn), turn)).then(onEnd),
      ({ dueMs, ms, failure }) => chronicle.ended(dueMs + ms, failure === '', ms),
      () => chronicle.now(),
    );
    this.#loads.push(load.openLoop(steadily(perSecond)));
  }

  /** Opens a stream, and starts a POST and a call of 3 s, all on the victim. */
  async beginLongWork(): Promise<void> {
    const stage = this.#stage;
    const { only, job } = this.#cast;
    const onData = (): void => void this.#streamedMs.push(stage.chronicle.now());
    const stream = stage.request(this.#via(0), `/function/${only}/events`, {
      onData,
      signal: this.#stream.signal,
    });
    void stream.then(({ failure }) => {
      this.#streamEnd = failure || 'closed';
      return onData();
    });
    await stage.until(
      'the stream and the process run',
      () => this.#streamedMs.length > 0 && stage.sink.of(job, 'beat').length > 0,
    );
    const submit = await stage.request(this.#via(0), `/async-function/${only}/slow?slow-call`, POST);
    if (submit.failure !== '') throw new Error(`the submit of the slow call failed: ${submit.failure}`);
    await stage.until('the slow call runs', () => stage.sink.of(only, 'slow-call').length > 0);
    this.#slowPost = stage
      .request(this.#via(1), `/function/${only}/slow?slow-post`, POST)
      .then(({ failure }) => failure);
    await stage.until('the slow POST runs', () => stage.sink.of(only, 'slow-post').length > 0);
  }

  /** The long work counts from the fault on. @param isHostLost the slow call must start again */
  watchLongWork(atMs: number, isHostLost: boolean): void {
    const starts = (): number => this.#stage.sink.of(this.#cast.only, 'slow-call').length;
    void this.observe('open POST', atMs, this.#slowPost);
    if (!isHostLost) return;
    const restart = holdsWithin(systemClock, () => starts() > 1, { everyMs: 50, timeoutMs: PATIENCE_MS });
    void this.observe(
      'running call',
      atMs,
      restart.then((isRunning) => (isRunning ? '' : 'not started again')),
    );
  }

  /** How often the slow POST has reached a sandbox. */
  get slowPostStarts(): number {
    return this.#stage.sink.of(this.#cast.only, 'slow-post').length;
  }

  /** Deploys new code with the command line, and calls it at each entrance. */
  async deploy(): Promise<void> {
    const { testbed, chronicle } = this.#stage;
    const name = `new-${Math.round(chronicle.now())}`;
    const file = join(testbed.directory, `${name}.mjs`);
    writeFileSync(file, `export default () => new Response('${name}');\n`);
    const keys = Object.entries(SHORT_LIVED).flatMap(([key, value]) => ['--set', `${key}=${value}`]);
    const attempt = async (): Promise<string> => {
      await testbed.baton(['deploy', file, ...keys], AbortSignal.timeout(DEPLOY_TIMEOUT_MS));
      const failures = await Promise.all(this.#entrances.map((via) => this.#invoke(via, name)));
      return failures.find(Boolean) ?? '';
    };
    await this.observe('deploy', chronicle.now(), attempt().catch(explain));
  }

  /** Waits for the requests that are open now, and then for the start of the accepted calls. */
  async drain(timeoutMs: number = PATIENCE_MS): Promise<void> {
    await Promise.all(this.#open);
    const due = [...this.#promised];
    const haveRun = (): boolean =>
      due.every(({ subject }) => this.#stage.sink.of(this.#cast.called, subject).length > 0);
    await holdsWithin(systemClock, haveRun, { timeoutMs, everyMs: 100 });
  }

  /** @param faultMs when the fault began; the observations count from there */
  async stop(faultMs: number): Promise<Observation[]> {
    const { sink, chronicle } = this.#stage;
    const { called } = this.#cast;
    this.#observeSilences(faultMs);
    for (let ms = Math.ceil(this.#beganWallMs / TICK_MS + 1) * TICK_MS; ms < Date.now(); ms += TICK_MS)
      this.#promised.push({ work: 'schedule', subject: `${ms}`, atMs: chronicle.atWall(ms) });
    for (const load of this.#loads) load.halt();
    clearInterval(this.#keyTimer);
    await this.drain(LAST_CALLS_MS);
    await this.#stage.until('the callers of keys are done', () => this.#stage.keyCallers.open === 0);
    for (const { work, subject, atMs } of this.#promised) {
      const [first] = sink.of(called, subject);
      const ms = (first?.atMs ?? chronicle.now()) - atMs;
      this.#observations.push({ work, atMs, ms, failure: first === undefined ? 'never ran' : '' });
    }
    return this.#observations.map((seen) => ({
      ...seen,
      atMs: Math.round(seen.atMs - faultMs),
      ms: Math.round(seen.ms),
    }));
  }

  #observeSilences(atMs: number): void {
    const { sink, chronicle } = this.#stage;
    const nowMs = chronicle.now();
    const streamedMs = this.#streamEnd === undefined ? [...this.#streamedMs, nowMs] : this.#streamedMs;
    const beatsMs = [...sink.of(this.#cast.job, 'beat').map((beat) => beat.atMs), nowMs];
    this.#observations.push(
      { work: 'stream', atMs, ms: longestGap(atMs, streamedMs), failure: this.#streamEnd ?? '' },
      { work: 'process', atMs, ms: longestGap(atMs, beatsMs), failure: '' },
    );
    this.#stream.abort();
  }

  /** @param outcome the failure, or an empty text */
  observe(work: Work, atMs: number, outcome: Promise<string>): Promise<string> {
    const observed = outcome.then((failure) => {
      this.#observations.push({ work, atMs, failure, ms: this.#stage.chronicle.now() - atMs });
      this.#open.delete(observed);
      return failure;
    });
    this.#open.add(observed);
    return observed;
  }

  async #invoke(via: HostMachine, name: string, options?: RequestOptions): Promise<string> {
    const { failure, body } = await this.#stage.request(via, `/function/${name}`, options);
    if (failure !== '') return `${failure} at ${via.name}`;
    return body === name ? '' : WRONG_BYTES;
  }

  async #submit(via: HostMachine, subject: string): Promise<string> {
    const atMs = this.#stage.chronicle.now();
    const { failure } = await this.#stage.request(
      via,
      `/async-function/${this.#cast.called}?${subject}`,
      POST,
    );
    if (failure === '') this.#promised.push({ work: 'call', subject, atMs });
    return failure && `${failure} at ${via.name}`;
  }

  #via(turn: number): HostMachine {
    const host = this.#entrances[turn % this.#entrances.length];
    if (host === undefined) throw new RangeError('no host to call');
    return host;
  }
}
