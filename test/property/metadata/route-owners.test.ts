/**
 * Specifies which function may claim a route, by comparison with a reference implementation that scans all
 * functions.
 */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import { decodeMetadataSnapshot, encodeMetadataSnapshot } from '../../../src/wire/metadata-codec.ts';
import { put, remove } from '../../unit/metadata/commands.ts';

const BOUNDS = { functions: 10, requestIds: 100, hostRoutes: 5 };

const route = fc
  .tuple(
    fc.constantFrom('x.test', 'a.x.test', 'b.x.test', '*.x.test', '*.a.x.test'),
    fc.constantFrom('', '/api'),
  )
  .map(([host, path]) => host + path);
const step = fc.record({
  name: fc.constantFrom('a-1', 'a-2', 'b-1', 'b-2'),
  routes: fc.option(fc.uniqueArray(route, { maxLength: 3 })),
  hasPrefix: fc.boolean(),
  reopens: fc.boolean(),
});

function overlap(one: string, other: string): boolean {
  const [a = [], b = []] = [one, other].map((pattern) => pattern.split('/')[0]?.split('.'));
  return a.length === b.length && a.every((label, i) => label === b[i] || label === '*' || b[i] === '*');
}

function expected(
  held: ReadonlyMap<string, readonly string[]>,
  name: string,
  routes: readonly string[],
  prefix: string,
): string {
  const others = [...held].filter(([other]) => other !== name);
  for (const wanted of routes.filter((one) => held.get(name)?.includes(one) !== true)) {
    if (others.some(([other, has]) => !other.startsWith(prefix) && has.some((one) => overlap(one, wanted))))
      return 'host-closed';
    if (others.some(([, has]) => has.includes(wanted))) return 'route-taken';
  }
  return others.flatMap(([, has]) => has).length + routes.length > BOUNDS.hostRoutes
    ? 'too-many-routes'
    : 'put';
}

it('the replicated state grants and rejects routes like the reference implementation, also after a snapshot', async () => {
  const outcomes = new Set<string | undefined>();
  await fc.assert(
    fc.property(fc.array(step, { minLength: 12, maxLength: 12 }), (steps) => {
      let state = new MetadataState(BOUNDS);
      const held = new Map<string, readonly string[]>();
      for (const { name, routes, hasPrefix, reopens } of steps) {
        const prefix = hasPrefix ? name.slice(0, 2) : '';
        const command = routes === null ? remove(name) : { ...put(name), settings: { routes }, prefix };
        const kind = state.apply(state.appliedIndex + 1, command).outcome?.kind;
        outcomes.add(kind);
        const deletion = held.has(name) ? 'deleted' : 'not-found';
        expect(kind).toBe(routes === null ? deletion : expected(held, name, routes, prefix));
        if (routes === null) held.delete(name);
        if (routes !== null && kind === 'put') held.set(name, routes);
        expect(new Map(state.list().map((fn) => [fn.name, fn.settings?.routes ?? []]))).toEqual(held);
        if (!reopens) continue;
        const hash = state.hash();
        state = MetadataState.restore(
          decodeMetadataSnapshot(encodeMetadataSnapshot(state.snapshot())),
          BOUNDS,
        );
        expect(state.hash()).toBe(hash);
      }
    }),
    { seed: 34, numRuns: 60 },
  );
  expect([...outcomes]).toEqual(
    expect.arrayContaining(['put', 'host-closed', 'route-taken', 'too-many-routes']),
  );
});
