/** Which revision a request goes to, and when a data plane follows new routes. */
import { beforeEach, describe, expect, it } from 'vitest';
import { Routes } from '../../../src/core/dispatch/routes.ts';
import { SpecReplica } from '../../../src/core/dispatch/spec-replica.ts';
import type { SpecSnapshot } from '../../../src/core/model/messages/broadcast.ts';
import type { RoutedFunction } from '../../../src/core/model/function.ts';
import { functionUid, revisionId, sandboxId } from '../../../src/lib/ids.ts';
import { prng, type Prng } from '../../../src/lib/prng.ts';
import { endpoint, routed, type RecordOptions } from './fixtures.ts';

const UID = functionUid(7);
const FENCE = { epoch: 1, term: 1 };

/** How many endpoints each revision has. */
let serving: Map<number, number>;
let draws: number;
let said: string[];
let specs: SpecReplica;
let routes: Routes;
let index: number;

beforeEach(() => {
  serving = new Map();
  draws = 0;
  said = [];
  specs = new SpecReplica();
  index = 0;
  const random = prng(3);
  const counted: Prng = {
    ...random,
    below: (bound) => {
      draws++;
      return random.below(bound);
    },
  };
  routes = new Routes({
    random: counted,
    endpointsOf: (revision) => serving.get(revision) ?? 0,
    dispatcher: {
      putRevision: () => undefined,
      deleteRevision: (revision) => said.push(`delete ${revision}`),
      reroute: (revision) => said.push(`reroute ${revision}`),
    },
  });
  specs.onSnapshot({ fence: FENCE, specIndex: 0, functions: [] });
});

/** The leader has changed the function. */
function change(options: RecordOptions): void {
  const prevSpecIndex = index;
  const put = [routed({ ...options, specIndex: ++index })];
  const { changes } = specs.onBatch({ fence: FENCE, prevSpecIndex, specIndex: index, put, deleted: [] });
  routes.onFunctions(changes, 0);
}

function start(revision: number, nowMs = 0): void {
  const count = (serving.get(revision) ?? 0) + 1;
  serving.set(revision, count);
  routes.onEndpoints([{ kind: 'put', endpoint: endpoint(`s-${revision}-${count}`, { revision }) }], nowMs);
}

function startAll(revision: number, count: number): void {
  for (let n = 0; n < count; n++) start(revision);
}

function end(revision: number): void {
  serving.delete(revision);
  const withdrawn = { sandbox: sandboxId(`s-${revision}`), revision: revisionId(revision) };
  routes.onEndpoints([{ kind: 'withdraw', ...withdrawn }], 0);
}

const fn = (): RoutedFunction => specs.get(UID) ?? routed();
const chosen = (): number => routes.choose(fn()).id;
const unfollowed = (): number[] => routes.unfollowed().map(({ uid }) => uid);

/** How many of these requests each revision gets. */
function share(requests: number): Map<number, number> {
  const counts = new Map<number, number>();
  for (let i = 0; i < requests; i++) {
    const revision = chosen();
    counts.set(revision, (counts.get(revision) ?? 0) + 1);
  }
  return counts;
}

describe('requests', () => {
  it.each([['both serve'], ['the smaller one has no sandbox']])(
    'are shared by weight, within a percentage point, by one draw each, when %s',
    (which) => {
      start(7);
      if (which === 'both serve') start(8);
      change({
        revisions: [7, 8],
        routes: [
          [7, 90],
          [8, 10],
        ],
      });
      const counts = share(20_000);
      expect(draws).toBe(20_000);
      expect(Math.abs((counts.get(8) ?? 0) / 20_000 - 0.1)).toBeLessThan(0.01);
      expect((counts.get(7) ?? 0) + (counts.get(8) ?? 0)).toBe(20_000);
    },
  );

  it('cost no draw when one revision has all traffic', () => {
    change({ revisions: [7, 8] });
    expect(share(100)).toEqual(new Map([[8, 100]]));
    expect(draws).toBe(0);
  });
});

describe('new routes', () => {
  beforeEach(() => {
    change({});
    start(7);
  });

  it('are followed once there is an endpoint of the revision that they lead to', () => {
    change({ revisions: [7, 8] });
    expect([chosen(), unfollowed(), said]).toEqual([7, [UID], []]);
    start(8);
    expect([chosen(), unfollowed(), said]).toEqual([8, [], ['reroute 7']]);
  });

  it('are followed at once when that endpoint is there already', () => {
    start(8);
    change({ revisions: [7, 8] });
    expect([chosen(), unfollowed()]).toEqual([8, []]);
  });

  it('are followed once every revision that gains traffic has an endpoint', () => {
    change({
      revisions: [7, 8, 9],
      routes: [
        [9, 50],
        [8, 50],
      ],
    });
    start(8);
    expect([chosen(), unfollowed()]).toEqual([7, [UID]]);
    start(9);
    expect([new Set(share(50).keys()), unfollowed()]).toEqual([new Set([8, 9]), []]);
  });

  it('are followed when nothing serves any more', () => {
    change({ revisions: [7, 8] });
    end(7);
    expect([chosen(), unfollowed(), said]).toEqual([8, [], ['reroute 7']]);
  });

  it('are followed at once by a function at zero', () => {
    end(7);
    change({ revisions: [7, 8] });
    expect([chosen(), unfollowed()]).toEqual([8, []]);
  });

  it('are followed when a revision that serves is not kept', () => {
    change({ revisions: [7, 8] });
    change({ revisions: [8, 9] });
    expect([chosen(), unfollowed(), said]).toEqual([9, [], ['reroute 7', 'delete 7']]);
  });

  it('replace newer ones that are still waited for', () => {
    change({ revisions: [7, 8] });
    change({ revisions: [7, 8, 9] });
    start(8);
    expect([chosen(), unfollowed()]).toEqual([7, [UID]]);
    start(9);
    expect([chosen(), unfollowed()]).toEqual([9, []]);
  });

  it('that lead back to what serves are followed at once', () => {
    change({ revisions: [7, 8] });
    change({ revisions: [7, 8], routes: [[7, 100]] });
    expect([chosen(), unfollowed(), said]).toEqual([7, [], []]);
  });

  it('need no endpoint of a revision that loses traffic, or keeps it', () => {
    start(8);
    change({
      revisions: [7, 8, 9],
      routes: [
        [7, 40],
        [8, 30],
        [9, 30],
      ],
    });
    expect(unfollowed()).toEqual([UID]);
    start(9);
    end(9);
    change({
      revisions: [7, 8, 9],
      routes: [
        [7, 70],
        [8, 20],
        [9, 10],
      ],
    });
    expect(unfollowed(), 'revision 9 has its share already, and no sandbox').toEqual([]);
  });

  it('wait for nothing when only a tag is new', () => {
    change({ revisions: [7, 8], routes: [[7, 100]], tags: { next: 8 } });
    expect([chosen(), unfollowed(), said]).toEqual([7, [], []]);
  });

  it('are forgotten with their function', () => {
    change({ revisions: [7, 8] });
    const deleted = [UID];
    const { changes } = specs.onBatch({ fence: FENCE, prevSpecIndex: 2, specIndex: 3, put: [], deleted });
    routes.onFunctions(changes, 0);
    expect([unfollowed(), said]).toEqual([[], ['delete 7', 'delete 8']]);
  });
});

describe('routes that give more traffic to a revision', () => {
  const canary = {
    revisions: [7, 8],
    routes: [
      [7, 90],
      [8, 10],
    ],
  } as const;

  beforeEach(() => {
    change({});
    startAll(7, 9);
    change(canary);
    start(8);
  });

  it('are followed once it has about the endpoints that this needs', () => {
    change({ revisions: [7, 8] });
    startAll(8, 3);
    expect([new Set(share(100).keys()), unfollowed()]).toEqual([new Set([7, 8]), [UID]]);
    start(8);
    expect([chosen(), unfollowed(), said]).toEqual([8, [], ['reroute 7']]);
  });

  it('are followed with fewer after a while: there may be no room for more', () => {
    change({ revisions: [7, 8] });
    routes.onEndpoints([], 2_999);
    expect(unfollowed()).toEqual([UID]);
    routes.onEndpoints([], 3_000);
    expect([chosen(), unfollowed(), said]).toEqual([8, [], ['reroute 7']]);
  });

  it('wait from when it has its first endpoint', () => {
    change({ revisions: [7, 8, 9] });
    routes.onEndpoints([], 60_000);
    start(9, 60_000);
    expect(unfollowed()).toEqual([UID]);
    routes.onEndpoints([], 63_000);
    expect([chosen(), unfollowed()]).toEqual([9, []]);
  });

  it('do not wait anew when they are replaced before they were followed', () => {
    change({ revisions: [7, 8] });
    change({ revisions: [7, 8, 9] });
    start(9, 2_000);
    expect(unfollowed()).toEqual([UID]);
    routes.onEndpoints([], 3_000);
    expect([chosen(), unfollowed()]).toEqual([9, []]);
  });

  it('are followed with one endpoint after an outage, because they may be acknowledged already', () => {
    routes.onReconnect(0);
    change({ revisions: [7, 8, 9] });
    expect(unfollowed()).toEqual([UID]);
    start(9, 2_999);
    expect([chosen(), unfollowed()]).toEqual([9, []]);
  });

  it('stop waiting for more endpoints when an outage ends', () => {
    change({ revisions: [7, 8] });
    expect(unfollowed()).toEqual([UID]);
    routes.onReconnect(1_000);
    routes.onEndpoints([], 1_000);
    expect([chosen(), unfollowed()]).toEqual([8, []]);
  });

  it('need their endpoints again three seconds after an outage', () => {
    routes.onReconnect(0);
    change({ revisions: [7, 8, 9] });
    start(9, 3_000);
    expect(unfollowed()).toEqual([UID]);
  });

  it('are followed at once when nothing else serves', () => {
    change({ revisions: [7, 8] });
    end(7);
    end(8);
    expect([chosen(), unfollowed()]).toEqual([8, []]);
  });
});

describe('what is saved while new routes are waited for', () => {
  const numbers = ({ functions }: SpecSnapshot): number[][] =>
    functions.map(({ revisions }) => revisions.map(({ id }) => id));

  it('has the routes that are followed, as of an index from before the new ones', () => {
    change({});
    start(7);
    change({ revisions: [7, 8] });
    const saved = routes.saved(specs.save());
    expect([saved.specIndex, numbers(saved)]).toEqual([1, [[7]]]);
    start(8);
    expect(numbers(routes.saved(specs.save()))).toEqual([[7, 8]]);
  });

  it('lacks a removed tag, even while it has the earlier routes', () => {
    change({ tags: { kept: 7, removed: 7 } });
    start(7);
    change({ revisions: [7, 8], tags: { kept: 7 } });
    const [saved] = routes.saved(specs.save()).functions;
    expect(saved).toMatchObject({ routes: [{ revision: 7 }], tags: [{ name: 'kept' }] });
  });
});

describe('settled routes (RT6, RT7)', () => {
  /** Revision 8 has settled, and revision 9 has no sandbox. */
  const THIRD = { revisions: [7, 8, 9], settled: { specIndex: 2, revision: 8 } };

  function pull(specIndex: number, options: RecordOptions, fence = FENCE): void {
    routes.onFunctions(specs.onSnapshot({ fence, specIndex, functions: [routed(options)] }).changes, 0);
  }

  describe('on a data plane that serves an older revision', () => {
    beforeEach(() => {
      change({ revisions: [7] });
      start(7);
    });

    it('replace it, also in the queue and the table file', () => {
      start(8);
      pull(4, { ...THIRD, specIndex: 4 });
      expect([chosen(), unfollowed(), said]).toEqual([8, [UID], ['reroute 7']]);
      const saved = { specIndex: 3, functions: [{ specIndex: 2, routes: [{ revision: 8 }] }] };
      expect(routes.saved(specs.save())).toMatchObject(saved);
      start(9);
      expect([chosen(), unfollowed()]).toEqual([9, []]);
    });

    it('wait for their endpoints if the functions arrive first', () => {
      pull(4, { ...THIRD, specIndex: 4 });
      expect(chosen()).toBe(7);
      start(8);
      expect(chosen()).toBe(8);
    });

    it('need no endpoint once the endpoints are current', () => {
      change({ revisions: [7, 8] });
      pull(3, { ...THIRD, revisions: [7, 8], specIndex: 2 });
      expect(chosen()).toBe(7);
      expect(routes.onEndpointsCurrent(0)).toBe(true);
      expect([chosen(), unfollowed()]).toEqual([8, []]);
    });

    it('replace it at once if it was pruned', () => {
      pull(4, { ...THIRD, revisions: [8, 9], specIndex: 4 });
      expect(chosen()).toBe(8);
    });

    it('replace it if its index is from another log', () => {
      pull(100, { revisions: [7], specIndex: 100 });
      start(8);
      pull(4, { ...THIRD, specIndex: 4 }, { epoch: 2, term: 1 });
      expect(chosen()).toBe(8);
    });
  });

  it('are the first routes of a new data plane, until it knows that they have no sandbox', () => {
    pull(4, { ...THIRD, specIndex: 4 });
    expect(chosen()).toBe(8);
    routes.onEndpointsCurrent(0);
    expect(chosen()).toBe(9);
  });

  it('are used whenever only they have an endpoint, until newer routes settle (RT8)', () => {
    routes.onEndpointsCurrent(0);
    pull(4, { ...THIRD, specIndex: 4 });
    for (let crashes = 0; crashes < 2; crashes++) {
      start(8);
      expect([chosen(), unfollowed(), said.at(-1)]).toEqual([8, [UID], 'reroute 9']);
      end(8);
      expect([chosen(), unfollowed(), said.at(-1)]).toEqual([9, [], 'reroute 8']);
    }
    pull(5, { ...THIRD, specIndex: 4, settled: { specIndex: 4, revision: 9 } });
    start(8);
    expect([chosen(), unfollowed()]).toEqual([9, []]);
  });

  it('do not replace the newer routes of a table file', () => {
    start(8);
    const functions = [routed({ ...THIRD, specIndex: 4 })];
    specs.onSnapshot({ fence: FENCE, specIndex: 4, functions });
    routes.onTableFile(functions, 0);
    start(9);
    routes.onEndpointsCurrent(0);
    pull(5, { ...THIRD, revisions: [7, 8, 9, 10], specIndex: 5 });
    expect(chosen()).toBe(9);
  });
});
