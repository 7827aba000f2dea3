/**
 * Specifies the order of users' commands: a command never undoes one that began later and has succeeded. The
 * earlier command is then rejected as `overtaken`.
 */
import { describe, expect, it } from 'vitest';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import { CURRENT_VERSION, versionOfRelease } from '../../../src/core/model/capabilities.ts';
import type { Ordered, VersionRecord, ProposedCommand } from '../../../src/core/model/metadata.ts';
import type { LatestChoice, Order, ValueName } from '../../../src/core/model/cluster/order.ts';
import {
  describedSettings,
  SETTINGS,
  type FunctionSettings,
} from '../../../src/core/model/functions/settings.ts';
import { functionName } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import {
  decodeMetadataCommand,
  decodeMetadataSnapshot,
  encodeMetadataCommand,
  encodeMetadataSnapshot,
} from '../../../src/wire/metadata-codec.ts';
import { put, remove, route } from './commands.ts';

type Command = ProposedCommand & Ordered & VersionRecord;

const SHOP = functionName('shop');
const EARLIER = 10;
const LATER = 20;
const CANARY = { percent: 10, canary: { steps: [10, 50], stepMs: 1_000 } };
const version = (number: number) => put(SHOP, { version: number });
const withSettings = (settings: FunctionSettings) => ({ ...version(2), settings });

const choiceAt = (begunAt: number) =>
  ({ begunAt, kind: 'deployment', token: 'ci', commit: '', wallMs: 0 }) as const;

/**
 * Returns the values that the command states, as a project file, `baton rollback` or `baton traffic` would.
 */
function statedBy(command: ProposedCommand): ValueName[] {
  if (command.kind === 'route-function') return command.routes === 'keep' ? [] : ['traffic'];
  if (command.kind !== 'put-function') return [];
  return ['existence', ...(command.percent > 0 ? (['traffic'] as const) : []), ...describedSettings(command)];
}

function at(
  begunAt: number,
  command: ProposedCommand,
  isRefusable = true,
  more: Partial<Order> = {},
): Command {
  const order = { choice: choiceAt(begunAt), isRefusable, stated: statedBy(command), ...more };
  return { ...command, order, clusterVersion: CURRENT_VERSION };
}

/** @returns the outcome of the last command */
function apply(state: MetadataState, ...commands: Command[]): string | undefined {
  const { outcome } =
    commands
      .map((one) => state.apply(state.appliedIndex + 1, decodeMetadataCommand(encodeMetadataCommand(one))))
      .at(-1) ?? {};
  return outcome?.kind === 'put' && outcome.unchanged ? 'unchanged' : outcome?.kind;
}

/** Returns a state in which revision 2 has replaced revision 1. */
function deployed(): MetadataState {
  const state = new MetadataState();
  apply(state, at(1, version(1)), at(2, version(2)));
  return state;
}

const restored = (state: MetadataState): MetadataState =>
  MetadataState.restore(decodeMetadataSnapshot(encodeMetadataSnapshot(state.snapshot())));

describe('an earlier deployment', () => {
  it.each<[string, ProposedCommand]>([
    ['deployment', version(4)],
    ['unchanged deployment', version(2)],
    ['deployment of settings', withSettings({ compress: false })],
    ['deployment of code and access', { ...version(4), settings: { access: 'key' } }],
    ['canary', { ...version(4), ...CANARY }],
    ['rollback', route(SHOP, { routes: 'back' })],
    ['change of traffic', route(SHOP, { routes: { 1: 50, 2: 50 } })],
    ['confirmation of the traffic', route(SHOP, { routes: { 2: 100 } })],
    ['deletion', remove(SHOP)],
  ])('is refused after a later %s, also in a restored snapshot', (_title, later) => {
    const state = deployed();
    apply(state, at(LATER, later));
    const [record, copy] = [state.get(SHOP), restored(state)];
    const earlier = at(EARLIER, version(3));
    expect([apply(state, earlier), apply(copy, earlier)]).toEqual(['overtaken', 'overtaken']);
    expect(state.get(SHOP)).toBe(record);
    expect(restored(state).hash()).toBe(copy.hash());
  });

  it.each<[string, ProposedCommand]>([
    ['failed deployment', put(SHOP, { version: 4, ifGeneration: 9 })],
    ['failed rollback', route(SHOP, { routes: { 9: 100 } })],
    ['revision without traffic', put(SHOP, { version: 4, percent: 0, tag: 'next' })],
    ['change of tags', route(SHOP, { tags: { old: 1 } })],
    ['edit of access', withSettings({ access: 'key' })],
    ['deployment of another function', put('shop--pr-1')],
  ])('succeeds after a later %s', (_title, later) => {
    expect(apply(deployed(), at(LATER, later), at(EARLIER, version(3)))).toBe('put');
  });

  it('succeeds after the steps of a canary that began before it', () => {
    const step = { ...route(SHOP, {}), verdict: { revision: 3, hasPassed: true, reason: '' } };
    const state = deployed();
    expect(apply(state, at(3, { ...version(3), ...CANARY }), step)).toBe('put');
    expect(apply(state, at(EARLIER, version(4)))).toBe('put');
  });
});

describe('an overtaken command', () => {
  it.each<[string, string, ProposedCommand]>([
    ['a rollback', 'overtaken', route(SHOP, { routes: 'back' })],
    ['a deletion', 'overtaken', remove(SHOP)],
    ['a canary', 'overtaken', { ...version(3), ...CANARY }],
    ['the serving code with other settings', 'overtaken', withSettings({ compress: false })],
    ['the serving code', 'unchanged', version(2)],
    ['a rollback to the serving revision', 'unchanged', route(SHOP, { routes: { 2: 100 } })],
    ['a revision without traffic', 'put', put(SHOP, { version: 3, percent: 0 })],
    ['a deployment of another generation', 'generation-mismatch', put(SHOP, { version: 3, ifGeneration: 1 })],
  ])('ends, if it is %s, as %s', (_title, outcome, earlier) => {
    const state = deployed();
    expect(apply(state, at(LATER, withSettings({})), at(EARLIER, earlier))).toBe(outcome);
    expect(state.tables.order.of(SHOP)?.choice.begunAt).toBe(LATER);
  });

  it.each([remove(SHOP), route(SHOP, { routes: 'back' })])(
    'is rejected as overtaken even if its target no longer exists',
    (later) => {
      expect(apply(deployed(), at(LATER, later), at(EARLIER, route(SHOP, { routes: 'back' })))).toBe(
        'overtaken',
      );
    },
  );

  it('is applied if its client sends no order, and the later command still overtakes others', () => {
    const state = deployed();
    expect(apply(state, at(LATER, version(3)), at(EARLIER, version(4), false))).toBe('put');
    expect(apply(state, at(EARLIER + 1, version(5)))).toBe('overtaken');
  });

  it('does not replace a function that was deleted and created again', () => {
    const state = deployed();
    expect(apply(state, at(3, remove(SHOP)), at(LATER, version(4)), at(EARLIER, version(3)))).toBe(
      'overtaken',
    );
  });
});

it('a request that is retried after a later command gets its first success again, whatever its place in the order', () => {
  const state = deployed();
  const request = version(3);
  apply(state, at(EARLIER, request), at(LATER, version(4)));
  expect([apply(state, at(EARLIER, request)), apply(state, at(LATER + 1, request, false))]).toEqual([
    'put',
    'put',
  ]);
  expect(state.get(SHOP)?.generation).toBe(4);
});

it('the order forgets the oldest deletion beyond its limit, even for a deletion without an order', () => {
  const { order } = deployed().tables;
  const row = order.of(SHOP) as LatestChoice;
  const choices = Array.from({ length: limits.orderedDeletions }, (_, i) => ({
    ...row,
    name: functionName(`f${i}`),
    isDeleted: true,
  }));
  const state = MetadataState.restore({ ...deployed().snapshot(), choices: [row, ...choices] });
  apply(state, remove(SHOP));
  const isKept = (name: string): boolean => state.tables.order.of(functionName(name)) !== undefined;
  expect(['f0', 'f1', SHOP].map(isKept)).toEqual([false, true, true]);
});

describe('each value has its own latest command', () => {
  const CORS = SETTINGS.cors.sample;
  const untrafficked = (settings: FunctionSettings) => ({
    ...put(SHOP, { version: 3, percent: 0 }),
    settings,
  });
  const sentBack = (command: ProposedCommand): Command => at(LATER, command, false, { stated: [] });

  it.each<[string, string, Command, ProposedCommand]>([
    [
      'a setting after a change of traffic',
      'put',
      at(LATER, route(SHOP, { routes: 'back' })),
      untrafficked(CORS),
    ],
    ['a setting that a later file resets', 'overtaken', at(LATER, withSettings({})), untrafficked(CORS)],
    ['a setting beside a later one', 'put', at(LATER, untrafficked({ compress: false })), untrafficked(CORS)],
    [
      'access after its edit',
      'overtaken',
      at(LATER, withSettings({ access: 'key' })),
      withSettings({ access: 'public' }),
    ],
    [
      'access that a later file states',
      'overtaken',
      at(LATER, withSettings({ access: 'public' })),
      withSettings({ access: 'key' }),
    ],
    ['access that a later file omits', 'put', at(LATER, withSettings({})), withSettings({ access: 'key' })],
    [
      'a setting after an edit of access',
      'put',
      at(LATER, withSettings({ access: 'key' })),
      withSettings(CORS),
    ],
    [
      'a deletion after an edit of access',
      'overtaken',
      at(LATER, withSettings({ access: 'key' })),
      remove(SHOP),
    ],
    ['code after an unchanged write', 'put', sentBack(withSettings({})), version(3)],
    [
      'code after a write of a setting',
      'put',
      sentBack(withSettings(CORS)),
      { ...version(3), settings: CORS },
    ],
    ['the setting of that write', 'overtaken', sentBack(withSettings(CORS)), { ...version(3), settings: {} }],
  ])('%s ends as %s', (_title, outcome, later, earlier) => {
    expect(apply(deployed(), later, at(EARLIER, earlier))).toBe(outcome);
  });

  it('the order needs only one row while each deployment states the same values', () => {
    const state = deployed();
    for (let number = 3; number < 9; number++) apply(state, at(number, version(number)), served(state));
    expect(state.snapshot().choices).toHaveLength(1);
  });
});

/**
 * Returns a command that marks the routes as having served. It reads them only when it is applied, so they
 * are those of the preceding command.
 */
function served(state: MetadataState): Command {
  return {
    ...route(SHOP, {}),
    get settled() {
      const { specIndex = 0, routes = [] } = state.get(SHOP) ?? {};
      return { specIndex, routes };
    },
  };
}

describe('a change of traffic to a revision that does not start', () => {
  const seen = (state: MetadataState, begunAt: number, command: ProposedCommand): Command =>
    at(begunAt, command, true, { unstartedAt: state.get(SHOP)?.specIndex ?? 0 });
  const afterBroken = (): MetadataState => {
    const state = deployed();
    apply(
      state,
      at(EARLIER, version(2)),
      served(state),
      at(LATER, { ...version(9), settings: { access: 'key' } }),
    );
    return restored(state);
  };

  it('overtakes no command, even after it is replaced', () => {
    const state = afterBroken();
    expect(apply(state, seen(state, EARLIER + 1, version(3)))).toBe('put');
    expect(apply(state, at(EARLIER + 2, version(4)))).toBe('put');
  });

  it('leaves the preceding change of traffic in force, and its own changes of settings', () => {
    const state = afterBroken();
    expect(apply(state, seen(state, EARLIER - 1, version(3)))).toBe('overtaken');
    expect(apply(state, seen(state, EARLIER + 1, { ...version(3), settings: { access: 'public' } }))).toBe(
      'overtaken',
    );
  });

  it('overtakes earlier commands once the revision has served after all', () => {
    const state = afterBroken();
    expect(apply(state, served(state), seen(state, EARLIER + 1, version(3)))).toBe('overtaken');
  });

  it.each<[string, Command]>([
    ['the leader', { ...route(SHOP, {}), verdict: { revision: 3, hasPassed: false, reason: '' } }],
    [
      'its own command',
      at(LATER, route(SHOP, { routes: 'back' }), true, { choice: { ...choiceAt(LATER), kind: 'rollback' } }),
    ],
  ])('includes a canary that %s rolls back', (_title, rollback) => {
    const state = deployed();
    apply(state, at(LATER, { ...version(3), ...CANARY }), served(state), rollback);
    expect(apply(state, at(EARLIER, version(4)))).toBe('put');
  });
});

describe('a preview', () => {
  const preview = (name: string, expiresMs = 1_000) => ({
    ...put(name),
    settings: { preview: { name: 'pr', expiresMs } },
  });
  const deletion = (prefix: string): Command => ({
    kind: 'delete-preview',
    requestId: { base: 0, nonce: 'close' },
    preview: 'pr',
    prefix,
    choice: choiceAt(LATER),
  });

  it.each([
    ['', EARLIER, 'overtaken'],
    ['sh', EARLIER, 'overtaken'],
    ['blog', EARLIER, 'put'],
    ['shop-', EARLIER, 'put'],
    ['', LATER + 1, 'put'],
  ])(
    'ends, after a deletion for the prefix "%s" and with a first build that began at %i, as %s',
    (prefix, begunAt, outcome) => {
      const state = deployed();
      apply(state, deletion(prefix));
      expect(apply(restored(state), at(begunAt, preview('shop--pr')))).toBe(outcome);
    },
  );

  it('keeps the expiry of the later of two equal deployments', () => {
    const later = at(LATER, preview('shop--pr', 9_000));
    expect(apply(deployed(), later, at(EARLIER, preview('shop--pr')))).toBe('unchanged');
  });
});

it('a row that 0.11 has stored stays in force', () => {
  const order = { choice: choiceAt(LATER), isRefusable: true };
  const old = { ...version(1), order, clusterVersion: versionOfRelease('0.11.0') };
  expect(apply(new MetadataState(), old, at(EARLIER, version(2)))).toBe('overtaken');
});
