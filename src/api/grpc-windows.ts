/**
 * HTTP/2 receive windows of the gRPC server and its clients. With the default of 64 KiB, an upload or a
 * response carries only that much per round trip (RFC 9113, section 6.9.2).
 *
 * A stream's window is fixed, and bounds its memory. The connection's window widens with the highest measured
 * rate, and never narrows: a keepalive ping or its reply queues behind the data, and would time out on a slow
 * link if that link held more than about a second of it. A link may also slow down later, or deliver a burst
 * after a lost packet, so a client takes any data as the reply to its ping.
 */
import type { ClientHttp2Session, Http2Server, Http2Session } from 'node:http2';
import type { Server } from '@grpc/grpc-js';
import { Http2SubchannelConnector } from '@grpc/grpc-js/build/src/transport.js';
import { limits } from '../lib/limits.ts';

/** The period over which the rate of received data is measured. */
const PERIOD_MS = 250;
/**
 * The connection's window widens to this many times the bytes of one period, which is about a second of data,
 * but not beyond `limits.apiWindowBytes`.
 */
const PERIODS = 4;
const SETTINGS = { initialWindowSize: limits.apiWindowBytes };

/**
 * Makes the server use these windows. grpc-js has `grpc-node.flow_control_window` for clients only, so this
 * wraps the private method that creates its HTTP/2 servers.
 */
export function widenServerWindows(grpc: Server): void {
  const create = Reflect.get(grpc, 'createHttp2Server') as (...given: unknown[]) => Http2Server;
  Reflect.set(grpc, 'createHttp2Server', (...given: unknown[]) => {
    const server = create.apply(grpc, given);
    server.updateSettings(SETTINGS);
    return server.on('session', (session) => {
      const onData = widening(session);
      // grpc-js has paused the stream by now, so this listener does not make it flow.
      session.on('stream', (stream) => stream.on('data', onData));
    });
  });
}

/**
 * A channel with this option set to 1 gets the windows above. grpc-js has an option only for a fixed window.
 */
export const WIDENING_WINDOWS = 'baton.widening_windows';

// No public interface leads to a client's session, so this wraps the internal method that opens it.
// oxlint-disable-next-line typescript/unbound-method
const { connect } = Http2SubchannelConnector.prototype;
Http2SubchannelConnector.prototype.connect = async function (address, connector, options) {
  const transport = await connect.call(this, address, connector, options);
  if (options[WIDENING_WINDOWS] === 1) widenClient(Reflect.get(transport, 'session') as ClientHttp2Session);
  return transport;
};

function widenClient(session: ClientHttp2Session): void {
  if (session.destroyed) return;
  session.settings(SETTINGS);
  const onData = widening(session);
  const onSignOfLife = sparingPings(session);
  const request = session.request.bind(session);
  session.request = (...given) =>
    request(...given)
      .on('data', onData)
      .on('data', onSignOfLife);
}

type PingCallback = (error: Error | null) => void;

/**
 * Replaces the session's `ping`, so that any received data (a sign of life) ends the wait of grpc-js for the
 * reply. The real reply may then still be under way. No second ping is sent meanwhile, because Node allows
 * only ten unanswered pings.
 * @returns the listener for signs of life
 */
function sparingPings(session: ClientHttp2Session): () => void {
  const ping = session.ping.bind(session);
  let waiting: PingCallback | undefined;
  let isUnderWay = false;
  const endWait: PingCallback = (error) => {
    const callback = waiting;
    waiting = undefined;
    callback?.(error);
  };
  Reflect.set(session, 'ping', (callback: PingCallback): boolean => {
    waiting = callback;
    isUnderWay ||= ping((error) => {
      isUnderWay = false;
      endWait(error);
    });
    return isUnderWay;
  });
  return () => endWait(null);
}

/**
 * Returns a listener for the data of the session's streams, which widens the connection's window as their
 * rate rises.
 */
function widening(session: Http2Session): (data: Buffer) => void {
  let windowBytes = 65_535;
  let sinceMs = 0;
  let bytes = 0;
  return ({ length }) => {
    const nowMs = performance.now();
    if (nowMs - sinceMs > PERIOD_MS) [sinceMs, bytes] = [nowMs, 0];
    bytes += length;
    const wanted = Math.min(PERIODS * bytes, limits.apiWindowBytes);
    if (wanted <= windowBytes || session.destroyed) return;
    windowBytes = wanted;
    session.setLocalWindowSize(windowBytes);
  };
}
