/** The route table of a data plane against a reference that scans all routes. */
import { deepStrictEqual } from 'node:assert';
import { posix } from 'node:path';
import { unescape as decode } from 'node:querystring';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { HostRouteTable } from '../../../src/core/dispatch/host-route-table.ts';
import { SpecReplica } from '../../../src/core/dispatch/spec-replica.ts';
import type { RoutedFunction } from '../../../src/core/model/function.ts';
import { patternOf, type HostRoute } from '../../../src/core/model/functions/host-route.ts';
import { routed } from '../../unit/dispatch/fixtures.ts';

const RUNS = { seed: 34, numRuns: 200 };
const FENCE = { epoch: 1, term: 1 };
const UIDS = [1, 2, 3, 4];

const pathOf = (segments: fc.Arbitrary<string>, maxLength: number): fc.Arbitrary<string> =>
  fc.array(segments, { maxLength }).map((all) => all.map((one) => `/${one}`).join(''));
const plain = fc.constantFrom('a', 'ab', 'a:b');
const routeHosts = fc.constantFrom('x.test', 'a.x.test', '*.x.test', '*.a.x.test', 'y.test');
const requestHosts = fc.constantFrom('x.test', 'a.x.test', 'b.x.test', 'b.a.x.test', 'c.b.x.test', 'ax.test');

/** Functions with distinct routes. */
const functionsOf = (hosts: fc.Arbitrary<string>): fc.Arbitrary<RoutedFunction[]> =>
  fc
    .uniqueArray(fc.tuple(hosts, pathOf(plain, 2), fc.boolean(), fc.constantFrom(...UIDS)), {
      selector: ([host, path]) => host + path,
      maxLength: 12,
    })
    .map((rows) =>
      UIDS.map((uid) => {
        const routes = rows
          .filter((row) => row[3] === uid)
          .map(([host, path, strip]): HostRoute =>
            strip && path !== '' ? { route: host + path, stripPrefix: true } : host + path,
          );
        return { ...routed({ uid }), ...(routes.length > 0 && { settings: { routes } }) };
      }),
    );

function reference(functions: readonly RoutedFunction[], host: string, path: string): object | undefined {
  const ofHost = functions
    .flatMap(({ name, settings }) =>
      (settings?.routes ?? []).map((route) => {
        const [pattern = '', ...segments] = patternOf(route).split('/');
        return { name, pattern, segments, strips: typeof route !== 'string' };
      }),
    )
    .filter(({ pattern }) =>
      new RegExp(`^${pattern.replaceAll('.', '\\.').replace('*', '[^.]+')}$`).test(host),
    );
  if (ofHost.length === 0) return undefined;
  const asked = path.split('/').slice(1);
  const [best] = ofHost
    .filter(({ segments }) => segments.every((segment, i) => segment === asked[i]))
    .toSorted(
      (a, b) =>
        Number(b.pattern === host) - Number(a.pattern === host) || b.segments.length - a.segments.length,
    );
  if (best === undefined) return { kind: 'no-route' };
  const stripped = best.strips ? best.segments : [];
  const target = `/${asked.slice(stripped.length).join('/')}?q=/../%2F`;
  return { kind: 'function', address: best.name, target, prefix: stripped.map((one) => `/${one}`).join('') };
}

it('matches as the reference does, after any history of batches, lookups and snapshots', async () => {
  const step = fc.tuple(
    functionsOf(routeHosts),
    fc.constantFrom('batch', 'lookups first', 'snapshot', 'new epoch'),
  );
  const requests = fc.array(fc.tuple(requestHosts, pathOf(plain, 3), fc.boolean()), {
    minLength: 15,
    maxLength: 15,
  });
  await fc.assert(
    fc.property(fc.array(step, { minLength: 1, maxLength: 4 }), requests, (steps, asked) => {
      const specs = new SpecReplica();
      let [fence, specIndex] = [FENCE, 1];
      specs.onSnapshot({ fence, specIndex, functions: [] });
      for (const [drawn, how] of steps) {
        const prevSpecIndex = specIndex;
        if (how === 'new epoch') [fence, specIndex] = [{ ...fence, epoch: fence.epoch + 1 }, 0];
        const put = drawn.map((fn) => ({ ...fn, specIndex: ++specIndex }));
        if (how === 'lookups first')
          for (const record of put.toReversed()) specs.onLookup({ fence, specIndex, record });
        if (how === 'snapshot' || how === 'new epoch') specs.onSnapshot({ fence, specIndex, functions: put });
        else specs.onBatch({ fence, prevSpecIndex, specIndex, put, deleted: [] });
        for (const [host, segments, hasSlash] of asked) {
          const path = hasSlash || segments === '' ? `${segments}/` : segments;
          expect(specs.hostRoutes.match(host, `${path}?q=/../%2F`)).toEqual(reference(put, host, path));
        }
      }
      specs.onSnapshot({ fence, specIndex: specIndex + 1, functions: [] });
      expect(specs.hostRoutes.isEmpty).toBe(true);
    }),
    RUNS,
  );
});

const withoutParameters = (path: string): string => path.replaceAll(/;[^/]*/g, '');

/** How servers read a path. */
const READERS: Readonly<Record<string, (path: string) => string>> = {
  'a URL parser': (path) => new URL(path, 'http://x.test').pathname,
  'a server that decodes': decode,
  'a file server': (path) => posix.normalize(decode(path).replaceAll('\\', '/')),
  'a servlet container': (path) => posix.normalize(decode(withoutParameters(path))),
};

it('forwards only paths that every server reads as being under the matched route', async () => {
  const odd = fc.constantFrom(
    '',
    '.',
    '..',
    '%2e',
    '.%2E',
    '%61',
    'a%3ab',
    '%2f',
    '%5c',
    '\\',
    ';',
    '%3B',
    '%',
    '%25',
    '#',
  );
  const segment = fc
    .array(fc.oneof(plain, odd), { minLength: 1, maxLength: 2 })
    .map((parts) => parts.join(''));
  const outcomes = new Set<string | undefined>();
  await fc.assert(
    fc.property(
      functionsOf(fc.constant('x.test')),
      fc.array(pathOf(segment, 4), { minLength: 30, maxLength: 30 }),
      (functions, paths) => {
        const table = new HostRouteTable();
        for (const fn of functions) table.add(fn);
        for (const path of paths) {
          const match = table.match('x.test', path || '/');
          outcomes.add(match?.kind);
          if (match?.kind !== 'function') continue;
          const { address, prefix, target } = match;
          for (const [reader, read] of Object.entries(READERS)) {
            const found = reference(functions, 'x.test', prefix + read(target));
            deepStrictEqual(found, { ...found, address, prefix }, `${reader}: ${path}`);
          }
        }
      },
    ),
    RUNS,
  );
  expect([...outcomes]).toEqual(expect.arrayContaining(['function', 'no-route', 'ambiguous-path']));
});
