/**
 * The HTTP/1.1 server of a replica. It serves the API's calls as JSON, through service.ts. It also serves the
 * health probes, /metrics, /openapi.json, the dashboard, and the routes below /internal/, by which replicas
 * and workers copy artifacts. `#dispatch` has the order of the checks of certificates, origins and tokens.
 */
import { randomBytes } from 'node:crypto';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { TLSSocket } from 'node:tls';
import { pipeline } from 'node:stream/promises';
import { Readable } from 'node:stream';
import { MAPPED_IPV4 } from '../../core/access/client-address.ts';
import { expirySeries } from '../../core/model/messages/process-info.ts';
import type { RaftStatus } from '../../core/raft/types.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import { METRICS_CONTENT_TYPE, processSeries } from '../../lib/exposition.ts';
import { digest } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { Logger } from '../../ports/system.ts';
import { SERVER_OPTIONS, type Identity } from '../../tls/identity.ts';
import {
  demandApi,
  demandLoopbackHost,
  demandNamed,
  demandOneOf,
  otherPageRefused,
  type AccessTokens,
} from './access.ts';
import type { ControlPlaneBackend } from './backend.ts';
import { isDashboardRequest, sendDashboard } from '../dashboard/files.ts';
import { certificateRefused } from '../grpc-tls.ts';
import { parseParts } from '../resources/documents/parts.ts';
import { StatusSeries } from './metrics.ts';
import { sendDownload, sendJsonLines } from './http-streams.ts';
import { demandArtifact, requestDeadline, uploadOf } from './http-upload.ts';
import { matchPath, matchRoute, requestOf, responseOf, type Route } from './http-routes.ts';
import { openApiDocument } from './openapi.ts';
import { BatonService } from '../../wire/gen/baton/api/v1/api.ts';
import type { StreamMethod, UnaryMethod, UploadMethod } from '../methods/types.ts';
import { readJson, sendError, sendJson } from './http-json.ts';
import { isFromOtherPage, sendPreflight, shareWithReplicas } from './origins.ts';
import type { ApiService } from './service.ts';
import type { ProcessFacts } from '../../core/model/messages/process-info.ts';

/**
 * The size that is assumed for an upload without a length. If this replica has no room for it, the upload is
 * relayed to another.
 */
const ASSUMED_UPLOAD_BYTES = 67_108_864;

const CLOSE_GRACE_MS = 2_000;
/** The timeout for a request's headers. It is Node's default, which Node drops when `requestTimeout` is 0. */
const HEADERS_MS = 60_000;

export interface HttpServerOptions {
  readonly host: string;
  readonly port: number;
  readonly tokens: AccessTokens;
  /**
   * The replica's TLS identity. With it, every request but a health probe or a dashboard's CORS preflight
   * needs a certificate, unless `servesAnonymous` is set.
   */
  readonly identity?: Identity | undefined;
  /** Whether callers without a certificate are served, as with `clientCertificates: optional`. */
  readonly servesAnonymous?: boolean;
  readonly version: string;
  readonly facts?: ProcessFacts;
  readonly logger: Logger;
}

interface Call {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly path: string;
  readonly query: URLSearchParams;
  /** The timer that ends a request that arrives too slowly. */
  readonly deadline: NodeJS.Timeout;
}

export class HttpServer {
  readonly #service: ApiService;
  readonly #statusSeries: StatusSeries;
  readonly #backend: ControlPlaneBackend;
  readonly #options: HttpServerOptions;
  readonly #server: Server;

  constructor(service: ApiService, backend: ControlPlaneBackend, options: HttpServerOptions) {
    this.#service = service;
    this.#statusSeries = new StatusSeries(service);
    this.#backend = backend;
    this.#options = options;
    const { identity } = options;
    // Node's requestTimeout would also limit the duration of an upload.
    const bounds = {
      maxHeaderSize: limits.requestHeaderBytes,
      requestTimeout: 0,
      headersTimeout: HEADERS_MS,
    };
    this.#server = identity?.serve(createTlsServer({ ...bounds, ...SERVER_OPTIONS })) ?? createServer(bounds);
    this.#server.on('request', (request, response) => void this.#handle(request, response));
  }

  /**
   * Listens, and resolves with the port.
   * @throws BatonError `io` when the port is taken
   */
  listen(): Promise<number> {
    const { host, port } = this.#options;
    return new Promise((resolve, reject) => {
      this.#server.once('error', (cause) => {
        reject(
          new BatonError('io', `cannot listen on ${host}:${port} for HTTP`, {
            fields: { path: 'http.port' },
            hint: 'the port may be in use; change http.port',
            cause,
          }),
        );
      });
      this.#server.listen(port, host, () => {
        const address = this.#server.address();
        resolve(typeof address === 'object' && address !== null ? address.port : port);
      });
    });
  }

  async close(): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = setTimeout(() => this.#server.closeAllConnections(), CLOSE_GRACE_MS);
      this.#server.close(() => {
        clearTimeout(timer);
        resolve();
      });
      this.#server.closeIdleConnections();
    });
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const deadline = requestDeadline(request, response);
    try {
      const url = new URL(request.url ?? '/', 'http://local');
      await this.#dispatch({ request, response, path: url.pathname, query: url.searchParams, deadline });
    } catch (error) {
      if (!isBatonError(error) || error.code === 'internal')
        this.#options.logger.error({ url: request.url, err: error }, 'a call failed unexpectedly');
      if (response.headersSent) response.destroy();
      else sendError(response, error);
    }
  }

  async #dispatch(call: Call): Promise<void> {
    const { request, response, path } = call;
    const { tokens } = this.#options;
    const isRead = request.method === 'GET' || request.method === 'HEAD';
    if (isRead && path === '/healthz') {
      // From this header, a host behind NAT that is about to join learns its address as the cluster sees it.
      response.setHeader(
        'x-baton-client-address',
        (request.socket.remoteAddress ?? '').replace(MAPPED_IPV4, ''),
      );
      return sendText(response, 200, 'ok\n');
    }
    if (isRead && path === '/readyz') return this.#ready(response, call.query.has('joined'));
    const isReplicasPage = shareWithReplicas(request, response, () => this.#backend.members);
    // Browsers send a preflight without a token or a certificate.
    if (isReplicasPage && request.method === 'OPTIONS') return sendPreflight(response);
    const isAnonymous = this.#admit(call);
    if (path.startsWith('/internal/')) return this.#internal(call);
    demandLoopbackHost(request.headers.host, tokens);
    // An API without a token must refuse other web pages. A dashboard that a replica has served is allowed.
    const isAllowed = tokens.api !== undefined || isReplicasPage;
    if (!isAllowed && isFromOtherPage(request.headers)) throw otherPageRefused();
    if (isDashboardRequest(request, path))
      return sendDashboard(response, path, {
        replicas: this.#backend.members.map(({ http }) => http),
        isProxy: false,
      });
    const { authorization } = request.headers;
    const secret = isAnonymous
      ? demandNamed(authorization, tokens)
      : demandApi(authorization, tokens, this.#backend.tokens);
    // With a token that has a prefix, the metrics of functions are limited to those whose names begin with
    // it.
    const prefix = secret === undefined ? '' : (await this.#service.identify(secret)).prefix;
    if (isRead && path === '/metrics') {
      const text =
        this.#backend.metrics(prefix) +
        processSeries(process) +
        (await this.#backend.functionSeries(prefix)) +
        expirySeries(this.#options.facts) +
        (await this.#statusSeries.text(this.#backend));
      return sendText(response, 200, text, METRICS_CONTENT_TYPE);
    }
    if (isRead && path === '/openapi.json')
      return sendJson(response, 200, openApiDocument(this.#options.version, tokens.api !== undefined));
    const match = matchRoute(request.method ?? '', path);
    switch (match.kind) {
      case 'route':
        return this.#call(call, match.route, match.params, secret);
      case 'wrong-method':
        return wrongMethod(call, match.allowed);
      case 'none':
        throw new BatonError('not-found', `no such path: ${path.slice(0, 200)}`, {
          hint: '/openapi.json lists the available routes',
        });
      default:
        return match satisfies never;
    }
  }

  /**
   * Checks the client's certificate, if the server has TLS.
   * @returns whether the client is served without a certificate
   * @throws BatonError `unauthorized`
   */
  #admit({ request, response, path }: Call): boolean {
    const { identity, servesAnonymous } = this.#options;
    const socket = request.socket as TLSSocket;
    if (servesAnonymous === true && !path.startsWith('/internal/') && identity?.isAnonymous(socket))
      return true;
    const problem = identity?.refusalOf(socket);
    if (problem === undefined) return false;
    // Closing makes the client connect again, and its next handshake may succeed.
    response.setHeader('connection', 'close');
    throw certificateRefused(problem);
  }

  async #call(
    call: Call,
    route: Route,
    params: Readonly<Record<string, string>>,
    secret: string | undefined,
  ): Promise<void> {
    const { request, response, query } = call;
    const { requestStream, responseStream } = BatonService[route.calls];
    if (requestStream) demandArtifact(request);
    const hasJson = route.method !== 'GET' && !requestStream;
    const decode = route.body?.decode;
    const body = hasJson ? await readJson(request, decode !== undefined, decode) : undefined;
    const freshRequestId = (): string =>
      `${this.#backend.raft().commit}-${randomBytes(9).toString('base64url')}`;
    const message = requestOf(route, { params, query, body, freshRequestId });
    if (responseStream)
      return (route.isJsonLines ? sendJsonLines : sendDownload)(response, (closed) =>
        this.#service.stream(route.calls as StreamMethod, message, closed, secret),
      );
    const reply = requestStream
      ? await this.#service.upload(
          route.calls as UploadMethod,
          message,
          uploadOf(request, call.deadline),
          secret,
          { expectedBytes: Number(request.headers['content-length'] ?? ASSUMED_UPLOAD_BYTES) },
        )
      : await this.#service.call(route.calls as UnaryMethod, message, false, secret);
    sendJson(response, 200, responseOf(route, reply as Record<string, unknown>));
  }

  /** Responds to `/readyz`. With `?joined`, the replica must also know a leader and have a vote. */
  #ready(response: ServerResponse, mustHaveJoined: boolean): void {
    const isOpen = this.#backend.isReady();
    const reason =
      this.#options.facts?.expiryProblem() ??
      (isOpen && mustHaveJoined ? whyNotJoined(this.#backend.raft()) : undefined);
    const ready = isOpen && reason === undefined;
    const leads = this.#backend.leader();
    sendJson(response, ready ? 200 : 503, { ready, leader: leads.kind !== 'none', reason });
  }

  /** Serves the routes by which replicas and workers copy artifacts. The API's token is not accepted here. */
  async #internal(call: Call): Promise<void> {
    const { request, response, path } = call;
    const { tokens } = this.#options;
    const { authorization } = request.headers;
    const action = matchPath('/internal/artifacts/{digest}/{action}', path);
    if (action !== undefined && request.method === 'POST') {
      demandOneOf(authorization, [tokens.replica]);
      const wanted = digest(action['digest'] ?? '');
      const { source } = (await readJson(request, true)) as { source?: unknown };
      const isMember = this.#backend.members.some(({ http }) => http === source);
      if (typeof source !== 'string' || !isMember)
        throw new BatonError('invalid-argument', 'source: not a replica of this cluster', {
          fields: { path: 'source' },
        });
      // Both actions fetch the artifact from `source`. `hold` stores it here, and `replicate` on a majority.
      if (action['action'] === 'hold') await this.#backend.holdArtifact(wanted, source);
      else if (action['action'] === 'replicate') await this.#backend.replicateArtifact(wanted, source);
      else throw new BatonError('not-found', 'no such action');
      return sendJson(response, 200, {});
    }
    if (path === '/internal/artifacts/reserve' && request.method === 'POST') {
      demandOneOf(authorization, [tokens.replica]);
      const { parts } = (await readJson(request, true)) as { parts?: unknown };
      return sendJson(response, 200, this.#backend.parts.reserve(parseParts(parts, 'parts')));
    }
    if (path === '/internal/artifacts/list' && request.method === 'GET') {
      demandOneOf(authorization, [tokens.replica]);
      return sendJson(response, 200, this.#backend.listArtifacts());
    }
    const one = matchPath('/internal/artifacts/{digest}', path);
    if (one === undefined || request.method !== 'GET') throw new BatonError('not-found', 'no such path');
    demandOneOf(authorization, [tokens.replica, tokens.worker]);
    const wanted = digest(one['digest'] ?? '');
    if (!this.#backend.hasArtifact(wanted))
      throw new BatonError('not-found', 'this replica does not have the artifact');
    response.setHeader('content-type', 'application/octet-stream');
    await pipeline(Readable.from(this.#backend.readArtifact(wanted)), response);
  }
}

function whyNotJoined({ leader, voter }: RaftStatus): string | undefined {
  if (leader === '') return 'it knows no leader';
  return voter ? undefined : 'it has no vote yet';
}

function wrongMethod({ request, response }: Call, allowed: readonly string[]): void {
  response.setHeader('allow', allowed.join(', '));
  sendJson(response, 405, {
    component: 'control-plane',
    reason: 'wrong-method',
    message: `${request.method ?? ''} is not allowed for this path`,
    hint: `use ${allowed.join(' or ')}`,
  });
}

function sendText(response: ServerResponse, status: number, text: string, type = 'text/plain'): void {
  response.statusCode = status;
  response.setHeader('content-type', type);
  response.end(text);
}
