/**
 * A simulated cluster for the rounds of the chaos scenario `sessions`. Its sandboxes end their open responses
 * normally when they stop.
 */
import {
  keysOf,
  SESSION_HEADER,
  TIMES,
  type OpenStream,
  type SessionsCluster,
  type StreamRequest,
  type Subject,
} from '../../../chaos/sessions/cluster.ts';
import type { StreamEnd } from '../../../chaos/verifiers/sessions.ts';
import type { WrittenDocument } from '../../../src/api/resources/documents/spec.ts';
import { headerOf } from '../../../src/data-plane/http/headers.ts';
import { CallCluster, locationOf } from '../calls/cluster.ts';
import type { SimOptions } from '../options.ts';
import type { SimReply } from '../sim-sandboxes.ts';
import { LAST_CHUNK } from '../sim-stream.ts';

const endOf = (text: string): StreamEnd => (text.endsWith(LAST_CHUNK) ? 'complete' : 'early');

export class SimulatedCluster implements SessionsCluster {
  readonly calls: CallCluster;
  #requests = 0;
  #versions = 0;

  constructor(seed: number, options: Partial<SimOptions> = {}) {
    this.calls = new CallCluster(seed, { startMs: 100, ...options });
    const { world } = this.calls;
    world.streamGraceMs = TIMES.graceMs;
    world.sandboxes.script = (_name, { target, address }) => ({
      streamsMs: Number(target.split('ms=')[1]),
      headers: [
        ['content-type', 'text/event-stream'],
        [SESSION_HEADER, 'id'],
        ['x-sandbox', address],
      ],
    });
  }

  now(): number {
    return this.calls.world.nowMs;
  }

  pause(ms: number): Promise<void> {
    return this.calls.sleep(ms);
  }

  say(line: string): void {
    this.calls.world.tell(line);
  }

  async deploy(subject: Subject, keys: Partial<WrittenDocument> = {}): Promise<void> {
    const env = { VERSION: `${++this.#versions}` };
    const program: Partial<WrittenDocument> = subject.isProgram
      ? { runtime: 'program', entry: '', command: ['serve'] }
      : {};
    await this.calls.deploy(subject.name, { ...keysOf(subject), ...program, env, ...keys });
  }

  async killLeader(): Promise<void> {
    const { world } = this.calls;
    world.leader()?.process?.kill();
    await this.calls.until('a new leader', () => world.leader() !== undefined);
    this.calls.startAll();
  }

  sandboxes(name: string): number {
    const replies = Array.from(
      this.calls.world.sandboxes.served.values(),
      ({ body }) => JSON.parse(body) as SimReply,
    );
    return replies.filter((reply) => reply.name === name).length;
  }

  open({ name, method, lastsMs, session }: StreamRequest): Promise<OpenStream> {
    const { planes } = this.calls.world;
    const plane = planes[this.#requests++ % planes.length];
    const headers = session === undefined ? [] : [[SESSION_HEADER, session] as const];
    const request = { method, target: `/function/${name}/?ms=${lastsMs}`, headers, remoteAddress: 'client' };
    return new Promise((resolve) => {
      const disconnect = plane?.front.receive(request, (_status, answered, body) => {
        let finish = (_end: StreamEnd): void => undefined;
        const ended = new Promise<StreamEnd>((onEnd) => (finish = onEnd));
        const stream = body instanceof Uint8Array ? undefined : body;
        let text = '';
        if (stream === undefined) finish('error');
        stream?.start({
          write: (chunk) => (text += Buffer.from(chunk).toString()) !== '',
          end: () => finish(endOf(text)),
          fail: () => finish('error'),
        });
        const leave = (): void => {
          finish('left');
          stream?.cancel();
          disconnect?.();
        };
        resolve({
          sandbox: headerOf(answered, 'x-sandbox'),
          session: headerOf(answered, SESSION_HEADER),
          ended,
          leave,
        });
      });
    });
  }

  async call(name: string, lastsMs: number): Promise<StreamEnd> {
    const id = await this.calls.submit(`${name}/?ms=${lastsMs}`);
    for (;;) {
      const { state } = await this.calls.status(id, 30);
      if (state === 'failed') return 'error';
      if (state === 'succeeded') return endOf((await this.calls.send(`${locationOf(id)}/result`)).text);
    }
  }
}
