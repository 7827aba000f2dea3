/**
 * Finds the values of a function that a command changes, and those that it chooses. A value is a part such as
 * its existence, its traffic or one setting. A command also chooses a value that it states without changing
 * it. order-table.ts compares them, so that an earlier command cannot undo a later one.
 */
import { CAPABILITIES } from '../model/capabilities.ts';
import type { FunctionRecord } from '../model/function.ts';
import type { FunctionCommand } from '../model/metadata.ts';
import { VALUE_NAMES, type Order, type ValueName } from '../model/cluster/order.ts';
import {
  asDeployed,
  SETTING_NAMES,
  settingsWithEffect,
  type SettingName,
} from '../model/functions/settings.ts';
import { canonical } from '../model/canonical.ts';
import { deploy, reroute } from './changes.ts';

/** A function's record, or undefined if it does not exist. */
type State = FunctionRecord | undefined;

const ACCESS_RULES: ReadonlySet<ValueName> = new Set(settingsWithEffect('restricts-callers'));

/** Returns the values that differ between two states of a function. */
export function changedValues(before: State, after: State): ValueName[] {
  const settings = SETTING_NAMES.filter((name) => settingText(before, name) !== settingText(after, name));
  if (before === undefined || after === undefined) return ['existence', 'traffic', ...settings];
  const isSame = canonical([before.routes, before.canary]) === canonical([after.routes, after.canary]);
  return isSame ? settings : ['traffic', ...settings];
}

/**
 * Returns a setting as text for a comparison. It omits the time of a preview's expiry, which differs in each
 * deployment.
 */
function settingText(record: State, name: SettingName): string {
  const settings = asDeployed(record?.settings ?? {});
  return canonical(name === 'preview' ? settings.preview?.allowCalls : settings[name]);
}

/**
 * Returns the values that the command would change if it were applied now. A deletion counts as changing all
 * values, and the creation of a function only its existence and its traffic.
 */
export function valuesToChange(current: State, command: FunctionCommand, { stated }: Order): ValueName[] {
  if (command.kind === 'delete-function') return current === undefined ? [] : [...VALUE_NAMES];
  if (current === undefined) return ['existence', 'traffic'];
  const index = current.specIndex + 1;
  const next =
    command.kind === 'put-function'
      ? deploy(current, command, index, stated === undefined ? 0 : CAPABILITIES.orderedValues).record
      : reroute(current, command, index);
  // A later command may have taken the target of a rollback away.
  if (typeof next === 'number') return ['traffic'];
  return changedValues(current, next).filter((value) => stated !== undefined || value !== 'preview');
}

/**
 * Returns the values that a command has chosen: those that it has changed or stated. A command that changes
 * only the settings on who may call chooses no other stated values than such settings and secrets.
 */
export function chosenValues(before: State, after: State, stated: readonly ValueName[]): ValueName[] {
  const changed = changedValues(before, after);
  const isAccessEdit = isOnlyAccess(changed) && before?.revisions.at(-1) === after?.revisions.at(-1);
  const counted = stated.filter((value) => !isAccessEdit || ACCESS_RULES.has(value) || value === 'secrets');
  return [...new Set([...changed, ...counted])];
}

function isOnlyAccess(changed: readonly ValueName[]): boolean {
  return changed.length > 0 && changed.every((value) => ACCESS_RULES.has(value));
}

/**
 * Whether a log entry that release 0.11 wrote counts as choosing all values. Otherwise it chooses none. This
 * rule must not change, or old logs would be replayed to another state.
 */
export function choosesAll(command: FunctionCommand, before: State, after: State): boolean {
  const changed = changedValues(before, after).filter((value) => value !== 'preview');
  if (changed.includes('traffic')) return true;
  if (command.kind === 'put-function') return command.percent > 0 && !isOnlyAccess(changed);
  return command.kind === 'route-function' && command.routes !== 'keep';
}
