/** The callers of one function. They record their requests, waits, streams and jobs in its history. */
import { headerOf } from '../../../src/data-plane/http/headers.ts';
import type { ByteSource } from '../../../src/ports/byte-stream.ts';
import type { HeaderList } from '../../../src/ports/http-front.ts';
import { locationOf } from '../calls/cluster.ts';
import { SESSION_HEADER, type ServiceCluster } from './cluster.ts';
import { span, type AppHistory, type Job, type Request, type Stream, type Wait } from './history.ts';
import type { Method } from './scenario.ts';

/** With a steady caller, these still fit into one sandbox. */
const MAX_STREAMS = 4;
const RETRY_MS = 500;
const BURST = { callers: 24, streams: 3, streamEveryMs: 4_000 } as const;
const VISITS = { everyMs: 25_000, lastMs: 70_000 } as const;

interface Response {
  readonly request: Request;
  readonly headers: HeaderList;
  readonly body: ByteSource | undefined;
}

export class Callers {
  readonly #cluster: ServiceCluster;
  readonly #app: AppHistory;
  /** Each function ends an open request or stream. */
  readonly #open = new Set<() => void>();
  readonly #calls = new Map<Job, string>();
  /** Rises when the callers leave, which ends their loops. */
  #round = 0;
  #steadyRound = -1;
  #streams = 0;
  #sent = 0;

  constructor(cluster: ServiceCluster, app: AppHistory) {
    this.#cluster = cluster;
    this.#app = app;
  }

  /** Repeats a request until the function responds. @returns the session of that response */
  async call(session?: string): Promise<string | undefined> {
    const round = this.#round;
    const wait: Wait = { got: 'no response', ...span(this.#cluster.nowMs, Infinity) };
    this.#app.waits.push(wait);
    while (round === this.#round) {
      const { request, headers, body } = await this.#send('POST', '', session);
      body?.start({ write: () => true, end: () => undefined, fail: () => undefined });
      if (request.by !== undefined) {
        wait.toMs = this.#cluster.nowMs;
        return this.#app.has('sessions') ? headerOf(headers, SESSION_HEADER) : undefined;
      }
      if (request.status !== 0) wait.got = request.error;
      await this.#cluster.sleep(RETRY_MS);
    }
    return undefined;
  }

  async keepCalling(): Promise<void> {
    const round = this.#round;
    if (this.#steadyRound === round) return;
    this.#steadyRound = round;
    let session: string | undefined;
    while (round === this.#round) session = await this.call(session);
  }

  /** Scales the function up, and opens streams on the sandboxes that the falling load will not need. */
  async burst(method: Method | undefined): Promise<void> {
    const round = this.#round;
    const burst = span(this.#cluster.nowMs, this.#cluster.nowMs + BURST.streams * BURST.streamEveryMs);
    this.#app.bursts.push(burst);
    const keepCalling = async (): Promise<void> => {
      while (round === this.#round && this.#cluster.nowMs < burst.toMs) await this.call();
    };
    const callers = Array.from({ length: BURST.callers }, keepCalling);
    for (let n = 0; n < BURST.streams; n++) {
      await this.#cluster.sleep(BURST.streamEveryMs);
      if (method !== undefined && round === this.#round) void this.stream(method);
    }
    await Promise.all(callers);
    burst.toMs = this.#cluster.nowMs;
  }

  /** Some stream is always open, and none is old. */
  async visit(method: Method): Promise<void> {
    for (const round = this.#round; round === this.#round; await this.#cluster.sleep(VISITS.everyMs))
      void this.stream(method, VISITS.lastMs);
  }

  async stream(method: Method, lastsMs: number = Infinity): Promise<void> {
    if (this.#streams >= MAX_STREAMS) return;
    this.#streams++;
    const { request, body } = await this.#send(method, '?stream');
    if (request.by !== undefined && body !== undefined) {
      const stream: Stream = {
        method,
        sentMs: request.fromMs,
        by: request.by,
        end: undefined,
        ...span(this.#cluster.nowMs, Infinity),
      };
      this.#app.streams.push(stream);
      this.#cluster.world.tell(`a ${method} stream opens at ${stream.by.sandbox}`);
      stream.end = await this.#follow(body, lastsMs);
      stream.toMs = this.#cluster.nowMs;
      this.#cluster.world.tell(`a ${method} stream at ${stream.by.sandbox} ends: ${stream.end}`);
    }
    this.#streams--;
  }

  async queue(isStream: boolean): Promise<void> {
    const job: Job = { kind: 'queued', attempts: [], ...span(this.#cluster.nowMs, Infinity) };
    const query = `?job=${this.#app.jobs.push(job) - 1}${isStream ? '&stream' : ''}`;
    const { status, text } = await this.#cluster.post(`${this.#app.name}/${query}`);
    if (status === 202) this.#calls.set(job, (JSON.parse(text) as { id: string }).id);
    else job.toMs = this.#cluster.nowMs;
  }

  async sendLong(kind: 'long' | 'poll'): Promise<void> {
    const job: Job = { kind, attempts: [], ...span(this.#cluster.nowMs, Infinity) };
    const { body } = await this.#send(
      kind === 'poll' ? 'GET' : 'POST',
      `?job=${this.#app.jobs.push(job) - 1}`,
    );
    body?.start({ write: () => true, end: () => undefined, fail: () => undefined });
    job.toMs = this.#cluster.nowMs;
  }

  /** Closes all connections but those of jobs, and cancels the queued calls that are not running. */
  leave(): void {
    const { nowMs } = this.#cluster;
    this.#round++;
    for (const close of this.#open) close();
    for (const wait of this.#app.waits) wait.toMs = Math.min(wait.toMs, nowMs);
    for (const [job, id] of this.#calls) {
      if (job.attempts.at(-1)?.by.toMs === Infinity) continue;
      job.toMs = Math.min(job.toMs, nowMs);
      this.#calls.delete(job);
      void this.#cluster.send(locationOf(id), { method: 'DELETE' });
    }
  }

  #follow(body: ByteSource, lastsMs: number): Promise<Stream['end']> {
    return new Promise((resolve) => {
      const end = (how: Stream['end']): void => {
        this.#open.delete(leave);
        resolve(how);
      };
      const leave = (): void => {
        if (!this.#open.has(leave)) return;
        end('left');
        body.cancel();
      };
      this.#open.add(leave);
      if (lastsMs < Infinity) void this.#cluster.sleep(lastsMs).then(leave);
      body.start({ write: () => true, end: () => end('closed'), fail: () => end('error') });
    });
  }

  /** The data planes take turns. The caller waits for as long as they let it. */
  #send(method: Method, query: string, session?: string): Promise<Response> {
    const { world } = this.#cluster;
    const request: Request = {
      hasSession: session !== undefined,
      status: 0,
      error: '',
      by: undefined,
      ...span(world.nowMs, Infinity),
    };
    this.#app.requests.push(request);
    return new Promise((resolve) => {
      const end = (headers: HeaderList, body?: ByteSource): void => {
        this.#open.delete(leave);
        request.toMs = world.nowMs;
        resolve({ request, headers, body });
      };
      const leave = (): void => {
        // A sandbox may work on without its caller, so a job's caller stays.
        if (query.includes('job')) return;
        end([]);
        disconnect?.();
      };
      this.#open.add(leave);
      const sent = {
        method,
        target: `/function/${this.#app.name}/${query}`,
        headers: session === undefined ? [] : [[SESSION_HEADER, session] as const],
        remoteAddress: 'client',
      };
      const plane = world.planes[this.#sent++ % world.planes.length];
      const disconnect = plane?.front.receive(sent, (status, headers, body) => {
        if (!this.#open.has(leave)) return;
        request.status = status;
        request.by = this.#cluster.senderOf(headers);
        if (status !== 200) request.error = `${status} ${headerOf(headers, 'x-baton-error')}`;
        end(headers, body instanceof Uint8Array ? undefined : body);
      });
    });
  }
}
