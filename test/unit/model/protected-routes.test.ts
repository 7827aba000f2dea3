/**
 * The headers by which the adapter of a Lambda project admits a function, for each release's adapter and each
 * access.
 */
import { describe, expect, it } from 'vitest';
import { routeProtectionOf } from '../../../src/core/model/functions/protected-routes.ts';
import type { RoutedRevision } from '../../../src/core/model/function.ts';
import type { FunctionSettings } from '../../../src/core/model/functions/settings.ts';
import { applyPresentAccess } from '../../../src/data-plane/access/protected-routes.ts';
import { PROJECT_VARIABLE } from '../../../src/lib/formats.ts';

type Headers = Readonly<Record<string, string>>;

const PUBLIC: FunctionSettings = { oldRevisions: 'internal' };
const INTERNAL: FunctionSettings = { ...PUBLIC, access: 'internal' };
const FRONT = { 'x-baton-caller': 'function:front' };
const STORED_ACCESS = { gotOldRevisions: true, isInternal: true };

function received(more: object, settings: FunctionSettings, sent: Headers): Headers {
  const facts = { name: 'shop', declared: [], routes: [{ isProtected: true }], ...more };
  const env = [{ name: PROJECT_VARIABLE, value: JSON.stringify(facts) }];
  const headers = Object.entries(sent);
  applyPresentAccess(headers, routeProtectionOf({ env }, settings) as RoutedRevision);
  return Object.fromEntries(headers);
}

describe('a call from a function', () => {
  it.each<[string, object, FunctionSettings, Headers]>([
    ['0.11, internal', { readsAccess: true }, INTERNAL, { ...FRONT, 'x-baton-access': 'internal' }],
    ['0.11, public', { readsAccess: true }, PUBLIC, FRONT],
    ['0.10, deployed as public', { gotOldRevisions: true }, PUBLIC, FRONT],
    ['0.10, still internal', STORED_ACCESS, INTERNAL, FRONT],
    ['0.10, no longer internal', STORED_ACCESS, PUBLIC, {}],
    ['0.9, in a project that a later release has protected', {}, PUBLIC, {}],
    ['0.9, in a project that only it has deployed', {}, {}, FRONT],
    ['0.9, without a protected route', { routes: [{ isProtected: false }] }, PUBLIC, FRONT],
  ])('to the adapter of %s', (_name, facts, settings, expected) => {
    expect(received(facts, settings, FRONT)).toEqual(expected);
  });

  it.each([
    ['function:shop-private', true],
    ['function:shop--pr-7', true],
    ['function:shopper', false],
    ['key:staff', true],
  ])('with the header of a gateway, to the adapter of 0.9, keeps the caller %s: %s', (caller, isKept) => {
    const sent = { 'x-baton-caller': caller, 'x-lambda-gateway': '{}' };
    expect('x-baton-caller' in received({}, PUBLIC, sent)).toBe(isKept);
  });
});

it.each([{ routes: 1 }, { routes: [null] }, { name: 1 }])(
  'a user’s variable of the same name with %j changes nothing',
  (facts) => {
    expect(received({ ...STORED_ACCESS, ...facts }, PUBLIC, FRONT)).toEqual(FRONT);
  },
);
