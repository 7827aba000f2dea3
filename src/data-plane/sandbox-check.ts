/**
 * Checks a sandbox that let a request time out and has responded to none since. Any reaction shows that only the request was slow.
 *
 * The first check is for the sandbox's HTTP server: those of Node and Go reject an unknown expectation without calling the application
 * (RFC 9110, section 10.1.1), and routers have no route for `*`. After another timeout the application must respond, since it may be
 * deadlocked behind a working server.
 */
import type { Dispatcher } from '../core/dispatch/dispatcher.ts';
import type { EndpointState } from '../core/dispatch/endpoint.ts';
import { limits } from '../lib/limits.ts';
import type { Clock } from '../ports/system.ts';
import type { Upstream, UpstreamRequest } from '../ports/upstream.ts';

const HEADERS = [
  ['host', 'localhost'],
  ['user-agent', 'baton-check'],
] as const;

interface CheckContext {
  readonly clock: Clock;
  readonly dispatcher: Pick<Dispatcher<unknown>, 'suspect' | 'checked'>;
  readonly upstream: Upstream;
  readonly run: () => void;
  readonly onSilent: () => void;
}

/** @param isGrpc such a call times out only if its sandbox does not even acknowledge a frame, which is a failed check already */
export function checkSandbox(context: CheckContext, endpoint: EndpointState, isGrpc: boolean): void {
  const { clock, dispatcher, upstream, run, onSilent } = context;
  if (!dispatcher.suspect(endpoint, clock.now())) return;
  const onResult = (isAlive: boolean): void => {
    dispatcher.checked(endpoint, isAlive, clock.now());
    if (!isAlive) onSilent();
    run();
  };
  if (isGrpc) return onResult(false);
  upstream.send(checkOf(endpoint), {
    onResponse: (_status, _headers, body) => {
      body.cancel();
      onResult(true);
    },
    onFailure: (failure) => onResult(failure !== 'timeout' && failure !== 'refused'),
    onDone: () => undefined,
  });
}

function checkOf({ endpoint, checks }: EndpointState): UpstreamRequest {
  const isFirst = checks === 1;
  return {
    address: endpoint.address,
    method: 'OPTIONS',
    target: isFirst ? '*' : '/',
    headers: isFirst ? [...HEADERS, ['expect', 'baton-check']] : HEADERS,
    body: undefined,
    contentLength: undefined,
    headTimeoutMs: limits.sandboxCheckMs,
    lingerMs: 0,
  };
}
