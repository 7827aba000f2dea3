/** Constant load on the data planes of hosts, as a load balancer sends it: requests and asynchronous calls, over kept and new connections. */
import { Agent, request } from 'node:https';
import { setTimeout as delay } from 'node:timers/promises';
import { PORTS } from '../../cluster/deployment/site.ts';

const CALLERS = 4;
const REQUEST_PAUSE_MS = 20;
const SUBMIT_PAUSE_MS = 200;
/** Every so many requests of a caller use a new connection. */
const NEW_CONNECTION_EVERY = 10;

export interface LoadReport {
  readonly served: number;
  /** Of requests to data planes in rotation. */
  readonly failures: readonly string[];
  readonly slowestMs: number;
  /** Asynchronous calls that got a 202, and submissions that got none. */
  readonly queued: number;
  readonly notQueued: number;
  /** Calls that got a 202 and did not succeed. */
  readonly lost: readonly string[];
}

interface Reply {
  readonly status: number;
  readonly text: string;
}

export class Load {
  readonly #name: string;
  readonly #ca: string;
  /** By address. */
  readonly #agents = new Map<string, Agent>();
  readonly #failures: string[] = [];
  readonly #queued: string[] = [];
  readonly #loops: Promise<void>[];
  #served = 0;
  #notQueued = 0;
  #slowestMs = 0;
  #turn = 0;
  #isOver = false;

  /** @param ca never changes, also when the cluster replaces its authority */
  constructor(name: string, ca: string) {
    this.#name = name;
    this.#ca = ca;
    this.#loops = [
      ...Array.from({ length: CALLERS }, () => this.#loop(REQUEST_PAUSE_MS, (at, n) => this.#call(at, n))),
      this.#loop(SUBMIT_PAUSE_MS, (at) => this.#submit(at)),
    ];
  }

  /** @param servername in its certificate, if that lacks the address */
  add(address: string, servername?: string): void {
    this.#agents.set(address, new Agent({ keepAlive: true, ca: this.#ca, servername }));
  }

  /** Takes a data plane out of rotation. Its open requests no longer count. */
  remove(address: string): void {
    const agent = this.#agents.get(address);
    this.#agents.delete(address);
    agent?.destroy();
  }

  /** Ends the load, and waits for the queued calls. */
  async finish(): Promise<LoadReport> {
    this.#isOver = true;
    await Promise.all(this.#loops);
    const [at = ''] = this.#agents.keys();
    const lost: string[] = [];
    for (const id of this.#queued) {
      const { text } = await this.#send(at, 'GET', `/.baton/calls/${id}?wait=${lost.length === 0 ? 90 : 1}s`);
      if ((JSON.parse(text) as { state?: string }).state !== 'succeeded') lost.push(text);
    }
    for (const address of [...this.#agents.keys()]) this.remove(address);
    const counts = { served: this.#served, queued: this.#queued.length, notQueued: this.#notQueued };
    return { ...counts, failures: this.#failures, slowestMs: Math.round(this.#slowestMs), lost };
  }

  async #loop(pauseMs: number, work: (address: string, count: number) => Promise<void>): Promise<void> {
    for (let count = 0; !this.#isOver; await delay(pauseMs)) {
      const address = [...this.#agents.keys()][this.#turn++ % this.#agents.size];
      if (address !== undefined) await work(address, count++);
    }
  }

  async #call(address: string, count: number): Promise<void> {
    const agent = this.#agents.get(address);
    const beganMs = performance.now();
    const isNew = count % NEW_CONNECTION_EVERY === 0;
    const { status, text } = await this.#send(address, 'GET', `/function/${this.#name}`, isNew);
    if (this.#agents.get(address) !== agent) return;
    this.#slowestMs = Math.max(this.#slowestMs, performance.now() - beganMs);
    if (status === 200) this.#served++;
    else this.#failures.push(`${new Date().toISOString()} ${address} ${status} ${text}`);
  }

  async #submit(address: string): Promise<void> {
    const { status, text } = await this.#send(address, 'POST', `/async-function/${this.#name}`);
    if (status === 202) this.#queued.push((JSON.parse(text) as { id: string }).id);
    else this.#notQueued++;
  }

  /** Status 0: no response. */
  #send(host: string, method: string, path: string, closes = false): Promise<Reply> {
    const headers = closes ? { connection: 'close' } : {};
    const options = { host, port: PORTS.caller, method, path, headers, agent: this.#agents.get(host) };
    return new Promise((resolve) => {
      const fail = ({ message }: Error): void => resolve({ status: 0, text: message });
      request(options, (response) => {
        let text = '';
        response.setEncoding('utf8').on('data', (more: string) => (text += more));
        response.on('error', fail).on('end', () => resolve({ status: response.statusCode ?? 0, text }));
      })
        .on('error', fail)
        .end();
    });
  }
}
