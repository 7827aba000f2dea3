/** A revision from before 0.10 does not record which keys were set, and an unchanged file must not replace it. */
import { type FILLED_KEYS, isReadBack, presentKeys } from '../../../api/client/client.ts';
import type { Layered } from './described.ts';
import { leavesOf } from './draft.ts';
import { unsetKeys } from './stored.ts';

/** Setting one of these to its default changes how the function runs. */
const EFFECTIVE_KEYS: ReadonlySet<string> = new Set<(typeof FILLED_KEYS)[number]>([
  'queueTimeoutMs',
  'resources.cpuMillis',
  'resources.memoryMiB',
  'target',
  'scaleToZeroGraceMs',
]);

/** For a deployment that has added no revision. It names the keys of the file that are therefore not in effect. */
export function unrecordedKeyWarnings({ merged, layers: { stored, file = {} } }: Layered): readonly string[] {
  if (stored === undefined || stored.setKeys !== undefined || isReadBack(presentKeys(file))) return [];
  const values = leavesOf(merged.document);
  const pairs = unsetKeys(stored)
    .filter((key) => EFFECTIVE_KEYS.has(key) && merged.sources.get(key) === 'file')
    .map((key) => `${key}=${String(values.get(key))}`);
  if (pairs.length === 0) return [];
  return [
    `warning: a revision from before 0.10 takes a default value for an unset key, so ${pairs.join(', ')} will apply from the next revision on; to make one now, deploy with ${pairs.map((pair) => `--set ${pair}`).join(' ')}`,
  ];
}
