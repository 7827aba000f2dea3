/**
 * Sends requests to functions through data planes, over one set of pooled connections for all workloads, and
 * enters each in the ledger. It expects that a function answers with its own name.
 *
 *   CA1  a request whose connection was refused goes to the next data plane, as behind any load balancer;
 *   CA2  nothing else is retried, except a stream that HTTP/2 has refused: failures count as a user would see
 *        them.
 */
import type { Chronicle } from '../histories/chronicle.ts';
import { SERVED, type Cause, type LastTry, type Ledger } from '../verifiers/ledger.ts';
import type { Outcome } from './h2-client.ts';
import { MixedCaller } from './mixed-caller.ts';

export interface CallerTarget {
  readonly id: string;
  readonly url: string;
}

export interface CallerOptions {
  readonly targets: readonly CallerTarget[];
  readonly ledger: Ledger;
  readonly chronicle: Chronicle;
  /** The default is half of the requests. */
  readonly usesHttp2?: () => boolean;
}

export interface Call {
  readonly workload: string;
  readonly function: string;
  /** Which data plane is asked first; any whole number. */
  readonly turn: number;
  readonly dueMs: number;
  readonly timeoutMs: number;
  readonly onEnd: (isServed: boolean, tookMs: number) => void;
}

export class Caller {
  /** Requests that were refused a connection and went to another data plane. */
  rerouted = 0;
  readonly #options: CallerOptions;
  readonly #connections: MixedCaller;

  constructor(options: CallerOptions) {
    this.#options = options;
    const urls = options.targets.map(({ url }) => url);
    this.#connections = new MixedCaller(urls, { usesHttp2: options.usesHttp2 });
  }

  call(call: Call): void {
    const { workload, function: name, dueMs } = call;
    const id = this.#options.ledger.begin({ workload, function: name, via: this.#via(call.turn), dueMs });
    // Sent after reading sockets: on a busy machine this process would otherwise use connections that have
    // been closed already.
    setImmediate(() => this.#send(id, call, 0));
  }

  #via(turn: number): string {
    const { targets } = this.#options;
    return targets[turn % targets.length]?.id ?? '';
  }

  #send(id: number, call: Call, refusals: number): void {
    const { chronicle, targets } = this.#options;
    const turn = call.turn + refusals;
    const last = { via: this.#via(turn), leftMs: chronicle.now() };
    const onAnswer = (answer: Outcome): void => {
      if (answer.error !== 'ECONNREFUSED' || refusals + 1 >= targets.length)
        return this.#end(id, call, causeOf(call.function, answer), last);
      this.rerouted++;
      this.#send(id, call, refusals + 1);
    };
    this.#connections.get(turn, `/function/${call.function}`, call.timeoutMs, onAnswer);
  }

  #end(id: number, { dueMs, onEnd }: Call, cause: Cause, last: LastTry): void {
    const { ledger, chronicle } = this.#options;
    const endMs = chronicle.now();
    ledger.end(id, cause, endMs, last);
    chronicle.ended(endMs, cause === SERVED, endMs - dueMs);
    onEnd(cause === SERVED, endMs - dueMs);
  }

  close(): void {
    this.#connections.close();
  }
}

function causeOf(name: string, { status, reason, body, error }: Outcome): Cause {
  if (error !== '') return error;
  if (reason !== '') return `${status} ${reason}`;
  if (status !== 200) return `${status} by the function`;
  return body.includes(`"function":"${name}"`) ? SERVED : 'answered by another function';
}
