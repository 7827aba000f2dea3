/**
 * The settings of a function are JSON text in commands, in snapshots and on the bus, so a new setting needs
 * no new field (ADR 34).
 */
import { CURRENT_VERSION } from '../core/model/capabilities.ts';
import {
  isSettingName,
  laterFeaturesOf,
  versionOfSettings,
  type FunctionSettings,
} from '../core/model/functions/settings.ts';
import { isMap } from '../lib/objects.ts';
import { WireError } from './wire-error.ts';

export function settingsTo(settings: FunctionSettings | undefined): string | undefined {
  return settings && JSON.stringify(settings);
}

/** A data plane refuses only unknown names, so later inner keys bring the name `needsVersion` with them. */
export function routedSettingsTo(settings: FunctionSettings | undefined): string | undefined {
  if (settings === undefined || laterFeaturesOf(settings).length === 0) return settingsTo(settings);
  return JSON.stringify({ needsVersion: versionOfSettings(settings), ...settings });
}

/** Settings of a later release stay in the result: they keep the function from being served. */
export function routedSettingsFrom(text: string | undefined): { settings?: FunctionSettings } {
  const decoded = settingsFrom(text);
  const { needsVersion, ...settings }: FunctionSettings & { needsVersion?: unknown } = decoded.settings ?? {};
  return typeof needsVersion === 'number' && needsVersion <= CURRENT_VERSION ? { settings } : decoded;
}

function settingsFrom(text: string | undefined): { settings?: FunctionSettings } {
  if (text === undefined) return {};
  const settings: unknown = JSON.parse(text);
  if (!isMap(settings)) throw new WireError('malformed', 'settings');
  return { settings };
}

/** For replicated data, which is decoded completely or not at all (ADR 15). */
export function knownSettingsFrom(text: string | undefined): { settings?: FunctionSettings } {
  const decoded = settingsFrom(text);
  if (!Object.keys(decoded.settings ?? {}).every(isSettingName))
    throw new WireError('unknown-kind', 'settings');
  return decoded;
}
