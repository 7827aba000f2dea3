/**
 * Decides whether several sandboxes may write to a function's volumes at once. The leader and the command
 * line use the same rules, for the default, for the inheritance of the key `stopFirst`, and for their hints.
 *
 * A writable volume is not shared, because a program that rewrites its files would lose the writes of a
 * second sandbox. The exception is a single file with the name of a SQLite database. The owner overrides that
 * default with `stopFirst`, or with a `min` or `max` above 1. one-instance.ts stores the result.
 */
import { isSqliteName, writableMounts, type VolumeMount } from './volume.ts';

/**
 * A function's keys in one flat object, of which `volumes`, `stopFirst`, `web`, `min` and `max` count. They
 * need not be validated, and the values of flags may still be texts.
 */
type Keys = Readonly<Record<string, unknown>>;

const truthOf = (value: unknown): boolean | undefined =>
  value === undefined ? undefined : value === true || value === 'true';

const writableOf = ({ volumes }: Keys): VolumeMount[] =>
  writableMounts({ volumes: [volumes].flat().filter((text) => typeof text === 'string') });

const isUnshared = ({ isFile, path }: VolumeMount): boolean => !isFile || !isSqliteName(path);

const allowsStopFirst = ({ web, min, max }: Keys): boolean =>
  truthOf(web) !== false && Number(min ?? 0) <= 1 && Number(max ?? 0) <= 1;

/** Returns the volumes for which a function with these keys runs as one instance by default. */
export function unsharedVolumesOf(keys: Keys): string[] {
  if (keys['stopFirst'] !== undefined || !allowsStopFirst(keys)) return [];
  return writableOf(keys).flatMap((mount) => (isUnshared(mount) ? mount.name : []));
}

/**
 * Returns the `stopFirst` that a deployment inherits from the deployed function, if it has no value of its
 * own. `true` protects the data, so only a conflicting key ends it. `false` is the owner's judgement of the
 * present volumes, so it ends when the deployment adds a writable one.
 * @param next the deployment, with its inherited volumes
 */
export function inheritedStopFirst(deployed: Keys, next: Keys): boolean | undefined {
  const stopFirst = truthOf(deployed['stopFirst']);
  if (stopFirst === true) return allowsStopFirst(next) || undefined;
  // Another file of a volume is other data, and so is its whole directory.
  const dataOf = ({ name, isFile, path }: VolumeMount): string => (isFile ? `${name}:${path}` : name);
  const known = new Set(writableOf(deployed).map(dataOf));
  return writableOf(next).every((mount) => known.has(dataOf(mount))) ? stopFirst : undefined;
}

/**
 * Whether a hint that adds these mounts for SQLite databases also gives `stopFirst: false`. SQLite is safe
 * with several sandboxes. But the key covers all volumes of the function, and a directory may get other
 * files. So the hint gives it only for single files without such other volumes, or repeats the owner's
 * choice, which would not be inherited.
 */
export function sharesDatabases(keys: Keys, added: readonly VolumeMount[]): boolean {
  if (truthOf(keys['web']) === false) return false;
  if (keys['stopFirst'] !== undefined) return truthOf(keys['stopFirst']) === false;
  const unshared = added.filter(isUnshared);
  return unshared.length > 0 && unshared.every(({ isFile }) => isFile) && !writableOf(keys).some(isUnshared);
}
