/**
 * Callers that read, write and delete keys of a store through functions, for the chaos suite and the
 * simulator.
 *
 * Each caller has a key of its own, and sends one request at a time: PUT and DELETE may run twice before
 * their response, which a second writer would notice. It stops after a few requests, so that no later write
 * hides an attempt that runs late.
 */
import {
  AUDITOR,
  checkEffects,
  SAFE_REFUSALS,
  type EffectsVerdict,
  type KeyOperation,
  type Method,
} from '../verifiers/effects.ts';
import type { KeyStore } from './store.ts';

export interface KeyRequest {
  readonly method: Method;
  readonly path: string;
  readonly body: string | undefined;
}

export interface KeyResponse {
  /** Empty for a success. An error of a data plane is its status and code, such as `503 no-capacity`. */
  readonly failure: string;
  readonly body: string;
}

/** It must end in bounded time, and never reject. @param turn selects the data plane */
export type SendKeyRequest = (request: KeyRequest, turn: number) => Promise<KeyResponse>;

/** A request without a body has its value in the path. Data planes repeat such requests more readily. */
type Step = Method | 'PUT without a body' | 'POST without a body';

/**
 * A fault usually hits the first step. The last is a POST, after which a late run of any write changes the
 * value.
 */
const SCRIPTS: readonly (readonly Step[])[] = [
  ['DELETE', 'PUT', 'GET', 'POST'],
  ['PUT without a body', 'GET', 'POST without a body'],
  ['POST without a body', 'DELETE', 'POST'],
  ['PUT', 'POST'],
  ['GET', 'DELETE', 'POST'],
];

export class KeyCallers {
  /** Callers that have not finished. */
  open = 0;
  readonly #store: KeyStore;
  readonly #now: () => number;
  readonly #histories = new Map<string, KeyOperation[]>();
  /** By function. */
  readonly #started = new Map<string, number>();

  constructor(store: KeyStore, now: () => number) {
    this.#store = store;
    this.#now = now;
  }

  /** Starts one caller for each function. */
  start(functions: readonly string[], send: SendKeyRequest): void {
    for (const name of functions) {
      const number = this.#started.get(name) ?? 0;
      this.#started.set(name, number + 1);
      this.open++;
      void this.#call(name, number, send).then(() => this.open--);
    }
  }

  /** Starts one caller for each function and script. Call it as a fault begins. */
  burst(functions: readonly string[], send: SendKeyRequest): void {
    SCRIPTS.forEach(() => this.start(functions, send));
  }

  async #call(name: string, number: number, send: SendKeyRequest): Promise<void> {
    const key = `${name}-${number}`;
    const history: KeyOperation[] = [];
    this.#histories.set(key, history);
    for (const [index, step] of (SCRIPTS[number % SCRIPTS.length] ?? []).entries()) {
      const method = step.split(' ')[0] as Method;
      const value = method === 'PUT' || method === 'POST' ? `${index + 1}` : '';
      const hasBody = step === 'PUT' || step === 'POST';
      const id = `${key}.${index + 1}`;
      const path = `/function/${name}/keys/${id}/${key}/${hasBody ? '' : value}`;
      const began = { client: 'caller', callMs: this.#timeAfter(history) };
      const { failure, body } = await send(
        { method, path, body: hasBody ? value : undefined },
        number + index,
      );
      const input = { method, value, failure, request: { id, runs: this.#store.runsOf(id) } };
      const returnMs = Math.max(began.callMs, this.#now());
      if (failure === '') {
        history.push({ ...began, input, returnMs, output: { value: body } });
        continue;
      }
      const isRefused = SAFE_REFUSALS.has(failure.split(' ')[1] ?? '');
      if (isRefused) history.push({ ...began, input, returnMs, output: 'refused' });
      else history.push({ ...began, input, returnMs: Infinity, output: undefined });
      if (method !== 'GET') return;
    }
  }

  /**
   * The checker takes operations that touch for concurrent, and virtual time does not pass between a response
   * and the next request.
   */
  #timeAfter(history: readonly KeyOperation[]): number {
    const returns = history.map(({ returnMs }) => returnMs).filter(Number.isFinite);
    return Math.max(this.#now(), ...returns) + 0.001;
  }

  /**
   * Ends each history with the key's present value. Call it when no caller is open, and all paused processes
   * have continued.
   */
  judge(): EffectsVerdict {
    const histories = new Map<string, KeyOperation[]>();
    for (const [key, history] of this.#histories) {
      const atMs = this.#timeAfter(history);
      const input = { method: 'GET', value: '' } as const;
      const output = { value: this.#store.read(key) };
      histories.set(key, [...history, { client: AUDITOR, callMs: atMs, returnMs: atMs, input, output }]);
    }
    return checkEffects(histories, (id) => this.#store.runsOf(id));
  }
}
