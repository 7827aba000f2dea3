/**
 * Node drops the link from a signal to a Request that follows it when that Request is collected, even if its
 * own signal is listened to, or was handed to fetch() (https://github.com/nodejs/undici/issues/3644); a clone
 * loses it at once (…/4068). Here each Request that follows a caller's signal lives as long as the call.
 */
import type { ServerResponse } from 'node:http';

/** The requests of each open call, by the signal of the first. */
const calls = new Map<AbortSignal, Request[]>();
/** The same by the signals of the others. */
const derived = new WeakMap<AbortSignal, Request[]>();

/** @returns to be called when the call is over */
export function keep(request: Request): () => void {
  const { signal } = request;
  calls.set(signal, [request]);
  return () => void calls.delete(signal);
}

const requestsOf = (signal: AbortSignal): Request[] | undefined => calls.get(signal) ?? derived.get(signal);

function join(request: Request, followed: AbortSignal | null | undefined): Request {
  const requests = followed ? requestsOf(followed) : undefined;
  if (requests !== undefined) {
    requests.push(request);
    derived.set(request.signal, requests);
  }
  return request;
}

/**
 * For requests that the function makes of the caller's.
 * @returns the constructor to use in place of Node's
 */
export function keepRequests(Request: typeof globalThis.Request): typeof globalThis.Request {
  const clone = Reflect.get(Request.prototype, 'clone');
  const cloneAndJoin = function (this: Request): Request {
    const copy = clone.call(this);
    const { signal } = this;
    return requestsOf(signal) === undefined ? copy : join(new Request(copy, { signal }), signal);
  };
  const joining = new Proxy(Request, {
    construct(target, args: ConstructorParameters<typeof Request>, newTarget) {
      const made = Reflect.construct(target, args, newTarget) as Request;
      const [input, init] = args;
      const signal = init?.signal === undefined && input instanceof Request ? input.signal : init?.signal;
      return join(made, signal);
    },
  });
  Object.assign(Request.prototype, { clone: cloneAndJoin, constructor: joining });
  return joining;
}

/** The caller is gone, or has closed its side: the rest will not be read. `act` may be called twice. */
export function whenLeft(response: ServerResponse, act: () => void): void {
  const { socket } = response.req;
  if (socket.readableEnded) return act();
  socket.on('end', act);
  response.on('close', () => {
    socket.off('end', act);
    if (!response.writableFinished) act();
  });
}
