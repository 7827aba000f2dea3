/**
 * Sends one probe, a check of whether a peer can be reached. The peer is a worker or another data plane. This
 * file implements `Upstream.probe` for upstream.ts. Probes take the same way as requests, so they also find
 * closed ports and bad certificates.
 *
 * The result is evidence about the peer's host. A response, and even a refusal, is an `answer`. A timeout or
 * an unreachable network is `silence`. A failure of this process, or of the name lookup, is `none`. A peer
 * that responds may also send its uptime, which the result then includes.
 */
import type { ConnectionCheck } from '../../core/model/messages/condition.ts';
import { explain } from '../../lib/errors.ts';
import { readUptime, UPTIME_HEADER } from '../../lib/uptime.ts';
import { PROBE_PATH, type ProbeResult, type Upstream } from '../../ports/upstream.ts';
import { dial } from './dial.ts';
import type { ConnectionOptions } from './h1-connection.ts';
import { connectFailure } from './sandbox-socket.ts';
import { isTls, NO_SANDBOX, PROBE_ID } from './tls-dial.ts';

/**
 * The part of the connect timeout that a probe may take. The probe must time out first, because a connection
 * that is closed for its own timeout would look like a refusal.
 */
const SHARE_OF_CONNECT_TIMEOUT = 6 / 7;
const NO_ANSWER: ReadonlySet<string> = new Set(['EHOSTUNREACH', 'ENETUNREACH', 'EHOSTDOWN', 'ETIMEDOUT']);

type OnResult = (result: ProbeResult) => void;

export function probe(
  target: ConnectionCheck,
  upstream: Upstream,
  options: ConnectionOptions,
  onResult: OnResult,
): void {
  let isOver = false;
  const end: OnResult = (result) => {
    if (isOver) return;
    isOver = true;
    clearTimeout(timer);
    onResult(result);
  };
  const scheme = options.identity === undefined ? 'tcp:' : 'tls:';
  const giveUp =
    target.kind === 'worker'
      ? probeWorker(target, options, end)
      : probeDataPlane(target.address.replace('tcp:', scheme), upstream, end);
  const timer = setTimeout(() => {
    end({ evidence: 'silence' });
    giveUp();
  }, options.connectTimeoutMs * SHARE_OF_CONNECT_TIMEOUT).unref();
}

function resultOf(error: NodeJS.ErrnoException): ProbeResult {
  if (error.syscall === 'getaddrinfo') return { evidence: 'none', error: explain(error) };
  if (connectFailure(error) === 'unsent') return { evidence: 'none' };
  return { evidence: NO_ANSWER.has(error.code ?? '') ? 'silence' : 'answer', error: explain(error) };
}

/**
 * Probes a worker, and returns a function that gives the probe up. With TLS, the probe asks for the sandbox
 * `PROBE_ID`, which does not exist, over the connection that requests use. The worker's refusal is the
 * response. Without TLS, the probe opens a new connection, which the worker closes.
 */
function probeWorker(
  { id, address }: ConnectionCheck,
  options: ConnectionOptions,
  end: OnResult,
): () => void {
  const answer = (text = ''): void => {
    socket.destroy();
    end({ evidence: 'answer', uptime: readUptime(text, id) });
  };
  // Without TLS, the probe closes its own side, so that another program on that port closes too.
  const onOpen = isTls(address) ? answer : (): void => void socket.once('end', answer).end();
  const socket = dial(isTls(address) ? `${address}/${PROBE_ID}` : address, options, onOpen, (bytes) =>
    answer(bytes.toString()),
  );
  socket.on('error', (error: NodeJS.ErrnoException) => {
    // Without TLS, the probed port stands for the ports of the worker's sandboxes. A refusal shows that
    // packets reach them, so it is not reported as an error.
    const isOpenRange = !isTls(address) && (error.code === 'ECONNREFUSED' || error.code === 'ECONNRESET');
    if (isOpenRange || error.message === NO_SANDBOX || readUptime(error.message) !== undefined)
      answer(error.message);
    else end(resultOf(error));
  });
  return () => socket.destroy();
}

/** Probes a data plane with a HEAD request, and returns a function that gives the probe up. */
function probeDataPlane(address: string, upstream: Upstream, end: OnResult): () => void {
  const exchange = upstream.send(
    {
      address,
      method: 'HEAD',
      target: PROBE_PATH,
      headers: [['host', 'peer']],
      body: undefined,
      contentLength: undefined,
      headTimeoutMs: 0,
      lingerMs: 0,
    },
    {
      onResponse: (_status, headers) => {
        const [, text = ''] = headers.find(([name]) => name === UPTIME_HEADER) ?? [];
        end({ evidence: 'answer', uptime: readUptime(text) });
      },
      onFailure: (_failure, error) => end(resultOf(error)),
      onDone: () => undefined,
    },
  );
  return () => {
    exchange.cancel();
    // The silent host may be restarting. It would then reset the idle connections when the next requests use
    // them, so they are closed now.
    upstream.forget(address);
  };
}
