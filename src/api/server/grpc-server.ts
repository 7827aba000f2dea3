/** The service layer over gRPC, with health (grpc.health.v1) and reflection, on every replica. */
import {
  logVerbosity,
  type Metadata,
  Server,
  setLogVerbosity,
  ServerCredentials,
  type sendUnaryData,
  type ServerReadableStream,
  type ServerUnaryCall,
  type ServerWritableStream,
} from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { ReflectionService } from '@grpc/reflection';
import { HealthImplementation } from 'grpc-health-check';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import type { AddressInfo, Server as Listener } from 'node:net';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { BatonError, explain } from '../../lib/errors.ts';
import { digest } from '../../lib/ids.ts';
import type { Logger } from '../../ports/system.ts';
import { joinHostPort } from '../../lib/host-port.ts';
import { limits } from '../../lib/limits.ts';
import type { Identity } from '../../tls/identity.ts';
import {
  BatonService,
  type Artifact,
  type ArtifactChunk,
  type BackupChunk,
  type GetLogsReply,
  type GetLogsRequest,
} from '../../wire/gen/baton/api/v1/api.ts';
import { demandApi, type AccessTokens } from './access.ts';
import type { ControlPlaneBackend } from './backend.ts';
import { toGrpc } from '../errors.ts';
import { FORWARDED } from '../client/grpc-channel.ts';
import { tlsInFrontOf } from '../grpc-tls.ts';
import type { ApiMethods } from '../methods.ts';
import type { ApiService } from './service.ts';

const SERVICE = 'baton.api.v1.Baton';
const SCHEMA = 'proto/baton/api/v1/api.proto';
const FOLLOW_EVERY_MS = 250;
const CLOSE_GRACE_MS = 2_000;

// Errors are thrown and logged once here, so the library need not print them.
setLogVerbosity(logVerbosity.NONE);

export interface GrpcServerOptions {
  readonly host: string;
  readonly port: number;
  readonly tokens: AccessTokens;
  /** For TLS; every caller needs a certificate then. */
  readonly identity?: Identity | undefined;
  readonly logger: Logger;
}

export class GrpcServer {
  readonly #service: ApiService;
  readonly #backend: ControlPlaneBackend;
  readonly #options: GrpcServerOptions;
  readonly #server: Server = new Server({
    'grpc.max_receive_message_length': limits.apiMessageBytes,
    'grpc.max_concurrent_streams': 1_024,
  });
  readonly #health: HealthImplementation = new HealthImplementation({ '': 'SERVING', [SERVICE]: 'SERVING' });
  #tls: Listener | undefined;

  constructor(service: ApiService, backend: ControlPlaneBackend, options: GrpcServerOptions) {
    this.#service = service;
    this.#backend = backend;
    this.#options = options;
  }

  /** Resolves with the port. @throws BatonError `io` when it is taken */
  async listen(): Promise<number> {
    const handlers: Record<string, unknown> = {
      followLogs: (call: ServerWritableStream<GetLogsRequest, GetLogsReply>) =>
        void this.#stream(call, (secret, signal) => this.#followLogs(call.request, secret, signal)),
      backup: (call: ServerWritableStream<unknown, BackupChunk>) =>
        void this.#stream(call, (secret) => this.#backup(secret)),
      uploadArtifact: (
        call: ServerReadableStream<ArtifactChunk, Artifact>,
        callback: sendUnaryData<Artifact>,
      ) => void this.#upload(call, callback),
    };
    for (const method of Object.keys(this.#service.methods) as (keyof ApiMethods)[])
      handlers[method] = (call: ServerUnaryCall<never, unknown>, callback: sendUnaryData<unknown>) =>
        void this.#unary(method, call, callback);
    this.#server.addService(BatonService, handlers as never);
    this.#health.addToServer(this.#server);
    const root = packageRoot();
    const schema = loadSync(join(root, SCHEMA), { includeDirs: [join(root, 'proto')] });
    new ReflectionService(schema).addToServer(this.#server);
    const address = joinHostPort(this.#options.host, this.#options.port);
    return this.#bind(address).catch((cause: unknown) => {
      throw new BatonError('io', `cannot listen on ${address} for gRPC`, {
        fields: { path: 'grpc.port' },
        hint: 'is the port taken? set another grpc.port',
        cause,
      });
    });
  }

  async #bind(address: string): Promise<number> {
    const { host, port, identity } = this.#options;
    if (identity === undefined)
      return promisify(this.#server.bindAsync.bind(this.#server))(
        address,
        ServerCredentials.createInsecure(),
      );
    this.#tls = tlsInFrontOf(this.#server, identity);
    await once(this.#tls.listen(port, host), 'listening');
    this.#tls.on('error', () => undefined);
    return (this.#tls.address() as AddressInfo).port;
  }

  /** As {@link demandApi}. */
  #secretOf(metadata: Metadata): string | undefined {
    const authorization = metadata.get('authorization')[0];
    const text = typeof authorization === 'string' ? authorization : undefined;
    return demandApi(text, this.#options.tokens, this.#backend.tokens);
  }

  async #unary(
    method: keyof ApiMethods,
    call: ServerUnaryCall<never, unknown>,
    callback: sendUnaryData<unknown>,
  ): Promise<void> {
    try {
      const secret = this.#secretOf(call.metadata);
      // Anybody may claim this: it only keeps the call from being forwarded.
      const forwarded = call.metadata.get(FORWARDED).length > 0;
      callback(null, await this.#service.call(method, call.request, forwarded, secret));
    } catch (error) {
      this.#logBug(method, error);
      callback(toGrpc(error));
    }
  }

  /** Repeats the query with the cursors of the last answer until the caller cancels. Each query checks the token. */
  async *#followLogs(
    request: GetLogsRequest,
    secret: string | undefined,
    signal: AbortSignal,
  ): AsyncGenerator<GetLogsReply> {
    let { cursors } = request;
    while (!signal.aborted) {
      const page = await this.#service.call('getLogs', { ...request, cursors }, false, secret);
      if (page.rows.length > 0 || page.dropped > 0) yield page;
      ({ cursors } = page);
      if (page.rows.length === 0) await delay(FOLLOW_EVERY_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  async *#backup(secret: string | undefined): AsyncGenerator<BackupChunk> {
    for await (const data of this.#service.backup(secret)) yield { data };
  }

  async #stream<Reply>(
    call: ServerWritableStream<unknown, Reply>,
    replies: (secret: string | undefined, signal: AbortSignal) => AsyncIterable<Reply>,
  ): Promise<void> {
    const { signal, stop } = untilCanceled(call);
    try {
      for await (const reply of replies(this.#secretOf(call.metadata), signal)) {
        if (signal.aborted) break;
        if (!call.write(reply)) await once(call, 'drain', { signal }).catch(() => undefined);
      }
      call.end();
    } catch (error) {
      this.#logBug(call.getPath(), error);
      call.emit('error', toGrpc(error));
    } finally {
      stop();
    }
  }

  async #upload(
    call: ServerReadableStream<ArtifactChunk, Artifact>,
    callback: sendUnaryData<Artifact>,
  ): Promise<void> {
    try {
      const secret = this.#secretOf(call.metadata);
      const pieces = (call as AsyncIterable<ArtifactChunk>)[Symbol.asyncIterator]();
      const first = await pieces.next();
      const { expectedDigest: expected = '', image: isImage = false } =
        first.done === true ? {} : first.value;
      async function* content(): AsyncGenerator<Uint8Array> {
        if (first.done !== true) yield first.value.data;
        for (;;) {
          const piece = await pieces.next();
          if (piece.done === true) return;
          yield piece.value.data;
        }
      }
      const stored = await this.#service.upload(
        content(),
        expected === '' ? undefined : digest(expected, 'expectedDigest'),
        isImage,
        secret,
      );
      callback(null, stored);
    } catch (error) {
      this.#logBug('uploadArtifact', error);
      callback(toGrpc(error));
    }
  }

  #logBug(method: string, error: unknown): void {
    if (error instanceof BatonError && error.code !== 'internal') return;
    this.#options.logger.error({ method, err: error, error: explain(error) }, 'a call failed unexpectedly');
  }

  async close(): Promise<void> {
    this.#health.setStatus('', 'NOT_SERVING');
    this.#tls?.close();
    await new Promise<void>((resolve) => {
      const timer = setTimeout(() => {
        this.#server.forceShutdown();
        resolve();
      }, CLOSE_GRACE_MS);
      this.#server.tryShutdown(() => {
        clearTimeout(timer);
        resolve();
      });
    });
  }
}

function untilCanceled(call: ServerWritableStream<unknown, unknown>): {
  signal: AbortSignal;
  stop: () => void;
} {
  const controller = new AbortController();
  const stop = (): void => controller.abort();
  call.on('cancelled', stop);
  call.on('close', stop);
  return { signal: controller.signal, stop };
}

/** The directory of `proto/`. Its depth differs between the sources and the build output. */
function packageRoot(): string {
  let directory = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(directory, SCHEMA))) {
    const parent = dirname(directory);
    if (parent === directory) throw new BatonError('io', `${SCHEMA} is missing from the installation`);
    directory = parent;
  }
  return directory;
}
