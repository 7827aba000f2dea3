/**
 * Neighbouring versions of the bus understand each other; messages of others are ignored, and the log says
 * what to do.
 */
import { beforeEach, expect, it } from 'vitest';
import { MemoryBroker } from '../../../src/adapters/memory-bus/broker.ts';
import { versionedBus } from '../../../src/adapters/versioned-bus/versioned-bus.ts';
import { limits } from '../../../src/lib/limits.ts';
import type { Bus } from '../../../src/ports/bus.ts';
import { BUS_VERSION } from '../../../src/core/model/capabilities.ts';
import { quiet } from '../system/quiet-logger.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

const SUBJECT = 'baton.c1.beacon.r2';
const PAYLOAD = Uint8Array.of(10, 1, 97);
const EMPTY = new Uint8Array(0);

let clock: ManualClock;
let broker: MemoryBroker;
let warnings: object[];
let bus: Bus;
let heard: Uint8Array[];

const speaking = (version: number): Bus => versionedBus(broker.connect('other'), clock, quiet, version);
const untilSettled = async (): Promise<void> => {
  clock.settle();
  await new Promise((resolve) => void setImmediate(resolve));
  clock.settle();
};

beforeEach(() => {
  clock = new ManualClock();
  broker = new MemoryBroker(clock, quiet);
  warnings = [];
  const warn = (fields: object, message: string): void => void warnings.push({ ...fields, message });
  bus = versionedBus(broker.connect('r1'), clock, { warn });
  heard = [];
  bus.subscribe('baton.c1.beacon.*', ({ payload }) => void heard.push(payload));
});

it.each([BUS_VERSION - 1, BUS_VERSION, BUS_VERSION + 1])('a message of version %i is received', (version) => {
  speaking(version).publish(SUBJECT, PAYLOAD);
  clock.settle();
  expect(heard.map((bytes) => [...bytes])).toEqual([[...PAYLOAD]]);
  expect(warnings).toEqual([]);
});

it('messages of a release without a bus version are ignored, with one warning per sender', () => {
  const old = broker.connect('old');
  for (let i = 0; i < 50; i++) old.publish(SUBJECT, PAYLOAD);
  old.publish('baton.c1.beacon.r3', PAYLOAD);
  clock.settle();
  expect(heard).toEqual([]);
  expect(warnings).toMatchObject([
    { from: 'r2', busVersion: 0, message: expect.stringContaining('restart that process') as string },
    { from: 'r3' },
  ]);
});

it.each([
  [BUS_VERSION + 2, 'restart this process'],
  [BUS_VERSION - 2, 'restart that process'],
])('a message of version %i is ignored: %s', (version, advice) => {
  speaking(version).publish(SUBJECT, PAYLOAD);
  clock.settle();
  expect(heard).toEqual([]);
  expect(warnings).toMatchObject([
    { from: 'r2', busVersion: version, message: expect.stringContaining(advice) as string },
  ]);
});

it('probes are empty on the bus, and so are their answers', async () => {
  const raw = broker.connect('r2');
  const seen: number[] = [];
  raw.subscribe('probe', ({ payload, reply }) => {
    seen.push(payload.length);
    raw.publish(reply, EMPTY);
  });
  const answer = bus.request('probe', EMPTY, 100);
  await untilSettled();
  expect([seen, (await answer).payload.length]).toEqual([[0], 0]);
});

it('a reply has a version too, and one of another version is none', async () => {
  const other = speaking(BUS_VERSION + 1);
  other.subscribe('ask', ({ payload, reply }) => other.publish(reply, payload));
  const understood = bus.request('ask', PAYLOAD, 100);
  await untilSettled();
  expect([...(await understood).payload]).toEqual([...PAYLOAD]);

  const old = broker.connect('old');
  old.subscribe('ask-old', ({ reply }) => old.publish(reply, PAYLOAD));
  let failure: unknown;
  const ignored = bus.request('ask-old', PAYLOAD, 100).catch((error: unknown) => (failure = error));
  await untilSettled();
  expect([failure, warnings.length]).toEqual([undefined, 1]);
  clock.advance(100);
  await ignored;
  expect(failure).toMatchObject({ code: 'timeout' });
});

it('the limit is that of the payload', () => {
  expect(() => bus.publish('a', new Uint8Array(limits.messageBytes + 1))).toThrow('over the limit');
});
