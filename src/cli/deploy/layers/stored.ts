/**
 * Applies the stored layer for merge.ts: the keys of the function as the cluster has it.
 *
 * The cluster fills in the defaults of some keys (`FILLED_KEYS`), so a stored value does not show whether the
 * user chose it. A revision therefore lists the keys that the user set. Filled-in defaults are not inherited,
 * because they would pass for the user's values.
 */
import {
  differsFromDefault,
  documentFromWire,
  FILLED_KEYS,
  type FunctionMessage,
} from '../../../api/client/client.ts';
import { INTERPRETER_DIRECTORY, PROJECT_VARIABLE } from '../../../lib/formats.ts';
import { gunicornCapacity } from '../../../packaging/python/gunicorn.ts';
import { hasWsgiDefault, WSGI_DEFAULTS } from '../../../packaging/python/wsgi.ts';
import { changedSettings } from '../project/settings.ts';
import { changeOf, relabeled, withKeys, type Document, type Draft } from './draft.ts';

export interface Stored {
  /** The function's document, with all defaults filled in. */
  readonly settings: Document;
  /** The filled keys that the user set. It is undefined if the revision has no such list. */
  readonly setKeys?: readonly string[] | undefined;
}

/** The keys that may have a value from the code of an earlier deployment. */
const DETECTED_KEYS: ReadonlySet<string> = new Set(['concurrency', 'max', 'bufferBodyMiB']);

export function storedOf(current: FunctionMessage | undefined): Stored | undefined {
  return current?.spec && { settings: documentFromWire(current.spec), setKeys: current.setKeys?.keys };
}

/** Returns the filled keys that the user did not set. */
export function unsetKeys({ settings, setKeys = comparedKeys(settings) }: Stored): readonly string[] {
  return FILLED_KEYS.filter((key) => !setKeys.includes(key));
}

/**
 * Infers the keys that the user set, for a revision without that list. A value is the user's unless baton
 * would have chosen it.
 */
function comparedKeys(settings: Document): readonly string[] {
  const detected: Document = { ...WSGI_DEFAULTS, concurrency: gunicornCapacity(settings) };
  const keys = FILLED_KEYS.filter(
    (key) => differsFromDefault(settings, key) && !(key in detected && settings[key] === detected[key]),
  );
  // The handler of a Lambda project has a limit unless the user has removed it.
  const isImported = Object.hasOwn(settings['env'] ?? {}, PROJECT_VARIABLE);
  return isImported && settings['concurrency'] === 0 ? [...keys, 'concurrency'] : keys;
}

/**
 * Returns the stored document without its filled-in defaults. Detected values stay, because a limit may
 * protect state that the new code no longer shows.
 */
export function withoutDefaults(stored: Stored): Document {
  const { settings } = stored;
  const defaults = unsetKeys(stored).filter((key) => !DETECTED_KEYS.has(key) || settings[key] === 0);
  const rest = changedSettings(
    settings,
    defaults.map((key) => changeOf(key, undefined)),
  );
  return Object.fromEntries(Object.entries(rest).filter(([, value]) => value !== undefined));
}

/**
 * Adds the inherited keys to a draft. Those that the user did not set get the source `detected`.
 * @param keeps whether the deployment inherits a key
 */
export function withStored(draft: Draft, stored: Stored, keeps: (key: string) => boolean): Draft {
  const kept = Object.entries(withoutDefaults(stored)).filter(([key]) => keeps(key));
  const unset = unsetKeys(stored);
  return relabeled(withKeys(draft, 'stored', Object.fromEntries(kept)), (path, source) =>
    source === 'stored' && unset.includes(path) ? 'detected' : source,
  );
}

/**
 * Whether a stored key also applies to the new code.
 * @param hasCommand whether the user has given the new code a command
 */
export function fitsCode(stored: Stored, key: string, runtime: string, hasCommand: boolean): boolean {
  // Earlier arguments belong to an image's earlier command.
  if (key === 'args') return runtime === 'image' && !hasCommand;
  if (key === 'user') return runtime === 'image';
  // A downloaded Node is part of the earlier artifact, so its path is not inherited.
  if (key === 'interpreter') return !String(stored.settings[key]).startsWith(INTERPRETER_DIRECTORY);
  return !(
    key === 'bufferBodyMiB' &&
    unsetKeys(stored).includes(key) &&
    hasWsgiDefault(stored.settings, runtime)
  );
}
