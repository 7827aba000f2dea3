import { it } from 'vitest';
import { assertProperties } from './assert-properties.ts';

it('asynchronous calls keep their properties in 100 seeded runs', { timeout: 900_000 }, async () => {
  await assertProperties(100, 100);
});
