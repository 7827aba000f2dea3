import { expect, it } from 'vitest';
import { newSecret } from '../../../src/api/resources/credentials/token-secret.ts';
import { demandApi } from '../../../src/api/server/access.ts';

const SECRET = newSecret();

it.each([
  ['configured', true, 'configured', 'has all rights'],
  ['configured', true, 'replica', 'is refused'],
  [undefined, false, 'replica', 'is refused'],
  ['configured', false, 'named', 'is looked up'],
  ['configured', false, 'worker', 'is refused'],
  ['configured', false, undefined, 'is refused'],
  [undefined, true, undefined, 'has all rights'],
  [undefined, false, 'named', 'is looked up'],
  [undefined, false, 'other', 'has all rights'],
  [undefined, true, 'other', 'is refused'],
])('tokens.api %s, named tokens %s: the token %s %s', (api, hasAny, given, expected) => {
  const header = given && `Bearer ${given === 'named' ? SECRET : given}`;
  let verdict: string;
  try {
    const secret = demandApi(header, { api, replica: 'replica', worker: 'worker' }, { hasAny: () => hasAny });
    verdict = secret === undefined ? 'has all rights' : 'is looked up';
  } catch {
    verdict = 'is refused';
  }
  expect(verdict).toBe(expected);
});
