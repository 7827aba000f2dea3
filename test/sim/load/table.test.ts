/** The rows of the table that decide about each controller. table.long.test.ts has all of them. */
import { expect, it } from 'vitest';
import { CONTROLLERS, harmed, measure } from './table.ts';

const wins = Object.entries(CONTROLLERS).map(([name, { winsIn }]) => [name, winsIn] as const);

it.each(wins)('callers are worse off without the controller "%s", in %s', async (controller, row) => {
  expect(harmed(await measure(row, controller), await measure(row))).not.toEqual([]);
});

it.each([
  ['held starts', 'pages beside uploads'],
  ['held starts', 'pages beside 12 reports'],
  ['held starts', 'a batch beside impatient visitors'],
  ['held starts', 'a batch with a short queue timeout'],
  ['newest first', 'a closed page'],
  ['newest first', 'reloads during an export'],
  ['throttle', 'a slow backend and a closed page'],
  ['throttle', 'a slow backend and impatient visitors'],
] as const)('the controller "%s" harms nobody in %s', async (controller, row) => {
  expect(harmed(await measure(row), await measure(row, controller))).toEqual([]);
});
