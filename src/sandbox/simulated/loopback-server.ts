/**
 * Answers for very many simulated sandboxes with a few listening sockets: each sandbox has a loopback address
 * of its own (127.0.0.0/8 has sixteen million), and the local address of a connection identifies it.
 */
import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import type { SandboxId } from '../../lib/ids.ts';
import { BatonError } from '../../lib/errors.ts';
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import type { StartRequest } from '../../ports/sandbox-driver.ts';
import { Responder } from './responder.ts';
import type { SimulatedServer } from './simulated.ts';

/** 127.0.0.x is left to other programs of the machine. */
const FIRST_HOST = 1 << 8;
const HOSTS = 1 << 24;
/** Node accepts one connection of a listener in a turn of its loop. Real sandboxes have a listener each. */
const LISTENERS = 32;

export class LoopbackServer {
  readonly #ports: readonly number[];
  /** By address. */
  readonly #responders: Map<string, Responder>;
  readonly #hosts = new Map<SandboxId, string>();
  #next = FIRST_HOST;
  readonly #close: () => void;

  private constructor(ports: readonly number[], responders: Map<string, Responder>, close: () => void) {
    this.#ports = ports;
    this.#responders = responders;
    this.#close = close;
  }

  /** @throws BatonError `io` */
  static async listen(): Promise<LoopbackServer> {
    const responders = new Map<string, Responder>();
    const serve = (socket: Socket): void => {
      const responder = responders.get(socket.localAddress ?? '');
      if (responder === undefined) socket.destroy();
      else responder.serve(socket);
    };
    const listeners = Array.from({ length: LISTENERS }, () => createServer({ noDelay: true }, serve));
    const listening = listeners.map((listener) => {
      // Every address of the loopback range: a connection to any other finds no responder.
      listener.listen({ host: '0.0.0.0', port: 0, backlog: 4_096 });
      return once(listener, 'listening');
    });
    await Promise.all(listening).catch((cause: unknown) => {
      throw new BatonError('io', 'cannot listen for sandboxes', { cause });
    });
    const ports = listeners.map((listener) => (listener.address() as AddressInfo).port);
    return new LoopbackServer(ports, responders, () => {
      for (const listener of listeners) listener.close();
    });
  }

  /** The server of one worker's driver; closing it closes that worker's sandboxes. */
  share(): SimulatedServer {
    const own = new Set<SandboxId>();
    const close = (sandbox: SandboxId): void => {
      own.delete(sandbox);
      this.#end(sandbox);
    };
    return {
      open: (request) => {
        own.add(request.sandbox);
        return Promise.resolve(this.#open(request));
      },
      isBusy: (sandbox) => this.#responders.get(this.#hosts.get(sandbox) ?? '')?.isBusy === true,
      close,
      closeAll: () => {
        for (const sandbox of own) close(sandbox);
        return Promise.resolve();
      },
    };
  }

  #open(request: StartRequest): SandboxAddress {
    const host = this.#freeHost();
    this.#hosts.set(request.sandbox, host);
    this.#responders.set(host, new Responder(request));
    return `tcp:${host}:${this.#ports[this.#next % LISTENERS]}`;
  }

  /** In a cycle, so that an address is reused as late as possible. */
  #freeHost(): string {
    for (;;) {
      const n = this.#next;
      this.#next = n + 1 >= HOSTS ? FIRST_HOST : n + 1;
      const host = `127.${n >> 16}.${(n >> 8) & 255}.${n & 255}`;
      if (!this.#responders.has(host)) return host;
    }
  }

  #end(sandbox: SandboxId): void {
    const host = this.#hosts.get(sandbox);
    if (host === undefined) return;
    this.#hosts.delete(sandbox);
    this.#responders.get(host)?.close();
    this.#responders.delete(host);
  }

  close(): void {
    for (const sandbox of this.#hosts.keys()) this.#end(sandbox);
    this.#close();
  }
}
