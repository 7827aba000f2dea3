/**
 * Requests and asynchronous calls over HTTPS, as a load balancer sends them: to addresses in turn, over kept
 * and new connections. None is repeated.
 */
import { Agent, request } from 'node:https';
import { createSecureContext, type TLSSocket } from 'node:tls';
import { PORTS } from '../../src/hosting/deployment/site.ts';
import { Load, steadily } from '../../cluster/testbed/load.ts';
import { systemClock } from '../../src/os/clock.ts';
import { sleep } from '../../src/lib/waiting.ts';

/** `ms` is the duration of the function `echo`, so that some requests and calls are running at any moment. */
const KINDS = {
  request: { path: 'function', status: 200, ms: 100 },
  submit: { path: 'async-function', status: 202, ms: 1_000 },
} as const;
const SUBMITS_PER_SECOND = 2.5;
const NEW_CONNECTION_EVERY = 10;
/**
 * Kept connections to one address. Without a limit, a generator that is late opens one for each request. The
 * handshakes delay it further, until the server closes them as timed out.
 */
const POOL_SIZE = 32;
const REFUSALS: ReadonlySet<string | undefined> = new Set(['ECONNREFUSED', 'ECONNRESET']);
const TIMEOUT_MS = 30_000;
/** For all results of a report. */
const RESULTS_MS = 180_000;

export interface TrafficOptions {
  /** `echo` (test/deploy/inside/echo.mjs) gets POSTs, and its responses are compared. `hello` gets GETs. */
  readonly name: 'echo' | 'hello';
  /** It never changes, also when the cluster replaces its authority. */
  readonly ca: string;
  readonly perSecond: number;
  /** A request whose connection is refused goes to the next address. */
  readonly skipsRefusing?: boolean;
}

export interface Failure {
  readonly kind: keyof typeof KINDS;
  readonly sentAtMs: number;
  readonly tookMs: number;
  readonly reason: string;
}

export interface Report {
  readonly requests: number;
  readonly submits: number;
  readonly slowestMs: number;
  readonly failures: readonly Failure[];
  /** Accepted calls without the right result. */
  readonly lost: readonly string[];
}

/** The reason of a success is empty. */
interface Outcome extends Failure {
  readonly text: string;
  readonly body: string;
}

interface Target {
  readonly origin: string;
  readonly kept: Agent;
  readonly fresh: Agent;
}

interface Reply {
  /** 0: no response. */
  readonly status: number;
  readonly body: string;
  readonly target: Target;
  /** The connection was refused, so the request was not sent. */
  readonly isRefused?: boolean;
}

export class Traffic {
  readonly #options: TrafficOptions;
  readonly #targets = new Map<string, Target>();
  readonly #outcomes: Promise<Outcome | undefined>[] = [];
  readonly #loads: readonly Load[];
  #turn = 0;

  constructor(options: TrafficOptions) {
    this.#options = options;
    this.#loads = [this.#begin('request', options.perSecond), this.#begin('submit', SUBMITS_PER_SECOND)];
  }

  /** @param address `HOST[:PORT]` @param servername in its certificate, if that lacks the address */
  add(address: string, servername?: string): void {
    const tls = { secureContext: createSecureContext({ ca: this.#options.ca }), servername };
    this.#targets.set(address, {
      origin: `https://${address.includes(':') ? address : `${address}:${PORTS.caller}`}`,
      kept: new Agent({ keepAlive: true, scheduling: 'fifo', timeout: 4_000, maxSockets: POOL_SIZE, ...tls }),
      fresh: new Agent(tls),
    });
  }

  /** Takes a data plane out of rotation. The failures of its open requests do not count. */
  remove(address: string): void {
    this.#targets.get(address)?.kept.destroy();
    this.#targets.delete(address);
  }

  /** Covers the requests since the previous report, and waits for the results of their calls. */
  async report(): Promise<Report> {
    const all = (await Promise.all(this.#outcomes.splice(0))).filter((one) => one !== undefined);
    const submits = all.filter(({ kind }) => kind === 'submit');
    const deadlineMs = Date.now() + RESULTS_MS;
    const lost: string[] = [];
    for (const submit of submits.filter(({ reason }) => reason === '')) {
      const { id } = JSON.parse(submit.body) as { id: string };
      const { status, body } = await this.#resultOf(id, deadlineMs);
      if (status !== 200 || !this.#isRight(body, submit.text)) lost.push(`${id}: ${status} ${body}`);
    }
    const failures = all.filter(({ reason }) => reason !== '');
    const slowestMs = all.reduce((most, { tookMs }) => Math.max(most, tookMs), 0);
    return { requests: all.length - submits.length, submits: submits.length, slowestMs, failures, lost };
  }

  finish(): Promise<Report> {
    for (const load of this.#loads) load.halt();
    return this.report();
  }

  #begin(kind: Failure['kind'], perSecond: number): Load {
    return new Load(
      (n, onEnd) => void this.#outcomes.push(this.#call(kind, n).finally(() => onEnd(''))),
      () => undefined,
    ).openLoop(steadily(perSecond));
  }

  async #call(kind: Failure['kind'], n: number): Promise<Outcome | undefined> {
    if (this.#targets.size === 0) return undefined;
    const { name } = this.#options;
    const text = `${kind}-${n}`;
    const sentAtMs = Date.now();
    const { status, body, target } = await this.#send(
      kind === 'request' && name === 'hello' ? 'GET' : 'POST',
      `/${KINDS[kind].path}/${name}?text=${text}&ms=${KINDS[kind].ms}`,
      n % NEW_CONNECTION_EVERY === 0,
    );
    const hasSucceeded = status === KINDS[kind].status && (kind === 'submit' || this.#isRight(body, text));
    if (!hasSucceeded && ![...this.#targets.values()].includes(target)) return undefined;
    const reason = hasSucceeded ? '' : `${status} ${body.trim()}`;
    return { kind, text, body, reason, sentAtMs, tookMs: Date.now() - sentAtMs };
  }

  #isRight(body: string, text: string): boolean {
    return this.#options.name === 'echo' ? body === text : body.includes('hello');
  }

  async #resultOf(id: string, deadlineMs: number): Promise<Reply> {
    for (; ; await sleep(systemClock, 500)) {
      const reply = await this.#send('GET', `/.baton/calls/${id}/result?wait=10s`, false);
      if (reply.status === 200 || Date.now() > deadlineMs) return reply;
    }
  }

  async #send(method: string, path: string, isNew: boolean): Promise<Reply> {
    const targets = [...this.#targets.values()];
    const tries = this.#options.skipsRefusing === true ? targets.length : 1;
    const first = this.#turn++;
    for (let n = 0; ; n++) {
      const reply = await sendTo(targets[(first + n) % targets.length] as Target, method, path, isNew);
      if (reply.isRefused !== true || n === tries - 1) return reply;
    }
  }
}

/**
 * Docker's proxy accepts a connection before it connects to the container. It passes a refusal on by closing
 * it, before the handshake.
 */
function sendTo(target: Target, method: string, path: string, isNew: boolean): Promise<Reply> {
  return new Promise((resolve) => {
    let isOpen = false;
    const fail = ({ message, code }: NodeJS.ErrnoException): void =>
      resolve({ status: 0, body: message, target, isRefused: !isOpen && REFUSALS.has(code) });
    const sending = request(
      `${target.origin}${path}`,
      { method, agent: isNew ? target.fresh : target.kept, signal: AbortSignal.timeout(TIMEOUT_MS) },
      (response) => {
        let body = '';
        response.setEncoding('utf8').on('data', (more: string) => (body += more));
        response
          .on('error', fail)
          .on('end', () => resolve({ status: response.statusCode ?? 0, body, target }));
      },
    );
    sending.on('socket', (socket) => {
      isOpen = (socket as TLSSocket).authorized;
      if (!isOpen) socket.once('secureConnect', () => (isOpen = true));
    });
    sending.on('error', fail).end();
  });
}
