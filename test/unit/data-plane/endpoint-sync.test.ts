/** In which order a new leader hears what a data plane holds, and how often. */
import { describe, expect, it } from 'vitest';
import { EndpointReplica } from '../../../src/core/endpoints/endpoint-replica.ts';
import type { EndpointChange } from '../../../src/core/model/messages/broadcast.ts';
import type { RevisionLoad } from '../../../src/core/model/messages/data-plane-report.ts';
import type { Endpoint } from '../../../src/core/model/sandbox.ts';
import { EndpointSyncer } from '../../../src/data-plane/leader/endpoint-sync.ts';
import { revisionId, sandboxId, workerId } from '../../../src/lib/ids.ts';
import type { SyncPart } from '../../../src/wire/data-plane-codec.ts';

const SMALL = 5;

/** Sandboxes of revision `revision`, each on a worker of its own. */
function held(revision: number, count: number): Endpoint[] {
  return Array.from({ length: count }, (_, i) => ({
    sandbox: sandboxId(`f-${revision}-1-${i}`),
    revision: revisionId(revision),
    worker: workerId(`w${revision}-${i}`),
    address: 'unix:/f',
    owner: undefined,
  }));
}

const load = (revision: number): RevisionLoad => ({ revision: revisionId(revision), inFlight: 1, queued: 0 });

function syncing(endpoints: readonly Endpoint[], large: number = SMALL) {
  const table = EndpointReplica.restore({ fence: { epoch: 1, term: 1 }, endpoints, owners: [] }, 0);
  const held = new EndpointSyncer(() => table, SMALL, large);
  held.begin(0);
  /** What is told before a report about these loads, to its end. */
  const tell = (nowMs: number, loads: readonly RevisionLoad[] = []): SyncPart | undefined => {
    const parts = held.next(loads, nowMs);
    if (parts === undefined) return undefined;
    held.done(nowMs);
    return {
      endpoints: parts.flatMap((part) => part.endpoints),
      workers: parts.flatMap((part) => part.workers),
    };
  };
  let seq = 0;
  const hear = (changes: EndpointChange[]): void => {
    const fence = { epoch: 1, term: 2 };
    if (seq === 0) table.onBatch({ fence, seq: ++seq, changes: [] }, 0);
    table.onBatch({ fence, seq: ++seq, changes }, 0);
  };
  const confirm = (list: readonly Endpoint[]): void =>
    hear(list.map((endpoint) => ({ kind: 'put', endpoint })));
  const withdraw = (list: readonly Endpoint[]): void =>
    hear(list.map(({ sandbox, revision }) => ({ kind: 'withdraw', sandbox, revision })));
  return { held, tell, confirm, withdraw };
}

describe('a small table', () => {
  const endpoints = held(1, SMALL);

  it('is told whole, and a second later again', () => {
    const { tell } = syncing(endpoints);
    expect(tell(0)).toEqual({ endpoints, workers: [] });
    expect(tell(500)).toBeUndefined();
    expect(tell(1_000)).toEqual({ endpoints, workers: [] });
    expect(tell(5_000)).toBeUndefined();
  });

  it('is told again at once when it was cut off', () => {
    const { held: cut, tell } = syncing(endpoints);
    expect(cut.next([], 0)?.flatMap((part) => part.endpoints)).toEqual(endpoints);
    expect(tell(250)?.endpoints).toEqual(endpoints);
    expect(tell(500)).toBeUndefined();
  });
});

it('of a middling size is told of what is asked for, and of the rest a moment later', () => {
  const [busy, idle] = [held(1, 3), held(2, 3)];
  const { tell, confirm } = syncing([...busy, ...idle], 100);
  expect(tell(0, [load(1)])?.endpoints).toEqual(busy);
  confirm(busy);
  expect(tell(249, [load(1)])).toBeUndefined();
  expect(tell(250, [load(1)])).toEqual({ endpoints: idle, workers: [] });
  expect(tell(1_250, [load(1)])?.endpoints).toEqual(idle);
  expect(tell(9_000, [load(1)])).toBeUndefined();
});

describe('a large table', () => {
  const [busy, idle] = [held(1, 3), held(2, 3)];
  const workers = [...busy, ...idle].map(({ worker }) => worker);

  it('is at first what functions hold that are asked for, and the names of all workers', () => {
    const { tell } = syncing([...busy, ...idle]);
    expect(tell(0, [load(1)])).toEqual({ endpoints: busy, workers });
  });

  it('is told of the rest two seconds later, of what nobody has confirmed by then, and a second later again', () => {
    const { tell, confirm } = syncing([...busy, ...idle]);
    tell(0, [load(1)]);
    confirm([...busy, ...idle.slice(1)]);
    expect(tell(1_999)).toBeUndefined();
    expect(tell(2_000)).toEqual({ endpoints: idle.slice(0, 1), workers: [] });
    expect(tell(2_999)).toBeUndefined();
    expect(tell(3_000)).toEqual({ endpoints: idle.slice(0, 1), workers: [] });
    expect(tell(9_000)).toBeUndefined();
  });

  it('waits with the rest while the leader confirms much of it, and tells what is left when it does not', () => {
    const many = held(3, 40);
    const { tell, confirm } = syncing(many);
    tell(0);
    confirm(many.slice(20));
    expect(tell(2_000)).toBeUndefined();
    confirm(many.slice(10, 20));
    expect(tell(2_499)).toBeUndefined();
    expect(tell(2_500)).toBeUndefined();
    confirm(many.slice(8, 10));
    expect(tell(3_000)).toEqual({ endpoints: many.slice(0, 8), workers: [] });
    expect(tell(4_000)).toEqual({ endpoints: many.slice(0, 8), workers: [] });
    expect(tell(9_000)).toBeUndefined();
  });

  it('waits with the rest while a slow leader confirms over a thousand endpoints between two checks', () => {
    const many = held(3, 10_000);
    const { tell, confirm } = syncing(many);
    tell(0);
    confirm(many.slice(0, 1_100));
    expect(tell(2_000)).toBeUndefined();
    confirm(many.slice(1_100, 2_000));
    expect(tell(2_500)?.endpoints).toHaveLength(8_000);
  });

  it('does not wait with the first part when that was cut off, however much the leader confirms', () => {
    const many = held(3, 40);
    const { held: cut, tell, confirm } = syncing(many);
    cut.next([load(3)], 0);
    confirm(many.slice(20));
    expect(tell(100, [load(3)])?.endpoints).toEqual(many.slice(0, 20));
  });

  it('waits no longer when what is left is little', () => {
    const many = held(3, 40);
    const { tell, confirm } = syncing(many);
    tell(0);
    confirm(many.slice(SMALL));
    expect(tell(2_000)).toEqual({ endpoints: many.slice(0, SMALL), workers: [] });
  });

  it('is told of a function as soon as it is asked for, once', () => {
    const { tell } = syncing([...busy, ...idle]);
    tell(0, [load(1)]);
    expect(tell(300, [load(1), load(2), load(3)])).toEqual({ endpoints: idle, workers: [] });
    expect(tell(305, [load(1), load(2), load(3)])).toBeUndefined();
  });

  it('does not tell of what the leader has taken away meanwhile', () => {
    const { tell, withdraw } = syncing([...busy, ...idle]);
    tell(0, [load(1)]);
    withdraw(idle.slice(1));
    expect(tell(300, [load(2)])?.endpoints).toEqual(idle.slice(0, 1));
  });

  it('begins anew with the next leader', () => {
    const { held: next, tell } = syncing([...busy, ...idle]);
    tell(0, [load(1)]);
    next.begin(100);
    expect(tell(100, [load(2)])).toEqual({ endpoints: idle, workers });
  });
});
