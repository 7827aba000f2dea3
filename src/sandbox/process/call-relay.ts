/**
 * The worker's proxy behind `BATON_URL`. It forwards the calls of its sandboxes to `callerUrl`, and adds a
 * voucher for the calling function (wire/voucher.ts). A header passes load balancers.
 *
 *   CR1  the connection identifies the function, never the request: by a jail's address, or by a port that
 *        one sandbox has to itself;
 *   CR2  a sandbox never receives a voucher, and cannot send its own;
 *   CR3  each connection with gRPC calls has a session of its own. A data plane limits the streams of a
 *        session, so a shared one would let one function's open streams block all others.
 */
import { once } from 'node:events';
import { createServer, isIP, type AddressInfo, type Socket } from 'node:net';
import { RecentMap } from '../../core/access/recent-map.ts';
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import { withoutBrackets } from '../../lib/host-port.ts';
import { limits } from '../../lib/limits.ts';
import { VOUCHER_HEADER } from '../../lib/voucher-header.ts';
import type { HeaderList, InboundRequest } from '../../ports/http-front.ts';
import type { Clock } from '../../ports/system.ts';
import type { Exchange, Upstream } from '../../ports/upstream.ts';
import type { TlsClient } from '../../proxy/client/tls-dial.ts';
import { SocketUpstream } from '../../proxy/client/upstream.ts';
import { reset } from '../../proxy/common/reset.ts';
import { SocketFront } from '../../proxy/server/front.ts';
import { refusalOf } from '../../proxy/server/refusal.ts';
import { beginTls, serverNameOf } from '../../tls/trust.ts';

/** The data plane enforces its own timeouts, which are at most this. */
const IDLE_MS = 600_000;
const RENEW_VOUCHER_MS = 60_000;
/** For a request of which no byte was written, because a pooled connection had been closed. */
const ATTEMPTS = 3;
/** The client frames each message itself. */
const NOT_FORWARDED: ReadonlySet<string> = new Set([
  'connection',
  'keep-alive',
  'transfer-encoding',
  'upgrade',
  'expect',
  VOUCHER_HEADER,
]);

/**
 * A function called `BATON_URL`, and its worker got no response from its `callerUrl`. The `component` is
 * `worker`.
 * @retry Only if the request is idempotent.
 * @remedy Check the worker’s `callerUrl` and the data planes. Point it at a load balancer in front of
 *   several.
 */
export const NO_DATA_PLANE = { status: 502, reason: 'no-data-plane' } as const;

/** For an `https://` URL: trusts the authorities that Node does. */
const PUBLIC_TLS: TlsClient = {
  secure: (socket, host, options) => beginTls(socket, { ...options, host, servername: serverNameOf(host) }),
  tell: () => undefined,
};

export interface CallRelayOptions {
  /** `http://`, `https://`, or `tls://` for a data plane with a certificate of the cluster. */
  readonly callerUrl: string;
  readonly identity?: TlsClient | undefined;
  readonly clock: Clock;
  readonly vouch: (functionName: string) => string;
}

export interface RelayListener {
  readonly url: string;
  close(): void;
}

export class CallRelay {
  /** `callerUrl`, if functions can also call it themselves, as outsiders. */
  readonly directUrl: string | undefined;
  readonly #options: CallRelayOptions;
  #address: SandboxAddress;
  /** Of `callerUrl`, as it was written. */
  readonly #path: string;
  /**
   * A load balancer may route by it. Undefined: the caller's `Host` is kept, so that redirects lead back to
   * the relay.
   */
  readonly #virtualHost: string | undefined;
  readonly #front = new SocketFront({ component: 'worker', idleTimeoutMs: IDLE_MS, bodyIdleMs: IDLE_MS });
  readonly #tls: TlsClient | undefined;
  readonly #upstream: SocketUpstream;
  readonly #vouchers = new RecentMap<string, { readonly text: string; readonly wallMs: number }>(
    2 * limits.sandboxesPerWorker,
  );
  readonly #connections = new Map<string, number>();

  constructor(options: CallRelayOptions) {
    const { protocol, hostname, host } = new URL(options.callerUrl);
    const isNamed = isIP(withoutBrackets(hostname)) === 0 && hostname !== 'localhost';
    this.directUrl = protocol === 'tls:' ? undefined : options.callerUrl;
    this.#options = options;
    this.#address = addressOf(options.callerUrl);
    this.#path = options.callerUrl.replace(/^\w+:\/\/[^/]*/, '');
    this.#virtualHost = isNamed && protocol !== 'tls:' ? host : undefined;
    this.#tls = protocol === 'tls:' ? options.identity : PUBLIC_TLS;
    this.#upstream = new SocketUpstream({ identity: this.#tls });
  }

  /** Sends further calls to another port of the same host. Calls in flight finish at the previous one. */
  moveTo(callerUrl: string): void {
    this.#address = addressOf(callerUrl);
  }

  /** @param identify returns the function at a remote address (CR1). Other connections are reset */
  async listen(host: string, identify: (address: string) => string | undefined): Promise<RelayListener> {
    const server = createServer({ noDelay: true }, (socket) =>
      this.#accept(socket, identify(socket.remoteAddress ?? '')),
    );
    await once(server.listen(0, host).unref(), 'listening');
    server.on('error', () => undefined);
    const { port } = server.address() as AddressInfo;
    return { url: `http://${host}:${port}${this.#path}`, close: () => void server.close() };
  }

  close(): Promise<void> {
    return this.#upstream.close();
  }

  /** One function may use half of the connections. */
  #accept(socket: Socket, name: string | undefined): void {
    socket.on('error', () => undefined);
    const isFull =
      this.#front.connections >= limits.relayConnections ||
      (this.#connections.get(name ?? '') ?? 0) >= limits.relayConnections / 2;
    if (name === undefined || isFull) return reset(socket);
    this.#count(name, 1);
    // Each connection has a gRPC session of its own, so that one function's open streams cannot block the
    // others (CR3).
    let own: Upstream | undefined;
    socket.once('close', () => {
      this.#count(name, -1);
      void own?.close();
    });
    this.#front.adopt(socket, (request) => {
      const upstream =
        request.isGrpc === true ? (own ??= new SocketUpstream({ identity: this.#tls })) : this.#upstream;
      this.#forward(request, name, upstream);
    });
  }

  #count(name: string, change: 1 | -1): void {
    const count = (this.#connections.get(name) ?? 0) + change;
    if (count === 0) this.#connections.delete(name);
    else this.#connections.set(name, count);
  }

  #forward(request: InboundRequest, name: string, upstream: Upstream): void {
    const { method, target, body, contentLength, upgrade, isGrpc } = request;
    const headers = this.#headersOf(request, name);
    const message = { address: this.#address, method, target, headers, body, contentLength, upgrade, isGrpc };
    let exchange: Exchange;
    const send = (attempt: number): void => {
      exchange = upstream.send(
        { headTimeoutMs: 0, lingerMs: 0, ...message },
        {
          onInterim: (status, fields) => request.inform?.(status, forwarded(fields)),
          onResponse: (status, fields, source) => request.respond(status, forwarded(fields), source),
          onFailure: (failure, error) =>
            failure === 'unsent' && attempt < ATTEMPTS ? send(attempt + 1) : this.#fail(request, error),
          onDone: () => undefined,
        },
      );
    };
    send(1);
    request.onGone((how) => {
      exchange.cancel();
      if (how !== 'left') request.abort();
    });
  }

  #headersOf(request: InboundRequest, name: string): HeaderList {
    const virtualHost = isIP(request.host) === 0 ? undefined : this.#virtualHost;
    const headers = forwarded(request.headers).filter(
      ([field]) => field !== 'content-length' && (field !== 'host' || virtualHost === undefined),
    );
    if (virtualHost !== undefined) headers.unshift(['host', virtualHost]);
    headers.push([VOUCHER_HEADER, this.#voucherFor(name)]);
    return headers;
  }

  #voucherFor(name: string): string {
    const wallMs = this.#options.clock.wall();
    const known = this.#vouchers.get(name);
    if (known !== undefined && Math.abs(wallMs - known.wallMs) < RENEW_VOUCHER_MS) return known.text;
    const text = this.#options.vouch(name);
    this.#vouchers.set(name, { text, wallMs });
    return text;
  }

  #fail(request: InboundRequest, error: Error): void {
    const message = `no response from the data plane at the worker's callerUrl: ${error.message}`;
    const { status, headers, body } = refusalOf({ message, answer: NO_DATA_PLANE }, 'worker');
    request.respond(status, headers, body);
  }
}

function addressOf(callerUrl: string): SandboxAddress {
  const { protocol, hostname, port } = new URL(callerUrl);
  const isPlain = protocol === 'http:';
  return `${isPlain ? 'tcp' : 'tls'}:${hostname}:${port || (isPlain ? 80 : 443)}`;
}

/** The headers that pass the relay. A sandbox never receives a voucher, and cannot send its own (CR2). */
function forwarded(headers: HeaderList): HeaderList[number][] {
  return headers.filter(([name]) => !NOT_FORWARDED.has(name));
}
