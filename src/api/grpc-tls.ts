/**
 * TLS on both ends of the gRPC API. The server puts its own TLS server in front of grpc-js, whose TLS would
 * close a connection without giving a reason, and would keep its first certificate after a renewal. The
 * client, and a replica that forwards calls, use `tlsProblemAt` to find out whether TLS is why they cannot
 * connect.
 */
import { once } from 'node:events';
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { ServerCredentials, type Server as Grpc } from '@grpc/grpc-js';
import { BatonError } from '../lib/errors.ts';
import { hostAndPort } from '../lib/host-port.ts';
import { connectTo } from '../tls/connect.ts';
import { CERTIFICATE_HINT, SERVER_OPTIONS, type Identity } from '../tls/identity.ts';
import { beginTls, explaining, isCertificateError, type ClientTls } from '../tls/trust.ts';
import { toGrpc } from './errors.ts';

/**
 * The time that a client gets to read a refusal, or the certificate authorities, before its socket is
 * destroyed.
 */
const REFUSED_MS = 5_000;
const EXAMINE_MS = 1_000;
const CERTS_HINT = 'pass --certs DIR or set BATON_CERTS; curl takes --cacert, --cert and --key';
const LOGIN_HINT =
  'pass --certs DIR or set BATON_CERTS; if the cluster makes certificates optional, use baton login';

export const certificateRefused = (problem: string): BatonError =>
  new BatonError('unauthorized', problem, { hint: CERTS_HINT });

/**
 * A client that selects this ALPN protocol (RFC 7301) receives the replica's certificate authorities, which
 * are public, and nothing else.
 */
export const AUTHORITY_PROTOCOL = 'baton-authority';

/**
 * Returns a TLS listener that passes connections with an accepted certificate to `grpc`.
 * @param anonymous the server for connections without a certificate. If it is undefined, they are refused
 */
export function tlsInFrontOf(grpc: Grpc, anonymous: Grpc | undefined, identity: Identity): Server {
  const certified = grpc.createConnectionInjector(ServerCredentials.createInsecure());
  const others = anonymous?.createConnectionInjector(ServerCredentials.createInsecure());
  const server = createServer({ ...SERVER_OPTIONS, ALPNProtocols: [AUTHORITY_PROTOCOL, 'h2'] }, (socket) => {
    socket.on('error', () => undefined);
    if (socket.alpnProtocol === AUTHORITY_PROTOCOL) return sendAuthorities(socket, identity);
    if (others !== undefined && socket.alpnProtocol === 'h2' && identity.isAnonymous(socket))
      return others.injectConnection(socket);
    const problem = identity.refusalOf(socket);
    if (socket.alpnProtocol !== 'h2') socket.destroy();
    else if (problem === undefined) certified.injectConnection(socket);
    else refuseCalls(socket, problem);
  });
  return identity.serve(server);
}

function sendAuthorities(socket: TLSSocket, { authorities }: Identity): void {
  socket.end(authorities).resume();
  setTimeout(() => socket.destroy(), REFUSED_MS).unref();
}

/**
 * Fails each call on the connection with an error that names the problem. The response has the form
 * "Trailers-Only" (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md#responses).
 */
function refuseCalls(socket: TLSSocket, problem: string): void {
  const { code, metadata } = toGrpc(certificateRefused(problem));
  const headers = {
    ...metadata?.toHttp2Headers(),
    'content-type': 'application/grpc',
    'grpc-status': String(code),
    'grpc-message': encodeURI(Buffer.from(problem).toString()),
  };
  const refusing = createHttp2Server({ settings: { maxConcurrentStreams: 16 } });
  refusing.on('stream', (stream: ServerHttp2Stream) => {
    const { session } = stream.on('error', () => undefined);
    if (!stream.closed && !stream.destroyed) stream.respond(headers, { endStream: true });
    // Closing makes the client connect again, and its next handshake may succeed.
    session?.close();
  });
  refusing.emit('connection', socket);
  setTimeout(() => socket.destroy(), REFUSED_MS).unref();
}

/**
 * Tries a handshake with a replica that cannot be reached, to find a problem with TLS.
 * @returns the problem, or undefined if TLS is not the reason
 */
export async function tlsProblemAt(
  address: string,
  identity: ClientTls | undefined,
): Promise<BatonError | undefined> {
  const { host, port } = hostAndPort(address);
  const plain = connectTo({ host, port });
  const options = { ALPNProtocols: ['h2'] };
  const socket =
    identity?.secure(plain, host, options) ?? explaining(beginTls(plain, { ...options, host }), host);
  const failure: unknown = await once(socket, 'secureConnect', {
    signal: AbortSignal.timeout(EXAMINE_MS),
  }).then(
    () => undefined,
    (error: unknown) => error,
  );
  socket.on('error', () => undefined).destroy();
  const speaksTls = failure === undefined || isCertificateError(failure);
  // A client without TLS has a problem only if the server uses it.
  if (identity === undefined)
    return speaksTls
      ? new BatonError('unauthorized', `${address} requires TLS and a client certificate`, {
          hint: LOGIN_HINT,
        })
      : undefined;
  if (isCertificateError(failure))
    return new BatonError('unauthorized', failure.message, { hint: CERTIFICATE_HINT });
  if (!isPlainServer(failure)) return undefined;
  return new BatonError('unavailable', `${address} does not use TLS`, {
    hint: 'omit --certs and BATON_CERTS',
  });
}

/** Whether a handshake failed because the server does not use TLS. */
export const isPlainServer = (failure: unknown): boolean =>
  /^ERR_SSL_(WRONG_VERSION|PACKET_LENGTH)/.test((failure as NodeJS.ErrnoException | undefined)?.code ?? '');
