/**
 * Probes of peers. A refusal is an answer too: the host is there, and requests to it fail at once. So is a failure of this process, such as a
 * lack of descriptors, which is no evidence against the peer.
 */
import { PROBE_PATH, type Upstream } from '../../ports/upstream.ts';
import { dial, type DialOptions } from './dial.ts';
import { isTls, NO_ID } from './tls-dial.ts';

const TIMEOUT_MS = 3_000;
const NO_ANSWER: ReadonlySet<string> = new Set(['EHOSTUNREACH', 'ENETUNREACH', 'EHOSTDOWN', 'ETIMEDOUT']);

const isAnswer = ({ code = '' }: NodeJS.ErrnoException): boolean => !NO_ANSWER.has(code);

/** With TLS, the entry refuses a stream on the connection that requests use. Without, the worker closes a new connection. */
export function probeWorker(listener: string, options: DialOptions, onAnswer: () => void): void {
  const answer = (): void => {
    socket.destroy();
    onAnswer();
  };
  // After a half-close, another program on that port closes too.
  const onOpen = isTls(listener) ? answer : (): void => void socket.once('end', answer).end();
  const socket = dial(isTls(listener) ? `${listener}/${NO_ID}` : listener, options, onOpen, () => undefined);
  const timer = setTimeout(() => socket.destroy(), TIMEOUT_MS).unref();
  socket.once('close', () => clearTimeout(timer));
  socket.on('error', (error: Error) => {
    if (isAnswer(error)) onAnswer();
  });
}

/** Releases before 0.6 respond with 401. */
export function probeDataPlane(address: string, upstream: Upstream, onAnswer: () => void): void {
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
      onResponse: onAnswer,
      onFailure: (_failure, error) => {
        if (isAnswer(error)) onAnswer();
      },
      onDone: () => clearTimeout(timer),
    },
  );
  const timer = setTimeout(() => {
    exchange.cancel();
    // A host that restarts would reset the idle connections under the next requests.
    upstream.forget(address);
  }, TIMEOUT_MS).unref();
}
