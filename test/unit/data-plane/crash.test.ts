/** A request whose sandbox dies before it answers: maybe of that very request. */
import { beforeEach, describe, expect, it } from 'vitest';
import { DATA_PLANE_DEFAULTS } from '../../../src/data-plane/config.ts';
import type { UpstreamFailure } from '../../../src/ports/upstream.ts';
import { SimFront } from '../../sim/sim-http.ts';
import { ant, Plane } from './plane-fixture.ts';

const CRASHED = [[502, 'sandbox-crashed']];
const always = (failure: UpstreamFailure): UpstreamFailure[] => Array.from({ length: 1_000 }, () => failure);

/** An answer waits this long for the reason. */
const REASON_MS = 250;

let plane: Plane;

const answers = (): (string | number)[][] => plane.answers.map(({ status, reason }) => [status, reason]);

/** How often the next request is sent, when this is what becomes of it. */
async function sendings(failures: UpstreamFailure[], ms = 0): Promise<number> {
  const before = plane.sandboxes.sent.length;
  plane.sandboxes.failures = failures;
  plane.call();
  await plane.quiet();
  await plane.pass(ms);
  return plane.sandboxes.sent.length - before;
}

beforeEach(async () => {
  plane = await Plane.open();
});

describe('a GET whose sandbox crashes', () => {
  beforeEach(async () => {
    plane.start(7);
    await plane.quiet();
  });

  it('is repeated twice, and takes no fourth sandbox with it', async () => {
    expect(await sendings(always('lost'), 1_000)).toBe(3);
    expect(answers()).toEqual(CRASHED);
  });

  it('is repeated at once, and then after a pause: the next sandbox may be dying with its worker as well', async () => {
    expect(await sendings(always('lost'), 90)).toBe(2);
    expect(answers()).toEqual([]);
    await plane.pass(20);
    expect(plane.sandboxes.sent).toHaveLength(3);
    await plane.pass(REASON_MS);
    expect(answers()).toEqual(CRASHED);
  });

  it('is repeated with nine others that were lost at once, though the function is new', async () => {
    plane.sandboxes.failures = Array.from({ length: 11 }, () => 'lost');
    for (let i = 0; i < 11; i++) plane.call();
    await plane.quiet();
    await plane.pass(REASON_MS);
    expect([plane.sandboxes.sent.length, answers()]).toEqual([21, CRASHED]);
  });

  it('is repeated with all others if their host was lost, whatever the budget', async () => {
    plane.sandboxes.failures = Array.from({ length: 30 }, () => 'unreachable');
    for (let i = 0; i < 30; i++) plane.call();
    await plane.quiet();
    await plane.pass(2_000);
    expect([plane.sandboxes.sent.length, answers()]).toEqual([60, []]);
  });

  it('still goes on to the next sandbox when nobody took it', async () => {
    expect(await sendings(['refused', 'lost', 'unsent', 'unsent'], 2_000)).toBe(5);
    expect(answers()).toEqual([]);
  });

  it('is told of the crash when no sandbox takes it again in time', async () => {
    await sendings(['lost', ...always('refused')], 9_000);
    expect(answers()).toEqual([]);
    await plane.pass(1_100);
    expect(answers()).toEqual(CRASHED);
  });

  it('is told of the crash, and not repeated, when it ran for longer than it may wait', async () => {
    await sendings([], 35_000);
    plane.sandboxes.crash();
    await plane.pass(REASON_MS);
    expect([plane.sandboxes.sent.length, answers()]).toEqual([1, CRASHED]);
  });
});

describe('a write whose connection closes', () => {
  async function send(method: string): Promise<void> {
    plane.start(7, 's1');
    await plane.quiet();
    plane.call([], method);
    plane.start(7, 's2');
    await plane.quiet();
  }

  it.each([
    ['DELETE', true, 2, []],
    ['PUT', true, 2, []],
    ['POST', true, 1, CRASHED],
    ['DELETE', false, 1, CRASHED],
    ['DELETE', undefined, 1, CRASHED],
  ])('%s, with the exit reported: %s, is sent %i times', async (method, hasExited, sends, expected) => {
    await send(method);
    plane.sandboxes.crash();
    await plane.pass(500);
    expect(plane.sandboxes.sent).toHaveLength(1);
    if (hasExited !== undefined) plane.end(7, 's1', 'a reason', hasExited);
    await plane.pass(1_000);
    expect([plane.sandboxes.sent.length, answers()]).toEqual([sends, expected]);
  });

  it('is repeated if the report of the exit came first', async () => {
    await send('DELETE');
    plane.end(7, 's1', 'exit code 1');
    await plane.quiet();
    plane.sandboxes.crash();
    await plane.quiet();
    expect(plane.sandboxes.sent).toHaveLength(2);
  });
});

it('a call that a crash ends says why the sandbox ended, or soon that the connection was lost', async () => {
  plane.start(7, 's1');
  plane.start(7, 's2');
  await plane.quiet();
  const answers: Record<string, string>[] = [];
  for (const why of ['memoryLimitMiB is 300', undefined]) {
    answers.push(plane.callGrpc([]));
    await plane.quiet();
    plane.sandboxes.crash();
    const name = /(s\d)\.sock$/.exec(plane.sandboxes.sent.at(-1) ?? '')?.[1] ?? '';
    if (why !== undefined) plane.end(7, name, why);
    await plane.pass(why === undefined ? REASON_MS : 10);
  }
  expect(answers.map((answer) => answer['grpc-message'])).toEqual([
    'the sandbox exited before it responded: memoryLimitMiB is 300',
    'the connection to the sandbox was lost before it responded',
  ]);
});

describe('a GET of a function with a concurrency limit', () => {
  beforeEach(async () => {
    plane.publish([ant(8, 1)]);
    plane.giveAway(8);
    await plane.quiet();
  });

  it('is sent twice more when its owner is lost, and no fourth time', async () => {
    expect(await sendings(always('lost'), 9_000)).toBe(3);
    expect(answers()).toEqual(CRASHED);
  });

  it('is told of the crash when there is no owner again in time', async () => {
    await sendings(['lost', ...always('refused')], 10_100);
    expect(answers()).toEqual(CRASHED);
  });
});

it('a GET that crashed a sandbox is not sent back to the data plane it came from, which would send it again', async () => {
  const front = new SimFront();
  front.close = () => new Promise(() => undefined);
  plane = await Plane.open(front);
  plane.start(7);
  plane.sandboxes.failures = ['lost', ...always('refused')];
  plane.callFromPeer(7);
  // Who waits here when it stops is told `not-owner`.
  void plane.stop();
  await plane.pass(DATA_PLANE_DEFAULTS.drainGraceMs - 300);
  expect([plane.sandboxes.sent.length > 1, answers()]).toEqual([true, []]);
  await plane.pass(100);
  expect(answers()).toEqual(CRASHED);
});
