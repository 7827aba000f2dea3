/** What a new leader is told: first what is held, in parts, then the load. */
import { describe, expect, it } from 'vitest';
import { EndpointReplica } from '../../../src/core/endpoints/endpoint-replica.ts';
import { controlPlaneDefaults } from '../../../src/control-plane/config.ts';
import type { DataPlaneMessage } from '../../../src/core/model/messages/data-plane-report.ts';
import type { RoutedFunction } from '../../../src/core/model/function.ts';
import type { Endpoint } from '../../../src/core/model/sandbox.ts';
import { DATA_PLANE_DEFAULTS, reportBounds } from '../../../src/data-plane/config.ts';
import { Reporter, type ReporterOptions } from '../../../src/data-plane/leader/reporter.ts';
import { revisionId, sandboxId, workerId, type RevisionId } from '../../../src/lib/ids.ts';
import { decodeDataPlaneMessage } from '../../../src/wire/data-plane-codec.ts';
import { routed } from '../dispatch/fixtures.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

function held(count: number): Endpoint[] {
  return Array.from({ length: count }, (_, i) => ({
    sandbox: sandboxId(`f-1-1-${i}`),
    revision: revisionId(1),
    worker: workerId('w1'),
    address: `tcp:127.0.0.1:${1_000 + i}`,
    owner: undefined,
  }));
}

function reporting(
  endpoints: readonly Endpoint[],
  owned: readonly RevisionId[] = [],
  unfollowed: readonly RoutedFunction[] = [],
) {
  const clock = new ManualClock();
  const told: DataPlaneMessage[] = [];
  const table = EndpointReplica.restore({ fence: { epoch: 1, term: 1 }, endpoints, owners: [] }, 0);
  const link = {
    hasLeader: true,
    leaseMs: undefined as number | undefined,
    tell: (_kind: string, bytes: Uint8Array) => told.push(decodeDataPlaneMessage(bytes) as DataPlaneMessage),
  };
  const loads = [{ revision: revisionId(1), inFlight: 1, queued: 0 }];
  const options = {
    clock,
    link,
    bus: { status: () => ({ server: 'n1' }) },
    dispatcher: {
      loads: () => loads,
      withdrawing: () => [],
      busy: () => [],
      health: {
        results: { take: () => [] },
        refused: () => [],
        failing: () => 0,
        silent: () => 0,
        quarantined: () => [],
      },
      owned: () => owned,
    },
    endpoints: () => table,
    storedSeq: () => undefined,
    specs: { specIndex: 90_000 },
    routes: { unfollowed: () => [...unfollowed] },
    times: { take: () => [] },
    meter: { take: () => [] },
    nestedCalls: { list: () => [] },
    self: { incarnation: { ms: 1, nonce: 1 } },
    intervalMs: DATA_PLANE_DEFAULTS.reportIntervalMs,
    caller: '',
    peer: '',
  } as unknown as ReporterOptions;
  return { reporter: new Reporter(options), clock, told, link, loads };
}

const kinds = (told: readonly DataPlaneMessage[]): string => told.map(({ kind }) => kind).join(' ');

describe('what a new leader is told', () => {
  it('is what is held, then the load, at once when it is little', () => {
    const { reporter, clock, told } = reporting(held(3));
    reporter.onLeader();
    clock.turn();
    expect(kinds(told)).toBe('sync report');
  });

  it('is told a part in each turn when it is much, and nothing of the load before the last part', () => {
    const { reporter, clock, told } = reporting(held(3_000));
    reporter.onLeader();
    clock.turn();
    expect(kinds(told)).toBe('sync');
    reporter.soon();
    clock.settle();
    expect(kinds(told)).toMatch(/^sync( sync)+ report$/);
    const parts = told.flatMap((message) => (message.kind === 'sync' ? [message] : []));
    expect(parts.map(({ part }) => part)).toEqual(parts.map((_, i) => i));
    expect(new Set(parts.flatMap(({ endpoints }) => endpoints.map(({ sandbox }) => sandbox))).size).toBe(
      3_000,
    );
  });

  it('begins anew when it was cut off: the load is not told before it', () => {
    const { reporter, clock, told, link } = reporting(held(3_000));
    reporter.start();
    reporter.onLeader();
    clock.turn();
    link.hasLeader = false;
    clock.settle();
    link.hasLeader = true;
    told.length = 0;
    clock.advance(250);
    expect(kinds(told)).toMatch(/^sync( sync)+ report$/);
    expect(told[0]).toMatchObject({ part: 0 });
  });

  it('begins anew when the leader changes meanwhile', () => {
    const { reporter, clock, told } = reporting(held(3_000));
    reporter.onLeader();
    clock.turn();
    told.length = 0;
    reporter.onLeader();
    clock.advance(5);
    const parts = told.flatMap((message) => (message.kind === 'sync' ? [message] : []));
    expect(parts.map(({ part }) => part)).toEqual(Array.from({ length: parts[0]?.parts ?? 0 }, (_, i) => i));
  });

  it('stops when nobody leads any more, and goes on with whoever leads next', () => {
    const { reporter, clock, told, link } = reporting(held(3_000));
    reporter.onLeader();
    clock.turn();
    link.hasLeader = false;
    clock.settle();
    expect(kinds(told)).toBe('sync');
    link.hasLeader = true;
    reporter.onLeader();
    clock.settle();
    expect(kinds(told)).toMatch(/^sync( sync)+ report$/);
  });

  it('names every revision that is owned here before the leader looks for other owners, however many there are', () => {
    const owned = Array.from({ length: 20_000 }, (_, i) => revisionId(i + 1));
    const { reporter, clock, told } = reporting([], owned);
    reporter.start();
    reporter.onLeader();
    // Half of the time: each may be lost once.
    for (let ms = 0; ms < controlPlaneDefaults.leaseMs / 2; ms += DATA_PLANE_DEFAULTS.reportIntervalMs)
      clock.advance(DATA_PLANE_DEFAULTS.reportIntervalMs);
    const named = told.flatMap((message) => (message.kind === 'report' ? [message.owned] : []));
    expect(Math.max(...named.map(({ length }) => length))).toBe(reportBounds.owned);
    expect(new Set(named.flat()).size).toBe(owned.length);
  });
});

describe('a report', () => {
  const changed = (count: number): RoutedFunction[] =>
    Array.from({ length: count }, (_, i) => routed({ uid: i + 1, specIndex: 10_000 + i }));
  const reportOf = (unfollowed: readonly RoutedFunction[]): DataPlaneMessage | undefined => {
    const { reporter, clock, told } = reporting([], [], unfollowed);
    reporter.soon();
    clock.turn();
    return told[0];
  };

  it('names the functions whose newest routes are not followed yet', () => {
    expect(reportOf(changed(2))).toMatchObject({ specIndex: 90_000, unfollowed: [1, 2] });
  });

  it('goes back to an index from before the changes that it has no room for', () => {
    const { unfollowed } = reportBounds;
    const report = reportOf(changed(unfollowed + 5));
    expect(report).toMatchObject({ specIndex: 10_000 + unfollowed - 1 });
    expect(report?.kind === 'report' && report.unfollowed.length).toBe(unfollowed);
  });
});

describe('an idle data plane', () => {
  const { reportIntervalMs } = DATA_PLANE_DEFAULTS;

  function idle(leaseMs: number | undefined) {
    const { reporter, clock, told, link, loads } = reporting([]);
    const reportsIn = (intervals: number): number => {
      told.length = 0;
      for (let n = 0; n < intervals; n++) clock.advance(reportIntervalMs);
      clock.settle();
      return told.length;
    };
    const load = loads.splice(0);
    link.leaseMs = leaseMs;
    reporter.start();
    reportsIn(24);
    return { reporter, reportsIn, load: () => loads.push(...load) };
  }

  it.each([
    [3_000, 4],
    [1_000, 12],
    [undefined, 12],
  ])('with a lease of %s ms sends %i reports in 12 intervals', (leaseMs, reports) => {
    expect(idle(leaseMs).reportsIn(12)).toBe(reports);
  });

  it('reports in every interval again once it has a load', () => {
    const { reportsIn, load } = idle(3_000);
    load();
    expect(reportsIn(6)).toBe(6);
  });

  it('reports an acknowledgement at once, and repeats it in every interval', () => {
    const { reporter, reportsIn } = idle(3_000);
    reportsIn(1);
    reporter.soon();
    expect(reportsIn(0)).toBe(1);
    expect(reportsIn(6)).toBe(6);
  });
});
