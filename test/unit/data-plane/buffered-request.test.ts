/** The budget that the buffered bodies of a data plane share. */
import { expect, it } from 'vitest';
import { BufferedBody, type BufferBudget } from '../../../src/data-plane/buffered-request.ts';
import { limits } from '../../../src/lib/limits.ts';
import { BodyPipe } from '../../../src/proxy/common/body-pipe.ts';

const contentOf = (bytes: number): Buffer => Buffer.alloc(bytes, '0123456');

function filled(budget: BufferBudget, bytes: number): BufferedBody {
  const pipe = new BodyPipe(
    () => undefined,
    () => undefined,
  );
  const body = new BufferedBody(pipe, budget);
  body.fill(1 << 20, () => undefined);
  const content = contentOf(bytes);
  for (let at = 0; at < bytes; at += 5_000) pipe.push(content.subarray(at, at + 5_000));
  pipe.end();
  return body;
}

/** Pauses after each chunk. */
function read(body: BufferedBody): Buffer {
  const chunks: Uint8Array[] = [];
  const state = { isOver: false };
  const end = (): void => void (state.isOver = true);
  body.start({ write: (chunk) => chunks.push(chunk) === 0, end, fail: end });
  while (!state.isOver) body.resume();
  return Buffer.concat(chunks);
}

it('a body returns its share when it is read or cancelled', () => {
  const budget = { usedBytes: 0 };
  const [first, second] = [filled(budget, 100_000), filled(budget, 100_000)];
  expect(budget.usedBytes).toBeGreaterThanOrEqual(200_000);
  expect([first.length, read(first).equals(contentOf(100_000))]).toEqual([100_000, true]);
  second.cancel();
  second.release();
  expect(budget.usedBytes).toBe(0);
});

it('when the budget is used up, a small body still gets a length, and a large one arrives whole', () => {
  const budget = { usedBytes: limits.bufferedBodiesBytes };
  const [small, large] = [filled(budget, 1_000), filled(budget, 500_000)];
  expect([small.length, large.length]).toEqual([1_000, undefined]);
  expect(budget.usedBytes - limits.bufferedBodiesBytes).toBeLessThan(100_000);
  expect(read(large).equals(contentOf(500_000))).toBe(true);
});
