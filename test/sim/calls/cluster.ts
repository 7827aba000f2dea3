/**
 * A simulated cluster with a call store, as its users reach it. A call's header `x-plan` scripts the
 * function's responses.
 */
import type { ReplyOf, RequestOf, UnaryMethod } from '../../../src/api/methods/types.ts';
import { writtenToWire } from '../../../src/api/resources/documents/document.ts';
import type { WrittenDocument } from '../../../src/api/resources/documents/spec.ts';
import type { CallState } from '../../../src/core/model/call.ts';
import { headerOf } from '../../../src/data-plane/http/headers.ts';
import { explain, isBatonError } from '../../../src/lib/errors.ts';
import type { HeaderList } from '../../../src/ports/http-front.ts';
import { ARTIFACT } from '../clients.ts';
import type { SimDataPlane } from '../members.ts';
import { drawOptions, type SimOptions } from '../options.ts';
import { SimCallStore } from '../sim-call-store.ts';
import type { Scripted } from '../sim-http.ts';
import { World } from '../world.ts';

/** Longer than a data plane waits for the store. */
const PATIENCE_MS = 20_000;

/** One step for each attempt; the last one repeats. */
export type Plan = readonly Scripted[];

export interface Arrival {
  readonly name: string;
  readonly id: string;
  /** 0: a synchronous request. */
  readonly attempt: number;
  readonly atMs: number;
}

export interface Answer {
  /** 0: there was none. */
  readonly status: number;
  readonly headers: HeaderList;
  readonly text: string;
}

export interface Status {
  readonly id: string;
  readonly state: CallState;
  readonly attempts: number;
  readonly createdAt: string;
  readonly error?: string;
}

export interface Sent {
  readonly method?: string;
  readonly host?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly plan?: Plan;
  readonly body?: Uint8Array;
  /** Default: the data planes take turns. */
  readonly via?: SimDataPlane | undefined;
  readonly patienceMs?: number;
}

export const locationOf = (id: string): string => `/.baton/calls/${id}`;

export class CallCluster {
  readonly world: World;
  readonly store: SimCallStore;
  readonly arrivals: Arrival[] = [];
  #requests = 0;

  constructor(seed: number, options: Partial<SimOptions> = {}, storeBytes?: number) {
    const drawn = drawOptions(seed);
    // Slow timers, because these runs last minutes and Raft is not their subject.
    const timing = { ...drawn.timing, electionTimeoutMs: 1_500, heartbeatMs: 400, tickMs: 100, probeMs: 0 };
    const world = new World({ ...drawn, replicas: 3, dataPlanes: 2, workers: 2, timing, ...options });
    this.world = world;
    this.store = new SimCallStore(world.scheduler, world.random.fork('call store'), storeBytes);
    world.callStore = this.store;
    world.sandboxes.script = (name, { headers }) => {
      const attempt = Number(headerOf(headers, 'x-baton-attempt') ?? 0);
      const plan = JSON.parse(headerOf(headers, 'x-plan') ?? '[]') as Plan;
      this.arrivals.push({ name, attempt, id: headerOf(headers, 'x-call-id') ?? '', atMs: world.nowMs });
      return plan[attempt - 1] ?? plan.at(-1) ?? {};
    };
  }

  /** Starts the cluster and runs the script in virtual time. */
  async run(script: () => Promise<void>, limitMs = 600_000): Promise<void> {
    const { world } = this;
    await world.bootstrap();
    for (const { disk } of world.replicas) disk.artifacts.set(ARTIFACT, { digest: ARTIFACT, bytes: 1 });
    this.startAll();
    let isDone = false;
    const played = this.until('a leader', () => world.planes.every(({ plane }) => plane?.isConfirmed)).then(
      script,
    );
    void Promise.allSettled([played]).then(() => (isDone = true));
    if (!(await world.scheduler.runUntil(limitMs, () => isDone))) throw new Error('the script did not end');
    await played;
  }

  startAll(): void {
    const { world } = this;
    for (const replica of world.replicas) world.startReplica(replica);
    for (const worker of world.workers) world.startWorker(worker);
    for (const plane of world.planes) world.startPlane(plane);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.world.scheduler.after(ms, resolve));
  }

  async until(what: string, isSo: () => unknown, limitMs = 60_000): Promise<void> {
    const endMs = this.world.nowMs + limitMs;
    while (!(await isSo())) {
      if (this.world.nowMs > endMs) throw new Error(`waited ${limitMs} ms for ${what}`);
      await this.sleep(50);
    }
  }

  /** Retries, as a client does, unless the request is refused. */
  async api<M extends UnaryMethod>(method: M, request: RequestOf<M>): Promise<ReplyOf<M>> {
    for (;;) {
      const sent = this.world.leader()?.service?.call(method, request as never, false);
      const reply = await Promise.race([sent, this.sleep(PATIENCE_MS)]).catch((error: unknown) => {
        const isRefused =
          isBatonError(error) && /invalid|not-found|conflict|unsupported|trial/.test(error.code);
        if (isRefused || (isBatonError(error) && error.message.includes('does not start'))) throw error;
        this.world.tell(`${method}: ${explain(error)}`);
      });
      if (reply !== undefined) return reply;
      await this.sleep(200);
    }
  }

  deploy(name: string, keys: Partial<WrittenDocument> = {}, trial = false): Promise<ReplyOf<'putFunction'>> {
    const document = writtenToWire({ name, artifact: ARTIFACT, entry: 'index.mjs', ...keys });
    return this.api('putFunction', { function: document, trial, ...this.#mutation() });
  }

  setQuota(prefix: string, limits: Partial<RequestOf<'setQuota'>>): Promise<ReplyOf<'setQuota'>> {
    return this.api('setQuota', { prefix, unlimited: [], ...limits, ...this.#mutation() });
  }

  delete(name: string): Promise<ReplyOf<'deleteFunction'>> {
    return this.api('deleteFunction', { name, ...this.#mutation() });
  }

  send(
    target: string,
    { method = 'GET', host, headers = {}, plan, body, via, patienceMs = PATIENCE_MS }: Sent = {},
  ): Promise<Answer> {
    const { planes } = this.world;
    const plane = via ?? planes[this.#requests++ % planes.length];
    const all = Object.entries({ ...headers, ...(plan && { 'x-plan': JSON.stringify(plan) }) });
    const source = body && {
      start: (sink: { write(chunk: Uint8Array): boolean; end(): void }) => {
        if (sink.write(body)) sink.end();
      },
      resume: () => undefined,
      cancel: () => undefined,
    };
    return new Promise((resolve) => {
      const fail = (): void => resolve({ status: 0, headers: [], text: '' });
      if (plane?.process?.alive !== true) return fail();
      const timeout = this.world.scheduler.after(patienceMs, () => {
        fail();
        plane.process?.enter(() => leave?.());
      });
      const request = {
        ...(host !== undefined && { host }),
        method,
        target,
        headers: all,
        body: source,
        remoteAddress: 'client',
      };
      const leave = plane.front.receive(request, (status, answered, content) => {
        timeout.cancelled = true;
        // A request ends only when its response has been read.
        if (content !== undefined && !(content instanceof Uint8Array))
          content.start({ write: () => true, end: () => undefined, fail: () => undefined });
        resolve({
          status,
          headers: answered,
          text: content instanceof Uint8Array ? Buffer.from(content).toString() : '',
        });
      });
      if (leave === undefined) fail();
    });
  }

  post(name: string, sent: Sent = {}): Promise<Answer> {
    return this.send(`/async-function/${name}`, { method: 'POST', ...sent });
  }

  /** @returns the call's id */
  async submit(name: string, sent: Sent = {}): Promise<string> {
    const { status, text } = await this.post(name, sent);
    if (status !== 202) throw new Error(`${name}: ${status} ${text}`);
    return (JSON.parse(text) as Status).id;
  }

  async status(id: string, waitSeconds = 0): Promise<Status> {
    const patienceMs = waitSeconds * 1_000 + PATIENCE_MS;
    const { status, text } = await this.send(`${locationOf(id)}?wait=${waitSeconds}s`, { patienceMs });
    if (status !== 200) throw new Error(`status of ${id}: ${status} ${text}`);
    return JSON.parse(text) as Status;
  }

  runsOf(id: string): readonly Arrival[] {
    return this.arrivals.filter((arrival) => arrival.id === id);
  }

  #mutation(): { requestId: string; ifGeneration: undefined } {
    return { requestId: `0-request${++this.#requests}`, ifGeneration: undefined };
  }
}
