/** Bodies that share the deflater, within and beyond its bounds. */
import { setImmediate as turn } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { ZlibDeflater } from '../../../src/adapters/system/deflater.ts';
import { Compression } from '../../../src/data-plane/compression/compression.ts';
import { GzipBody } from '../../../src/data-plane/compression/gzip-body.ts';
import { sourceOf } from '../../../src/data-plane/http/byte-source.ts';
import { Counter } from '../../../src/data-plane/monitoring/instruments.ts';
import { limits } from '../../../src/lib/limits.ts';
import type { InboundRequest } from '../../../src/ports/http-front.ts';
import { BodyPipe } from '../../../src/proxy/common/body-pipe.ts';

const TEXT = Buffer.from(Array.from({ length: 20_000 }, (_, i) => `row ${(i * i) % 9_973}\n`).join(''));
const ignore = (): void => undefined;

/** `expire` lets the time of all its pieces run out. */
function newDeflater(): { deflater: ZlibDeflater; expire: () => void } {
  const timers = new Set<() => void>();
  const deflater = new ZlibDeflater({
    after(_, run) {
      timers.add(run);
      return { cancel: () => void timers.delete(run) };
    },
  });
  return { deflater, expire: () => Array.from(timers).forEach((run) => run()) };
}

/** Pauses after every second chunk. */
function read(body: GzipBody): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  const write = (chunk: Uint8Array): boolean => {
    if (chunks.push(chunk) % 2 === 1) return true;
    setImmediate(() => body.resume());
    return false;
  };
  return new Promise((resolve, fail) =>
    body.start({ write, fail, end: () => resolve(Buffer.concat(chunks)) }),
  );
}

it('interleaved bodies decode to their own bytes, whichever pieces time out (GZ2)', async () => {
  const step = fc.record({
    body: fc.nat(3),
    from: fc.nat(1_000),
    length: fc.constantFrom(0, 1, 300, 5_000, 65_535, 65_536, 140_000),
    turns: fc.nat(20),
    expires: fc.constantFrom(false, false, false, true),
  });
  const property = fc.property(fc.array(step, { maxLength: 30, size: 'max' }), async (steps) => {
    const { deflater, expire } = newDeflater();
    const bodies = Array.from({ length: 4 }, () => {
      const pipe = new BodyPipe(ignore, ignore);
      return { pipe, sent: [] as Buffer[], received: read(new GzipBody(pipe, deflater)) };
    });
    for (const { body, from, length, turns, expires } of steps) {
      const bytes = TEXT.subarray(from, from + length);
      bodies[body]?.sent.push(bytes);
      bodies[body]?.pipe.push(bytes);
      for (let i = 0; i < turns; i++) await turn();
      if (expires) expire();
    }
    for (const { pipe, sent, received } of bodies) {
      pipe.end();
      expect(gunzipSync(await received).equals(Buffer.concat(sent))).toBe(true);
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 25 });
});

it('beyond the backlog, a new response and a further piece stay plain without waiting', async () => {
  const { deflater } = newDeflater();
  const bytes = Buffer.alloc(limits.compressionBytes / 2);
  const deflate = (done: (blocks: unknown) => void): void =>
    deflater.deflate({ body: Symbol('body'), offset: 0, bytes }, done);
  const backlog = [new Promise(deflate), new Promise(deflate)];
  const done = vi.fn<() => void>();
  deflate(done);
  expect(done).toHaveBeenCalledExactlyOnceWith(undefined);

  const respond = vi.fn<InboundRequest['respond']>();
  const request = {
    method: 'GET',
    headers: [['accept-encoding', 'gzip']],
    respond,
  } as unknown as InboundRequest;
  const type = ['content-type', 'text/html'] as const;
  const body = sourceOf(TEXT);
  new Compression(deflater, { soon: ignore }, new Counter()).respond(request, 200, [type], body);
  expect(respond).toHaveBeenCalledExactlyOnceWith(200, [type, ['vary', 'Accept-Encoding']], body);

  await Promise.all(backlog);
  expect(deflater.isBusy).toBe(false);
});

it('while both threads are overdue, no further piece waits for them', async () => {
  const { deflater, expire } = newDeflater();
  const results: unknown[] = [];
  const deflate = (): void =>
    deflater.deflate({ body: Symbol('body'), offset: 0, bytes: TEXT }, (blocks) => results.push(blocks));
  for (let i = 0; i < 3; i++) deflate();
  expire();
  deflate();
  expect([deflater.isBusy, results.length]).toEqual([true, 4]);
  await expect.poll(() => deflater.isBusy).toBe(false);
  expect(results).toEqual([undefined, undefined, undefined, undefined]);
});

it('lines of many live streams do not queue in front of a page', async () => {
  const { deflater } = newDeflater();
  const deflate = vi.spyOn(deflater, 'deflate');
  const line = TEXT.subarray(0, 2_000);
  const bodies = Array.from({ length: 100 }, () => read(new GzipBody(sourceOf(line), deflater)));
  for (const body of await Promise.all(bodies)) expect(gunzipSync(body).equals(line)).toBe(true);
  expect(deflate.mock.calls.length).toBeLessThan(10);
});

it('a caller that has paused keeps the source paused (GZ4)', async () => {
  const flow = vi.fn<(flowing: boolean) => void>();
  const pipe = new BodyPipe(flow, ignore);
  const body = new GzipBody(pipe, newDeflater().deflater);
  let writes = 0;
  body.start({ write: () => ++writes < 2, end: ignore, fail: ignore });
  flow.mockClear();
  expect(pipe.push(TEXT)).toBe(false);
  await expect.poll(() => writes, { interval: 1 }).toBe(2);
  expect(flow).not.toHaveBeenCalled();
  body.resume();
  expect(flow).toHaveBeenCalledOnce();
});

it('a compressed piece is freed at once, and the bytes of the source stay intact', async () => {
  const { deflater } = newDeflater();
  const deflate = vi.spyOn(deflater, 'deflate');
  const bytes = Buffer.from(TEXT);
  expect(gunzipSync(await read(new GzipBody(sourceOf(bytes), deflater))).equals(TEXT)).toBe(true);
  expect(deflate.mock.calls.map(([piece]) => piece.bytes.length)).toEqual([0]);
  expect(bytes.equals(TEXT)).toBe(true);
});
