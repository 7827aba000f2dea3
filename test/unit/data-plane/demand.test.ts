/**
 * A queue that has begun is told to whoever leads, until that leader has acknowledged it; and to the next one
 * again.
 */
import { beforeEach, describe, expect, it } from 'vitest';
import { MemoryBroker } from '../../../src/adapters/memory-bus/broker.ts';
import type { RevisionLoad } from '../../../src/core/model/messages/data-plane-report.ts';
import { DemandSender } from '../../../src/data-plane/leader/demand.ts';
import { LeaderLink } from '../../../src/data-plane/leader/leader-link.ts';
import { clusterId, dataPlaneId, revisionId, type RevisionId } from '../../../src/lib/ids.ts';
import type { Bus } from '../../../src/ports/bus.ts';
import { decodeDataPlaneMessage, encodeDemandAck } from '../../../src/wire/data-plane-codec.ts';
import { subjects } from '../../../src/wire/subjects.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

const REVISION = revisionId(7);
const names = subjects(clusterId('c'));
const silent = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {}, child: () => silent };

let clock: ManualClock;
let broker: MemoryBroker;
let link: LeaderLink;
let demand: DemandSender;
let queued: Map<RevisionId, number>;

beforeEach(() => {
  clock = new ManualClock();
  broker = new MemoryBroker(clock, silent);
  link = new LeaderLink(broker.connect('data-plane-dp1'), clock, names, dataPlaneId('dp1'), 100);
  queued = new Map([[REVISION, 1]]);
  demand = new DemandSender({
    clock,
    link,
    self: { incarnation: { ms: 1, nonce: 1 } },
    firstResendMs: 20,
    maxResendMs: 160,
    load: (revision): RevisionLoad => ({ revision, inFlight: 0, queued: queued.get(revision) ?? 0 }),
    onSent: () => undefined,
  });
});

/** Promises and turns, until nothing more happens by itself. */
async function quiet(): Promise<void> {
  for (let i = 0; i < 20; i++) {
    clock.turn();
    await Promise.resolve();
  }
}

/** @returns the revisions of each demand message that the leader of `term` hears */
function lead(term: number, bus: Bus, acknowledges: boolean): RevisionId[][] {
  const heard: RevisionId[][] = [];
  bus.subscribe(names.lead(term, 'demand', dataPlaneId('dp1')), ({ payload, reply }) => {
    const message = decodeDataPlaneMessage(payload);
    if (message.kind !== 'demand') return;
    heard.push(message.loads.map(({ revision }) => revision));
    if (acknowledges) bus.publish(reply, encodeDemandAck({ fence: { epoch: 1, term }, seq: message.seq }));
  });
  link.see({ epoch: 1, term });
  return heard;
}

describe('demand', () => {
  it('is repeated once if no sandbox comes within 20 ms, until the leader acknowledges it', async () => {
    const heard = lead(1, broker.connect('replica-r1'), true);
    demand.add(REVISION);
    await quiet();
    expect(heard).toEqual([[REVISION]]);
    for (let i = 0; i < 10; i++) {
      clock.advance(100);
      await quiet();
    }
    expect(heard).toEqual([[REVISION], [REVISION]]);
  });

  it('is told again, after 20, 40 and 80 ms, to one that does not', async () => {
    const heard = lead(1, broker.connect('replica-r1'), false);
    demand.add(REVISION);
    await quiet();
    for (const [afterMs, times] of [
      [19, 1],
      [1, 2],
      [39, 2],
      [1, 3],
      [79, 3],
      [1, 4],
    ] as const) {
      clock.advance(afterMs);
      await quiet();
      expect(heard).toHaveLength(times);
    }
  });

  it('that a leader acknowledged is told at once to the one that follows', async () => {
    lead(1, broker.connect('replica-r1'), true);
    demand.add(REVISION);
    await quiet();
    const heard = lead(2, broker.connect('replica-r2'), true);
    demand.onLeader([REVISION]);
    await quiet();
    expect(heard).toEqual([[REVISION]]);
  });

  it('ends with the queue', async () => {
    const heard = lead(1, broker.connect('replica-r1'), false);
    demand.add(REVISION);
    await quiet();
    queued.clear();
    clock.advance(1_000);
    await quiet();
    expect(heard).toHaveLength(1);
  });
});
