/**
 * Validates tags, for deployments, changes of traffic and restores. A tag is a name under which one revision
 * can be called directly, as `NAME--TAG`.
 */
import { isTag, joinAddress } from '../../core/model/functions/address.ts';
import { isLabel, type FunctionName } from '../../lib/ids.ts';
import { invalidField } from './invalid.ts';

/** In commands, this word names the last revision, so it cannot be a tag. */
const LATEST = 'latest';

/** @throws BatonError `invalid-argument` that names `path` */
export function demandTag(name: FunctionName, tag: string, path: string): void {
  const problem = problemOf(name, tag);
  if (problem === undefined) return;
  throw invalidField(
    path,
    problem,
    'use a-z, 0-9 and "-", not only digits and no "--"; NAME--TAG has 63 characters at most',
  );
}

function problemOf(name: FunctionName, tag: string): string | undefined {
  if (tag === LATEST) return `"${LATEST}" is always the last revision`;
  if (!isTag(tag)) return `${JSON.stringify(tag.slice(0, 80))} is not a valid tag`;
  const address = joinAddress(name, tag);
  return isLabel(address) ? undefined : `${address} is longer than 63 characters`;
}
