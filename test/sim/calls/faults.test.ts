import { it } from 'vitest';
import { assertProperties } from './assert-properties.ts';

it('asynchronous calls keep their properties while leaders, data planes, workers and the store are killed', async () => {
  await assertProperties(1, 2);
});
