/**
 * The store that the functions of the check of effects use. It is outside the cluster, and no fault hits it.
 */
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { INITIAL_VALUE, valueAfter } from '../verifiers/effects.ts';

export class KeyStore {
  readonly #values = new Map<string, string>();
  readonly #runs = new Map<string, number>();

  read(key: string): string {
    return this.#values.get(key) ?? INITIAL_VALUE;
  }

  /** How often the request has run until now. */
  runsOf(request: string): number {
    return this.#runs.get(request) ?? 0;
  }

  /** @param path ends with `/REQUEST/KEY/VALUE` @returns the key's new value */
  apply(method: string, path: string): string {
    const [request = '', key = '', value = ''] = path.split('/').slice(-3);
    this.#runs.set(request, this.runsOf(request) + 1);
    this.#values.set(key, valueAfter(this.read(key), method, value));
    return this.read(key);
  }
}

/** The store for real sandboxes. */
export class StoreServer extends KeyStore {
  readonly #server: Server = createServer({ keepAliveTimeout: 0 }, ({ method = '', url = '' }, response) =>
    response.end(this.apply(method, url)),
  );

  async listen(host: string): Promise<this> {
    await once(this.#server.listen(0, host).unref(), 'listening');
    return this;
  }

  get address(): AddressInfo {
    return this.#server.address() as AddressInfo;
  }

  /**
   * The source of a handler that passes its request on. One run in four is slow, so that a first attempt can
   * outlast a second one.
   * @param slowMs the duration of a slow run
   */
  handler(slowMs: number): string {
    const { address, port } = this.address;
    return `async (request) => {
  const url = 'http://${address}:${port}' + new URL(request.url).pathname + (await request.text());
  if (Math.random() < 0.25) await new Promise((resolve) => setTimeout(resolve, ${slowMs}));
  return new Response(await (await fetch(url, { method: request.method })).text());
}`;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }
}
