/**
 * Waits for the result of a Lambda handler. Up to Node 22, AWS takes it from a promise, the callback or
 * `context.succeed`, and responds with null when the event loop is empty. From Node 24 on, it takes any
 * returned value, and has no callback. Handlers for both run here.
 */
import { clearInterval, process, setInterval } from '../node-globals.ts';

type Callback = (error?: unknown, result?: unknown) => void;
export type LambdaHandler = (event: unknown, context: object, callback: Callback) => unknown;

/** Signs that a handler with fewer than three parameters reports its result later. */
const ENDS_LATER = /\.(?:succeed|fail|done)\b|\barguments\b|^[^)]*\.\.\./;
/** A sandbox always has these open. */
const OWN_RESOURCES = new Set(['PipeWrap', 'TCPServerWrap', 'TTYWrap']);
const IDLE_MS = 100;
/**
 * Node does not list the jobs of its thread pool, such as a password hash, as resources. They show as CPU
 * time.
 */
const IDLE_CPU_MICROS = 2_000;

export function resultOf(handler: LambdaHandler, event: unknown, context: object): Promise<unknown> {
  const resourcesBefore = process.getActiveResourcesInfo().length;
  let stopWaiting: (() => void) | undefined;
  return new Promise((succeed, fail) => {
    const done: Callback = (error, result) =>
      error === undefined || error === null ? succeed(result) : fail(error);
    const returned = handler(event, { ...context, succeed, fail, done }, done);
    if (typeof (returned as Partial<PromiseLike<unknown>> | null)?.then === 'function')
      return void (returned as PromiseLike<unknown>).then(succeed, fail);
    const hasCallback = handler.length >= 3 || ENDS_LATER.test(String(handler));
    // A wrapper with rest parameters may pass on the result of a synchronous handler.
    if (handler.length < 3 && isResponse(returned)) return succeed(returned);
    if (!hasCallback && (handler.length < 2 || isData(returned))) return succeed(returned);
    // A handler without a callback may have passed its context to a library. Only the work that it has begun
    // counts then.
    const hasOwnWork = (): boolean => process.getActiveResourcesInfo().length > resourcesBefore;
    const hasWork = (cpuMicros: number): boolean => hasOwnWork() || (hasCallback && hasAnyWork(cpuMicros));
    const result = handler.length < 3 ? returned : undefined;
    stopWaiting = whenIdle(hasWork, (rejection) => done(rejection, isData(result) ? result : undefined));
  }).finally(() => stopWaiting?.());
}

function hasAnyWork(cpuMicros: number): boolean {
  return (
    cpuMicros > IDLE_CPU_MICROS || process.getActiveResourcesInfo().some((kind) => !OWN_RESOURCES.has(kind))
  );
}

function isResponse(value: unknown): boolean {
  return isData(value) && 'statusCode' in Object(value);
}

/** An arrow function may also return the timer, request or server with which it has begun its work. */
function isData(value: unknown): boolean {
  if (value === undefined) return false;
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return true;
  const prototype = Object.getPrototypeOf(value) as unknown;
  return prototype === null || prototype === Object.prototype;
}

/**
 * Stands in for the event `beforeExit`, which a process with a server never gets.
 * @param hasWork gets the CPU time since its last call
 * @param onIdle gets the reason of an unhandled rejection, which fails the call on AWS
 * @returns stops the wait
 */
function whenIdle(hasWork: (cpuMicros: number) => boolean, onIdle: (rejection: unknown) => void): () => void {
  let rejection: unknown;
  const noteRejection = (reason: unknown): void => void (rejection ??= reason);
  process.on('unhandledRejection', noteRejection);
  let usage = process.cpuUsage();
  const timer = setInterval(() => {
    const { user, system } = process.cpuUsage(usage);
    if (!hasWork(user + system)) onIdle(rejection);
    usage = process.cpuUsage();
  }, IDLE_MS).unref();
  return () => {
    clearInterval(timer);
    process.off('unhandledRejection', noteRejection);
  };
}
