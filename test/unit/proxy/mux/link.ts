/** Two sessions on a simulated connection, in simulated time. */
import { MuxSession, type SessionPorts } from '../../../../src/proxy/mux/session.ts';
import type { MuxStream, StreamEvents } from '../../../../src/proxy/mux/stream.ts';

export interface Path {
  readonly oneWayMs: number;
  readonly bytesPerMs: number;
  /** The size of the next piece that arrives. */
  readonly piece: () => number;
}

/** One end of a stream, which records its events. */
export class End implements StreamEvents {
  stream!: MuxStream;
  readonly chunks: Buffer[] = [];
  readonly events: string[] = [];
  received = 0;
  isPaused = false;
  onDrain: () => void = () => undefined;

  onAccept(): void {
    this.events.push('accept');
  }

  onData(bytes: Buffer): boolean {
    this.received += bytes.length;
    if (this.received < 4 << 20) this.chunks.push(bytes);
    return !this.isPaused;
  }

  onEnd(): void {
    this.events.push('end');
  }

  onAbort({ kind }: { kind: string }): void {
    this.events.push(kind);
  }

  resume(): void {
    this.isPaused = false;
    this.stream.resume();
  }

  /** Writes without end, as fast as the stream allows. @returns the count of written bytes */
  pour(): { bytes: number } {
    const piece = Buffer.alloc(65_536);
    const written = { bytes: 0 };
    this.onDrain = () => {
      // An aborted stream accepts everything.
      const untilBytes = written.bytes + 4 * piece.length;
      do written.bytes += piece.length;
      while (this.stream.write(piece) && written.bytes < untilBytes);
    };
    this.onDrain();
    return written;
  }
}

export class Link {
  nowMs = 0;
  writes = 0;
  readonly dataPlane: MuxSession;
  readonly worker: MuxSession;
  /** The worker's ends, by sandbox. */
  readonly #accepted = new Map<string, End>();
  /** In order of time. */
  readonly #tasks: { atMs: number; run: () => void }[] = [];

  constructor(given: Partial<Path> = {}) {
    const path = { oneWayMs: 0.1, bytesPerMs: 1e6, piece: () => 16_384, ...given };
    this.dataPlane = new MuxSession(
      this.#portsTo(() => this.worker, path),
      { side: 'data-plane', onGoAway: () => undefined, onIdle: () => undefined },
    );
    const onOpen = (stream: MuxStream, sandbox: string): void => {
      const end = Object.assign(new End(), { stream });
      this.#accepted.set(sandbox, end);
      stream.listen(end);
      stream.accept();
    };
    this.worker = new MuxSession(
      this.#portsTo(() => this.dataPlane, path),
      { side: 'worker', onOpen },
    );
  }

  /** @returns both ends of an accepted stream */
  open(): { caller: End; sandbox: End } {
    const id = `s${this.#accepted.size}`;
    const caller = new End();
    caller.stream = this.dataPlane.open(id, caller);
    this.runUntil(() => caller.events.length > 0);
    caller.events.length = 0;
    return { caller, sandbox: this.#accepted.get(id) as End };
  }

  runFor(ms: number): void {
    let isOver = false;
    this.#at(this.nowMs + ms, () => (isOver = true));
    this.runUntil(() => isOver);
  }

  /** @returns the time that it took */
  runUntil(isDone: () => boolean): number {
    const beganMs = this.nowMs;
    while (!isDone()) {
      const task = this.#tasks.shift();
      if (task === undefined) throw new Error('the connection is stuck');
      this.nowMs = task.atMs;
      task.run();
    }
    return this.nowMs - beganMs;
  }

  #at(atMs: number, run: () => void): void {
    this.#tasks.splice(this.#tasks.findLastIndex((task) => task.atMs <= atMs) + 1, 0, { atMs, run });
  }

  /** The path's queue has no limit. */
  #portsTo(peer: () => MuxSession, { oneWayMs, bytesPerMs, piece }: Path): SessionPorts {
    let freeMs = 0;
    return {
      now: () => this.nowMs,
      atTurnEnd: (run) => this.#at(this.nowMs, run),
      inNextTurn: (run) => this.#at(this.nowMs + 0.01, run),
      write: (parts) => {
        const bytes = Buffer.concat(parts);
        this.writes++;
        for (let at = 0; at < bytes.length;) {
          const part = bytes.subarray(at, (at += piece()));
          freeMs = Math.max(freeMs, this.nowMs) + part.length / bytesPerMs;
          this.#at(freeMs + oneWayMs, () => peer().receive(part));
        }
      },
    };
  }
}
