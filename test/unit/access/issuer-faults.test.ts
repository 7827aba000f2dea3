/** A JWT issuer that cannot be reached is a fault of the data plane's condition. */
import { expect, it } from 'vitest';
import { joseJwt } from '../../../src/adapters/jwt/jose-jwt.ts';
import { systemClock } from '../../../src/os/clock.ts';
import { IssuerUsers } from '../../../src/core/access/issuer-users.ts';
import type { RoutedFunction } from '../../../src/core/model/function.ts';
import { KeySets } from '../../../src/data-plane/access/key-sets.ts';
import { Issuer } from '../../fixtures/issuer.ts';
import { quiet } from '../system/quiet-logger.ts';

it('lasts until no function uses the issuer', async () => {
  const issuer = await Issuer.start();
  const rule = { issuer: issuer.url, audience: 'shop' };
  issuer.close();
  const onFetch = (): void => undefined;
  const keySets = new KeySets({ clock: systemClock, logger: quiet, jwt: joseJwt, file: undefined, onFetch });
  await keySets.of(rule).fetching;
  const shop = { name: 'shop', settings: { jwt: rule } } as RoutedFunction;
  const blog = { ...shop, name: 'blog' } as RoutedFunction;
  const users = new IssuerUsers();
  users.add(shop);
  users.add(blog);
  expect(keySets.faults(users)).toMatchObject([{ kind: 'issuer', subject: 'shop', place: rule.issuer }]);
  users.remove(shop);
  expect(keySets.faults(users)).toMatchObject([{ subject: 'blog' }]);
  users.remove(blog);
  expect(keySets.faults(users)).toEqual([]);
});
