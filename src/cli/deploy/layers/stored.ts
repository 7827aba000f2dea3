/** The layer of the function as the cluster has it. */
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
  /** Its document, with all defaults filled in. */
  readonly settings: Document;
  /** The filled keys that the user set. Undefined: its revision has no such list. */
  readonly setKeys?: readonly string[] | undefined;
}

/** The keys that may have a value from the code of an earlier deployment. */
const DETECTED_KEYS: ReadonlySet<string> = new Set(['concurrency', 'max', 'bufferBodyMiB']);

export function storedOf(current: FunctionMessage | undefined): Stored | undefined {
  return current?.spec && { settings: documentFromWire(current.spec), setKeys: current.setKeys?.keys };
}

export function unsetKeys({ settings, setKeys = comparedKeys(settings) }: Stored): readonly string[] {
  return FILLED_KEYS.filter((key) => !setKeys.includes(key));
}

/** In a revision without the list, a value is the user's unless baton would have chosen it. */
function comparedKeys(settings: Document): readonly string[] {
  const detected: Document = { ...WSGI_DEFAULTS, concurrency: gunicornCapacity(settings) };
  const keys = FILLED_KEYS.filter(
    (key) => differsFromDefault(settings, key) && !(key in detected && settings[key] === detected[key]),
  );
  // The handler of a Lambda project has a limit unless the user has removed it.
  const isImported = Object.hasOwn(settings['env'] ?? {}, PROJECT_VARIABLE);
  return isImported && settings['concurrency'] === 0 ? [...keys, 'concurrency'] : keys;
}

/** The keys that the user set, and those that were detected: a limit may protect state that the new code no longer shows. */
export function withoutDefaults(stored: Stored): Document {
  const { settings } = stored;
  const defaults = unsetKeys(stored).filter((key) => !DETECTED_KEYS.has(key) || settings[key] === 0);
  const rest = changedSettings(
    settings,
    defaults.map((key) => changeOf(key, undefined)),
  );
  return Object.fromEntries(Object.entries(rest).filter(([, value]) => value !== undefined));
}

/** @param keeps whether the deployment inherits a key */
export function withStored(draft: Draft, stored: Stored, keeps: (key: string) => boolean): Draft {
  const kept = Object.entries(withoutDefaults(stored)).filter(([key]) => keeps(key));
  const unset = unsetKeys(stored);
  return relabeled(withKeys(draft, 'stored', Object.fromEntries(kept)), (path, source) =>
    source === 'stored' && unset.includes(path) ? 'detected' : source,
  );
}

/**
 * Whether a stored key also applies to the new code.
 * @param hasCommand the user has given the new code a command
 */
export function fitsCode(stored: Stored, key: string, runtime: string, hasCommand: boolean): boolean {
  // Earlier arguments belong to an image's earlier command.
  if (key === 'args') return runtime === 'image' && !hasCommand;
  if (key === 'user') return runtime === 'image';
  // That Node is in the earlier artifact.
  if (key === 'interpreter') return !String(stored.settings[key]).startsWith(INTERPRETER_DIRECTORY);
  return !(
    key === 'bufferBodyMiB' &&
    unsetKeys(stored).includes(key) &&
    hasWsgiDefault(stored.settings, runtime)
  );
}
