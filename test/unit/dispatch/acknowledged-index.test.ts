/** A data plane reports a change that may shut callers out only when its table file has it. */
import { expect, it } from 'vitest';
import { AcknowledgedIndex } from '../../../src/core/dispatch/acknowledged-index.ts';
import type { RoutedFunction } from '../../../src/core/model/function.ts';
import { SETTING_NAMES, SETTINGS } from '../../../src/core/model/functions/settings.ts';
import { routed } from './fixtures.ts';

/** The reported index after a change from index 1 to 2, before and after the write of the file. */
function reported(before: RoutedFunction, after: RoutedFunction): number[] {
  const index = new AcknowledgedIndex({ specIndex: 2 });
  index.onUpdate({ changes: [{ before, after }], pull: false, fenced: false }, 1);
  const atOnce = index.specIndex;
  index.onWrite()();
  return [atOnce, index.specIndex];
}

it.each(SETTING_NAMES)('a change of the setting %s waits for the file', (name) => {
  const { [name]: _own, ...required } = SETTINGS[name].sample;
  const without = { ...routed(), settings: required };
  const withIt = { ...routed(), settings: SETTINGS[name].sample };
  expect(reported(without, withIt)).toEqual([1, 2]);
  expect(reported(withIt, without)).toEqual([1, 2]);
});

it('a tag that is removed or moved waits for the file', () => {
  const tagged = routed({ revisions: [7, 8], tags: { next: 7 } });
  expect(reported(tagged, routed({ revisions: [7, 8] }))).toEqual([1, 2]);
  expect(reported(tagged, routed({ revisions: [7, 8], tags: { next: 8 } }))).toEqual([1, 2]);
});

it('a deployment of new code does not wait', () => {
  expect(reported(routed({ revisions: [7] }), routed({ revisions: [7, 8] }))).toEqual([2, 2]);
});
