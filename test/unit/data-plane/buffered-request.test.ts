/** The budget that the buffered bodies of a data plane share, and the revision that gets them. */
import { expect, it } from 'vitest';
import {
  BufferBudget,
  BufferedBody,
  type Filled,
} from '../../../src/data-plane/reception/buffered-request.ts';
import { revisionId } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import { BodyPipe } from '../../../src/proxy/common/body-pipe.ts';
import { routed } from '../dispatch/fixtures.ts';
import { Plane } from './plane-fixture.ts';

const OWN = revisionId(7);
const OTHER = revisionId(8);

const contentOf = (bytes: number): Buffer => Buffer.alloc(bytes, '0123456');

const newPipe = (): BodyPipe =>
  new BodyPipe(
    () => undefined,
    () => undefined,
  );

function filled(budget: BufferBudget, bytes: number, results: Filled[] = []): BufferedBody {
  const pipe = newPipe();
  const body = new BufferedBody(pipe, budget, OWN);
  body.fill(1 << 20, (how) => results.push(how));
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
  const budget = new BufferBudget();
  const [first, second] = [filled(budget, 100_000), filled(budget, 100_000)];
  expect(budget.usedBytes).toBeGreaterThanOrEqual(200_000);
  expect([first.length, read(first).equals(contentOf(100_000))]).toEqual([100_000, true]);
  second.cancel();
  second.release();
  expect(budget.usedBytes).toBe(0);
});

it.each([
  ['all revisions have used up the budget', OTHER, limits.bufferedBodiesBytes, 'no-room'],
  ['its revision has used up its share', OWN, limits.bufferedRevisionBytes, 'no-room'],
  ['another revision has used up its share', OTHER, limits.bufferedRevisionBytes, 'complete'],
])('a small body gets a length when %s', (_when, revision, usedBytes, large) => {
  const budget = new BufferBudget();
  budget.add(revision, usedBytes);
  const results: Filled[] = [];
  for (const bytes of [1_000, 500_000]) filled(budget, bytes, results);
  expect(results).toEqual(['complete', large]);
});

/**
 * Revision 19 has all traffic and a sandbox, and an upload is being buffered for it. Then revision 20 gets
 * `percent`.
 */
async function uploadDuringRollout(percent: number): Promise<string[]> {
  const plane = await Plane.open();
  const ant = { uid: 19, name: 'ant', bufferBodyMiB: 1 };
  plane.publish([routed(ant)]);
  plane.start(19);
  await plane.quiet();
  const routes = (
    [
      [19, 100 - percent],
      [20, percent],
    ] as const
  ).filter(([, share]) => share > 0);
  const change = routed({ ...ant, generation: 2, specIndex: 21, revisions: [19, 20], routes });
  // With 100 %, the routes change before the upload, and are followed during it.
  if (percent === 100) plane.change(change);
  await plane.quiet();
  const pipe = newPipe();
  plane.upload(pipe);
  if (percent < 100) plane.change(change);
  plane.start(20);
  await plane.quiet();
  pipe.end();
  await plane.quiet();
  return plane.sandboxes.sent;
}

it('a buffered request stays with its revision only while that has traffic', async () => {
  expect(await uploadDuringRollout(99)).toEqual(['unix:/run/s-19.sock']);
  expect(await uploadDuringRollout(100)).toEqual(['unix:/run/s-20.sock']);
});
