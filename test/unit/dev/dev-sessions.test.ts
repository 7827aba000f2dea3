import { expect, it } from 'vitest';
import { devSessionFor, type DevSession } from '../../../src/config/dev-sessions.ts';

const session = (pid: number, directory: string): DevSession => ({
  pid,
  server: `127.0.0.1:${pid}`,
  token: '',
  directories: [directory],
});
const SHOP = session(1, '/shop');

it('--dev selects the nearest session above the working directory, or else the only one', () => {
  const all = [SHOP, session(2, '/shop/admin'), session(3, '/shop-2')];
  expect(['/shop/lib', '/shop/admin', '/shop-2'].map((at) => devSessionFor(at, all).pid)).toEqual([1, 2, 3]);
  expect(devSessionFor('/elsewhere', [SHOP])).toBe(SHOP);
});

it('--dev does not guess among sessions', () => {
  expect(() => devSessionFor('/shop', [])).toThrow('baton dev is not running');
  expect(() => devSessionFor('/shop', [SHOP, session(2, '/shop')])).toThrow('runs 2 times');
  expect(() => devSessionFor('/elsewhere', [SHOP, session(2, '/blog')])).toThrow('runs 2 times');
});
