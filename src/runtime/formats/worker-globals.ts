/** The globals of workerd that Node lacks: https://developers.cloudflare.com/workers/runtime-apis/ */
import { createHash, timingSafeEqual } from 'node:crypto';
import { TransformStream, WritableStream } from 'node:stream/web';
import { scheduler } from 'node:timers/promises';
import { toBytes } from '../answer.ts';
import { logError } from '../log-error.ts';
import { noteLength, relaxRequests } from './worker-fetch.ts';

/** Call before the module is loaded. */
export function addWorkerGlobals(): void {
  relaxRequests();
  const { crypto, Headers } = globalThis;
  const cache = new EmptyCache();
  Object.assign(globalThis, {
    self: globalThis,
    scheduler,
    reportError: logError,
    caches: { default: cache, open: () => Promise.resolve(cache) },
    IdentityTransformStream,
    FixedLengthStream,
  });
  Object.assign(crypto, { DigestStream });
  Object.assign(crypto.subtle, {
    timingSafeEqual: (one: unknown, other: unknown) => timingSafeEqual(toBytes(one), toBytes(other)),
  });
  Object.defineProperty(Headers.prototype, 'getAll', { value: getAll, configurable: true, writable: true });
}

function getAll(this: Headers, name: string): string[] {
  if (name.toLowerCase() !== 'set-cookie') throw new TypeError('getAll() accepts only the name "Set-Cookie"');
  return this.getSetCookie();
}

/** Stores nothing. A cache may drop an entry at any time, so a Worker handles every miss. */
class EmptyCache {
  match(): Promise<undefined> {
    return Promise.resolve(undefined);
  }

  /** The body is usually a clone's, which would otherwise be buffered. */
  put(_request: unknown, response: Response): Promise<void> {
    response.body?.cancel().catch(() => undefined);
    return Promise.resolve();
  }

  delete(): Promise<boolean> {
    return Promise.resolve(false);
  }
}

class IdentityTransformStream extends TransformStream<unknown, Uint8Array> {
  constructor() {
    super({ transform: (chunk, controller) => controller.enqueue(toBytes(chunk)) });
  }
}

class FixedLengthStream extends TransformStream<unknown, Uint8Array> {
  constructor(length: number | bigint) {
    let left = Number(length);
    super({
      transform(chunk, controller) {
        const bytes = toBytes(chunk);
        left -= bytes.length;
        if (left < 0) throw new TypeError(`FixedLengthStream: more than ${length} bytes were written`);
        controller.enqueue(bytes);
      },
      flush() {
        if (left > 0) throw new TypeError(`FixedLengthStream: fewer than ${length} bytes were written`);
      },
    });
    noteLength(this.readable, String(length));
  }
}

class DigestStream extends WritableStream<unknown> {
  readonly digest: Promise<ArrayBuffer>;

  constructor(algorithm: string | { readonly name: string }) {
    const hash = createHash(typeof algorithm === 'string' ? algorithm : algorithm.name);
    let finish: (digest: ArrayBuffer) => void;
    let fail: (reason: unknown) => void;
    const digest = new Promise<ArrayBuffer>((resolve, reject) => {
      finish = resolve;
      fail = reject;
    });
    super({
      write: (chunk) => void hash.update(toBytes(chunk)),
      close: () => finish(new Uint8Array(hash.digest()).buffer),
      abort: (reason) => fail(reason),
    });
    this.digest = digest;
  }
}
