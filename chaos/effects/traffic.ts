/**
 * The check of effects on a local cluster: two functions, with and without a concurrency limit, and a steady
 * flow of callers.
 *
 * PUT sets a value, DELETE removes it, and POST appends to it. Each caller sends up to four requests, and a
 * burst of callers starts with each fault. After the last repair, every key is read from the store. At least
 * half of all requests must succeed. The check runs in the scenarios whose plan has `hasStore`, and with
 * whole hosts, except in `host-parts`.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { request } from 'undici';
import { explain } from '../../src/lib/errors.ts';
import type { Chronicle } from '../histories/chronicle.ts';
import type { Stage } from '../stage.ts';
import type { EffectsVerdict } from '../verifiers/effects.ts';
import { H2Client } from '../workloads/h2-client.ts';
import { halfOverHttp2 } from '../workloads/mixed-caller.ts';
import { KeyCallers, type SendKeyRequest } from './callers.ts';
import type { StoreServer } from './store.ts';

const CONCURRENCY = { keys: 0, 'keys-limited': 4 };
const FUNCTIONS = Object.keys(CONCURRENCY);
const EVERY_MS = 250;
/** Only some requests of a burst reach the victim. */
const BURSTS = 4;
const SLOW_MS = 400;
const PATIENCE_MS = 15_000;

export class KeyTraffic {
  readonly #stage: Stage;
  readonly #store: StoreServer;
  readonly #callers: KeyCallers;
  readonly #http2 = new H2Client();
  readonly #usesHttp2 = halfOverHttp2();
  #timer: NodeJS.Timeout | undefined;

  constructor(stage: Stage, store: StoreServer, chronicle: Chronicle) {
    this.#stage = stage;
    this.#store = store;
    this.#callers = new KeyCallers(store, () => chronicle.now());
  }

  /** Call it after the baseline of resources is taken: `judge` deletes the functions. */
  async deploy(): Promise<void> {
    const file = join(this.#stage.directory, 'keys.mjs');
    writeFileSync(file, `export default ${this.#store.handler(SLOW_MS)};\n`);
    for (const [name, concurrency] of Object.entries(CONCURRENCY)) {
      const keys = ['min=2', 'max=3', `concurrency=${concurrency}`].flatMap((key) => ['--set', key]);
      await this.#stage.baton('deploy', file, '--name', name, ...keys);
    }
  }

  start(): void {
    this.#timer = setInterval(() => this.#callers.start(FUNCTIONS, this.#send), EVERY_MS);
  }

  burst(): void {
    for (let n = 0; n < BURSTS; n++) this.#callers.burst(FUNCTIONS, this.#send);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  async judge(): Promise<EffectsVerdict> {
    this.stop();
    await this.#stage.until('the last callers of keys', 4 * PATIENCE_MS, () => this.#callers.open === 0);
    this.#http2.close();
    await this.#stage.pause(SLOW_MS);
    for (const name of FUNCTIONS) await this.#stage.api.deleteFunction(name);
    return this.#callers.judge();
  }

  /**
   * Like a balancer, it passes over a data plane that refuses the connection, and so has not received the
   * request.
   */
  readonly #send: SendKeyRequest = async (keyRequest, turn) => {
    const send = this.#usesHttp2() ? this.#overHttp2 : this.#overHttp1;
    const response = await send(keyRequest, turn);
    return response.failure.includes('ECONNREFUSED') ? send(keyRequest, turn + 1) : response;
  };

  readonly #overHttp2: SendKeyRequest = async (keyRequest, turn) => {
    const { url } = this.#stage.dataPlaneInTurn(turn);
    const signal = AbortSignal.timeout(PATIENCE_MS);
    const { status, reason, body, error } = await this.#http2.send(url, { signal, ...keyRequest });
    return { failure: status === 200 ? '' : error || `${status} ${reason || 'by the function'}`, body };
  };

  readonly #overHttp1: SendKeyRequest = async ({ method, path, body = null }, turn) => {
    const url = this.#stage.dataPlaneInTurn(turn).url + path;
    try {
      // Connections that stay open would count as a leak of the data plane.
      const options = { method, body, reset: true, signal: AbortSignal.timeout(PATIENCE_MS) };
      const { statusCode, headers, body: content } = await request(url, options);
      const code = String(headers['x-baton-error'] ?? 'by the function');
      return { failure: statusCode === 200 ? '' : `${statusCode} ${code}`, body: await content.text() };
    } catch (error) {
      return { failure: explain(error), body: '' };
    }
  };
}
