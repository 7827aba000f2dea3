/**
 * Lists the keys of a function that a deployment changes, for the deployment's row in the audit list, the
 * record of changes made through the API (docs/operate/users.md#the-audit-list). The control plane calls it
 * for each deployment's command. Values appear only for `access` and `callers`.
 */
import { mainRevision, type FunctionRecord } from '../../../core/model/function.ts';
import type { PutFunction } from '../../../core/model/metadata.ts';
import { asDeployed, isSettingName, settingsAfter } from '../../../core/model/functions/settings.ts';
import { clipped } from '../audit.ts';
import { changedKeys } from './spec-changes.ts';
import { toFunctionDocument } from './spec.ts';

/**
 * The longest list of keys, in bytes. It leaves room in the row for the git commit, and the start of its
 * message.
 */
const LIST_BYTES = 80;
/** If the list of callers is longer than this, the row only names the key. */
const CALLERS_CHARS = 24;
/**
 * The keys that are not listed with the others. `access` comes first, with its values. `preview` is omitted,
 * because each deployment of a preview (a temporary copy of a function) changes its expiry.
 */
const UNLISTED: ReadonlySet<string> = new Set(['access', 'preview']);

/**
 * Returns a text such as `access key → public, -cors, env`, where `-` marks a removed key. It is empty if
 * nothing changes.
 * @param isRaced whether an earlier command may change the function first. `access` is then named in any case
 */
export function auditedKeys(
  current: FunctionRecord | undefined,
  command: PutFunction,
  isRaced: boolean,
): string {
  const { name, spec } = command;
  const settings = asDeployed(settingsAfter(current?.settings, command) ?? {});
  const served = current === undefined ? spec : mainRevision(current).spec;
  const before = toFunctionDocument({ name, spec: served, settings: current?.settings });
  const after = toFunctionDocument({ name, spec, settings });
  const keys = [...new Set(changedKeys(before, after).map((path) => path.replace(/\..*/s, '')))];
  // Keys of the function as a whole (its settings) are sorted before those of the revision.
  const words = keys
    .filter((key) => !UNLISTED.has(key))
    .sort((a, b) => Number(isSettingName(b)) - Number(isSettingName(a)))
    .map((key) => {
      if (key !== 'callers' || settings.access !== 'internal') return key in after ? key : `-${key}`;
      const callers = (settings.callers ?? ['*']).join(' ');
      return callers.length > CALLERS_CHARS ? key : `callers ${callers}`;
    });
  const was = current?.settings?.access ?? 'public';
  const { access = 'public' } = settings;
  if (current === undefined || isRaced) words.unshift(`access ${access}`);
  else if (was !== access) words.unshift(`access ${was} → ${access}`);
  return clipped(words.join(', '), LIST_BYTES);
}
