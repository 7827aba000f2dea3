/**
 * A name resolver for grpc-js, which grpc-channel.ts uses for replicas that are given by a host name. It
 * tests the name's addresses, and returns only one that has accepted a connection. grpc-js itself would try
 * all addresses, and cannot cancel an attempt. An attempt at an address that does not respond would keep the
 * command line alive for minutes after its work is done.
 */
import { isIP } from 'node:net';
import { experimental, Metadata, status } from '@grpc/grpc-js';
import { explain } from '../../lib/errors.ts';
import { hostAndPort, type HostPort } from '../../lib/host-port.ts';
import { workingAddress } from '../../tls/connect.ts';

const SCHEME = 'baton';
/** If all addresses are silent for this long, the name is looked up again. */
const TRIAL_MS = 5_000;
/** The pause between two resolutions, because the library asks again after each failed connection. */
const PAUSE_MS = 100;

class WorkingAddressResolver implements experimental.Resolver {
  readonly #server: HostPort;
  readonly #listener: experimental.ResolverListener;
  /** The controller that aborts the resolution in progress, if there is one. */
  #trial: AbortController | undefined;
  #notBeforeMs = 0;

  constructor({ path }: experimental.GrpcUri, listener: experimental.ResolverListener) {
    this.#server = hostAndPort(path);
    this.#listener = listener;
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    if (this.#trial !== undefined) return;
    const trial = new AbortController();
    this.#trial = trial;
    const pauseMs = Math.max(0, this.#notBeforeMs - performance.now());
    setTimeout(() => void this.#resolve(trial), pauseMs);
  }

  destroy(): void {
    this.#trial?.abort();
    this.#trial = undefined;
  }

  async #resolve(trial: AbortController): Promise<void> {
    if (trial.signal.aborted) return;
    const { port } = this.#server;
    const late = setTimeout(() => trial.abort(new Error('no address responds')), TRIAL_MS).unref();
    const result = await workingAddress(this.#server, trial.signal).then(
      ({ address }) => experimental.statusOrFromValue([{ addresses: [{ host: address, port }] }]),
      (error: unknown) =>
        experimental.statusOrFromError<experimental.Endpoint[]>({
          code: status.UNAVAILABLE,
          details: explain(error),
          metadata: new Metadata(),
        }),
    );
    clearTimeout(late);
    // `destroy` was called meanwhile.
    if (this.#trial !== trial) return;
    this.#trial = undefined;
    this.#notBeforeMs = performance.now() + PAUSE_MS;
    this.#listener(result, {}, null, '');
  }
}

experimental.registerResolver(SCHEME, WorkingAddressResolver);

/**
 * Returns the target for grpc-js of the server at HOST:PORT. A host name gets this resolver's scheme, and an
 * IP address needs none.
 */
export function grpcTarget(address: string): string {
  return isIP(hostAndPort(address).host) === 0 ? `${SCHEME}:${address}` : address;
}
