/** The names that belong to a prefix. */
import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { reaches } from '../../../src/core/model/cluster/token.ts';

it.each([
  ['shop-', 'shop-api', true],
  ['shop-', 'shop-api--pr-1', true],
  ['shop-', 'shop', false],
  ['shop-', 'shop--pr-1', false],
  ['shop-', 'shop--next--pr-1', false],
  ['shop', 'shop--pr-1', true],
  ['shop--', 'shop--pr-1', true],
  ['shop--pr-', 'shop--pr-1', true],
  // It is no address, because no function is named `shop-`.
  ['shop-', 'shop---x', true],
  ['', 'shop--pr-1', true],
])('the prefix "%s" reaches %s: %s', (prefix, name, expected) => {
  expect(reaches({ prefix }, name)).toBe(expected);
});

it('is decided in one file', () => {
  const pattern = String.raw`startsWith\(([a-zA-Z]+\.)?([a-z]+P|p)refix\)`;
  const folders = ['api', 'calls', 'control-plane', 'core', 'data-plane', 'worker'].map(
    (name) => `src/${name}`,
  );
  const files = execFileSync('grep', ['-rlE', pattern, ...folders], { encoding: 'utf8' });
  expect(files.trim().split('\n')).toEqual(['src/core/model/cluster/token.ts']);
});
