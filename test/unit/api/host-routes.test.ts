/** The key `routes`, as people write it. */
import { expect, it } from 'vitest';
import { documentFromWire, writtenToWire } from '../../../src/api/resources/documents/document.ts';
import { settingWarnings } from '../../../src/api/resources/documents/spec-warnings.ts';
import { changedSettings, changesOf } from '../../../src/cli/deploy/project/settings.ts';

const parse = (keys: object): unknown =>
  documentFromWire(writtenToWire({ name: 'a', artifact: 'a'.repeat(64), entry: 'a.js', ...keys }))['routes'];
const many = (length: number): string[] =>
  Array.from({ length }, (_, i) => `${'h'.repeat(60)}${i}.test/${'p'.repeat(255)}`);

it.each([
  ['Shop.Example.COM./', ['shop.example.com']],
  [['*.Bücher.example/Café/'], ['*.xn--bcher-kva.example/Caf%C3%A9']],
  ['a.test, b.test/api', ['a.test', 'b.test/api']],
  [[{ route: 'a.test/api', stripPrefix: 'true' }], [{ route: 'a.test/api', stripPrefix: true }]],
  [{ route: 'a.test/api', stripPrefix: false }, ['a.test/api']],
  [{ route: 'a.test', async: 'true' }, [{ route: 'a.test', async: true }]],
  [{ route: 'a.test', async: false }, ['a.test']],
  ['', []],
  [many(100), many(100)],
])('has one canonical form: %#', (routes, canonical) => {
  expect(parse({ routes })).toEqual(canonical);
  expect(parse({ routes: canonical })).toEqual(canonical);
});

it.each([
  ['https://a.test', 'has a scheme'],
  ['a.test:8080', 'has a port'],
  ['10.0.0.1', 'is an IP address'],
  ['shop', 'a host of one label'],
  ['/api', 'does not begin with a host name'],
  ['a..test', 'does not begin with a host name'],
  ['a.test?x', 'does not begin with a host name'],
  ['a.*.test', 'misplaced "*"'],
  ['a.test/api/*', '"*" in its path'],
  ['a.test/users/{id}', 'has a parameter'],
  ['.a.test', 'begins with a dot'],
  ['a.test/a/../b', 'invalid path'],
  ['a.test/a%2Fb', 'invalid path'],
  ['a.test//a', 'invalid path'],
  ['a.test/a?b', 'invalid path'],
  [`a.test/${'p'.repeat(256)}`, 'more than 256 characters'],
  [{ route: 'a.test', stripPrefix: true }, 'no path to strip'],
  [{ host: 'a.test' }, 'write HOST, HOST/PATH or'],
  [['a.test', 'A.test/'], 'a.test is listed twice'],
  [many(101), 'more than 100 routes'],
])('is refused with the reason: %#', (routes, reason) => {
  expect(() => parse({ routes })).toThrow(/^routes[.:]/);
  expect(() => parse({ routes })).toThrow(reason);
});

it.each([
  [[], ['old.test']],
  [['routes=a.test,b.test'], ['a.test', 'b.test']],
  [['routes=[{ route: a.test/api, stripPrefix: true }]'], [{ route: 'a.test/api', stripPrefix: true }]],
  [['routes-'], []],
])('is changed by --set %j', (set, routes) => {
  expect(parse(changedSettings({ routes: ['old.test'] }, changesOf({ set })))).toEqual(routes);
});

it.each([
  ['a.test/users/:id', 1],
  ['a.test/api/(.+)', 1],
  ['a.test/api$', 1],
  ['a.test/api,b.test', 1],
  ['a.test/v1/books:search', 0],
])('warns of the syntax of other routers: %s', (route, count) => {
  expect(settingWarnings({ routes: [route] })).toHaveLength(count);
});
